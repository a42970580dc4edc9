package lifecycle

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
)

func closed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

func TestAClosedGateDrainsAfterItsLastRequest(t *testing.T) {
	g := New(slog.New(slog.DiscardHandler), nil).Requests()
	if !g.Enter() {
		t.Fatal("an open gate rejected a request")
	}
	g.Close()
	g.Close()
	if g.Enter() || !closed(g.Closing()) || closed(g.Drained()) {
		t.Fatal("a closed gate must reject requests, and wait for the one in progress")
	}
	if g.Exit(); !closed(g.Drained()) {
		t.Error("the gate is not drained after its last request")
	}
}

func TestNothingStartsDuringAShutdown(t *testing.T) {
	l := New(slog.New(slog.DiscardHandler), nil)
	returned := false
	l.Tasks().Go(func() {
		<-l.Tasks().Stopping()
		returned = true
	})
	l.End()
	if err := l.UnlessEnded(func() error { return nil }); err != ErrClosing {
		t.Errorf("a start after the end returned %v", err)
	}
	l.Tasks().Cancel()
	if l.Tasks().Go(func() { t.Error("a task ran after Cancel") }) {
		t.Error("Go reported a start after Cancel")
	}
	if l.Tasks().Wait(); !returned {
		t.Error("Wait returned before the task")
	}
}

// With a mutex in End, synctest.Wait would never return, and the simulator would hang likewise.
func TestAShutdownWaitsForAStartInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(slog.New(slog.DiscardHandler), nil)
		disk, ended := make(chan error), make(chan struct{})
		go l.UnlessEnded(func() error { return <-disk })
		synctest.Wait()
		go func() {
			l.End()
			close(ended)
		}()
		if synctest.Wait(); closed(ended) {
			t.Error("End returned during a start")
		}
		disk <- nil
		if synctest.Wait(); !closed(ended) {
			t.Error("End still waits after the start")
		}
	})
}

func TestTheFirstFatalErrorHaltsTheNode(t *testing.T) {
	suspended := false
	l := New(slog.New(slog.DiscardHandler), func() { suspended = true })
	l.Fail(io.EOF)
	l.Fail(io.ErrClosedPipe)
	if err := <-l.Failed(); err != io.EOF {
		t.Errorf("the node failed with %v", err)
	}
	if !suspended || !l.HasFailed() || l.Requests().Enter() {
		t.Error("a failed node must stop its Raft traffic and reject requests")
	}
}

func TestABroadcastReachesEachWaiterOnce(t *testing.T) {
	var b Broadcast
	calls, waiting := 0, b.Wait()
	b.Call(func() { calls++ })
	drop := b.Call(func() { t.Error("a dropped function was called") })
	drop()
	b.Fire()
	b.Fire()
	if calls != 1 || !closed(waiting) || closed(b.Wait()) {
		t.Errorf("the function was called %d times, or a channel is in the wrong state", calls)
	}
}
