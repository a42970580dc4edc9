package propose

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestSmallCommandsAreForwardedPastLargeOnes(t *testing.T) {
	here, there := net.Pipe()
	l := peer.NewLink("leader", here)
	defer l.Close()
	f, o := NewForwarder(func() *peer.Link { return l }, func(int) {}), new(outcomes)
	large := strings.Repeat("x", maxForwardedBytes)
	for slot, payload := range []string{large, large, "small"} {
		f.Submit(o.item(slot, keyed("q", key(slot), payload)))
	}
	expect := func(payload string) peer.Frame {
		t.Helper()
		fr, err := peer.ReadFrame(there)
		if err != nil {
			t.Fatal(err)
		}
		if _, cmds, err := proposalOf(fr.Payload); err != nil || len(cmds) != 1 || cmds[0].Payload != payload {
			t.Fatalf("a frame of %d bytes, want one command with %d: %v", len(fr.Payload), len(payload), err)
		}
		return fr
	}
	first := expect(large)
	expect("small")
	response := peer.Frame{Type: peer.FrameResults, ID: first.ID, Payload: appendResults(nil, 0, make([]fsm.Outcome, 1))}
	if _, err := there.Write(response.Append(nil)); err != nil {
		t.Fatal(err)
	}
	expect(large)
}

func TestSmallCommandsDoNotStarveALargeOne(t *testing.T) {
	here, there := net.Pipe()
	l := peer.NewLink("leader", here)
	defer l.Close()
	f, o := NewForwarder(func() *peer.Link { return l }, func(int) {}), new(outcomes)
	large, small := strings.Repeat("x", maxForwardedBytes), strings.Repeat("x", largeMessageBytes/2)
	items := []*Item{o.item(0, keyed("q", key(0), large)), o.item(1, keyed("q", key(1), large))}
	for len(items)*len(small) < 2*maxForwardedBytes {
		items = append(items, o.item(len(items), keyed("q", key(len(items)), small)))
	}
	f.Submit(items[0])
	f.Submit(items[1:]...)
	first, err := peer.ReadFrame(there)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, there) }()
	response := peer.Frame{Type: peer.FrameResults, ID: first.ID, Payload: appendResults(nil, 0, make([]fsm.Outcome, 1))}
	if _, err := there.Write(response.Append(nil)); err != nil {
		t.Fatal(err)
	}
	await.Until(t, "the second large command is sent", func() bool { return items[1].state.Load() == itemTaken })
}

func TestFramesAtAHungLeaderDoNotHoldBackNewOnes(t *testing.T) {
	here, hung := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, hung) }()
	l := peer.NewLink("leader", here)
	defer l.Close()
	f, o := NewForwarder(func() *peer.Link { return l }, func(int) {}), new(outcomes)
	var items []*Item
	for slot := range 21 {
		items = append(items, o.item(slot, keyed("q", key(slot), "")))
	}
	f.Submit(items[:20]...)
	if f.Submit(items[20]); items[20].state.Load() == itemTaken {
		t.Fatal("one command did not wait behind twenty")
	}
	if f.OnLeaderChanged(); items[20].state.Load() != itemTaken {
		t.Error("the command still waits for the old leader")
	}
	l.Close()
	await.Until(t, "all frames have ended and nothing counts as in flight", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.frames) == 0 && f.out == 0 && f.outCommands == 0 && f.outExpress == 0 && f.outBytes == 0
	})
}

func TestASlowLinkGetsMoreFrames(t *testing.T) {
	f := &Forwarder{out: 1, outCommands: 20, outExpress: 20}
	f.queue.push(new(outcomes).item(0, keyed("q", "k", "")))
	if f.due() {
		t.Error("on a fast link, one of many callers gets a frame of its own")
	}
	if f.roundTrip = 10 * time.Millisecond; !f.due() {
		t.Error("on a slow link, a caller waits for a response")
	}
}

func TestATracedCommandIsForwardedWithItsSpan(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	l := peer.NewLink("leader", here)
	defer l.Close()
	f := NewForwarder(func() *peer.Link { return l }, func(int) {})
	_, span := sdktrace.NewTracerProvider().Tracer("").Start(t.Context(), "forward")
	forward := func() peer.Frame {
		t.Helper()
		cmd := keyed("q", "k", "x")
		c := newCall(1, nil)
		c.items[0].cmd, c.items[0].span = &cmd, span
		items := c.begin()
		c.expect(items, CallID{})
		f.Submit(items...)
		fr, err := peer.ReadFrame(there)
		if err != nil {
			t.Fatal(err)
		}
		return fr
	}
	fr := forward()
	ts, proposal, err := decodeTraces(fr.Payload)
	if fr.Type != peer.FrameTracedPropose || err != nil || ts[0].Get("traceparent") == "" {
		t.Fatalf("the leader gets a frame of type %d with %v, %v", fr.Type, ts, err)
	}
	if _, cmds, err := proposalOf(proposal); err != nil || len(cmds) != 1 {
		t.Errorf("with it come %d commands, %v", len(cmds), err)
	}
}
