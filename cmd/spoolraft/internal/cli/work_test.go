package cli

import (
	"context"
	"io"
	"os"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// In "spoolraft work q -- cat | head -n 1", the worker must stop once head has exited. Otherwise every
// further run of cat would fail, and use up its message's retries.
func TestWorkEndsWhenItsOutputIsClosed(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --max-retries 0")
	s.exits(exit.Done, "", "a\nb\n", "send q --lines")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	code := make(chan int, 1)
	go func() { code <- Run(ctx, append(s.args("work q"), "--", "cat"), nil, w, io.Discard) }()
	s.await("q", func(c client.Counts) bool { return c.ReleasedTotal+c.FailedTotal > 0 })
	stop()
	if got, c := <-code, s.counts("q"); got != exit.Unknown || c.Visible != 2 {
		t.Errorf("exit code %d, %+v", got, c.Stats)
	}
}

func TestWorkDoesNotWaitForAStalledLog(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --max-retries 0")
	s.exits(exit.Done, "", "a\nb\n", "send q --lines")
	_, stalled := io.Pipe()
	defer stalled.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	code := make(chan int, 1)
	go func() { code <- Run(ctx, append(s.args("work q"), "--", "false"), nil, io.Discard, stalled) }()
	s.await("q", func(c client.Counts) bool { return c.Failed == 2 })
	stop()
	if got := <-code; got != exit.Done {
		t.Errorf("exit code %d", got)
	}
}
