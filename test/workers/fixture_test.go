package workers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// fatalRecorder keeps the message with which a fixture ends its test.
type fatalRecorder struct {
	*testing.T
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestGoFixture(t *testing.T) {
	testtier.Need(t, testtier.CI, "starts processes")
	t.Setenv("SPOOLRAFT_BINARY", parts.Build(t))
	t.Run("dead-letters", drainDeadLetters)
	t.Run("later", seeAndRunLater)
	t.Run("results", drainResults)
	for name, c := range map[string]struct {
		payload, fatal         string
		settings               client.Settings
		options                client.DrainOptions
		calls, left, forwarded int
	}{
		"success":    {calls: 1},
		"twice":      {options: client.DrainOptions{Twice: true}, calls: 2},
		"no-backoff": {payload: "flaky", settings: client.Settings{RetryBackoff: &client.RetryBackoff{InitialSeconds: 3600, MaxSeconds: 3600}}, calls: 3},
		"rate-limit": {payload: "flaky", settings: client.Settings{RecvRateLimit: &client.RateLimit{IntervalMicros: 100_000, Burst: 1}}, calls: 3},
		"last-token": {settings: client.Settings{RecvRateLimit: &client.RateLimit{IntervalMicros: 3600e6, Burst: 1}}, calls: 1},
		"failure":    {payload: "poison", calls: 11, left: 1, fatal: "failed: error 0"},
		"allowed":    {payload: "invalid", options: client.DrainOptions{AllowFailures: true}, calls: 1, left: 1},
		"endless":    {payload: "poison", settings: client.Settings{UnlimitedRetries: new(true)}, calls: 99, left: 1, fatal: "100 times"},
		"paused":     {settings: client.Settings{Paused: new(true)}, left: 1, fatal: "paused"},
		"forward":    {payload: "forward", options: client.DrainOptions{Twice: true}, calls: 2, forwarded: 1},
	} {
		var spool *client.TestSpool
		t.Run(name, func(t *testing.T) {
			recorder := &fatalRecorder{T: t}
			spool = client.NewTestSpool(recorder)
			for _, queue := range []string{"q", "next"} {
				_, err := spool.Client.CreateQueue(t.Context(), queue, c.settings)
				must(t, err)
			}
			_, err := spool.Client.SendBatch(t.Context(), "q", []client.Message{{Payload: []byte("later"), Delay: time.Hour}, {Payload: []byte(c.payload)}})
			must(t, err)
			calls := 0
			var draining sync.WaitGroup
			draining.Go(func() {
				spool.DrainWith("q", func(ctx context.Context, d *client.Delivery) error {
					calls++
					switch payload := string(d.Payload); {
					case payload == "poison", payload == "flaky" && d.Retries < 2:
						return fmt.Errorf("error %d", d.Retries)
					case payload == "invalid":
						return client.Permanent(errors.New("no such customer"))
					case payload == "forward":
						if _, err := spool.Client.AckAndSend(ctx, d.Lease, "next", client.Message{Payload: []byte(rand.Text())}); err != nil {
							return err
						}
						return client.ErrSettled
					}
					return nil
				}, c.options)
			})
			draining.Wait()
			if calls != c.calls || !strings.Contains(recorder.message, c.fatal) || c.fatal == "" && recorder.message != "" {
				t.Errorf("after %d calls, the test ended with %q", calls, recorder.message)
			}
			if left, next := spool.Sent("q"), spool.Sent("next"); len(left) != 1+c.left || string(left[0].Payload) != "later" || len(next) != c.forwarded {
				t.Errorf("the queues hold %+v and %+v", left, next)
			}
		})
		if spool == nil { // The subtest was not selected.
			continue
		}
		if _, err := spool.Client.Spool(t.Context(), spool.Name); !errors.Is(err, client.SpoolNotFound) {
			t.Errorf("%s: after the test, reading its spool gives %v", name, err)
		}
	}
}

// drainDeadLetters checks that a drain outlasts the moves, each of which unblocks the group's next message.
func drainDeadLetters(t *testing.T) {
	spool := client.NewTestSpool(t)
	_, err := spool.Client.CreateQueue(t.Context(), "dead", client.Settings{})
	must(t, err)
	_, err = spool.Client.CreateQueue(t.Context(), "q", client.Settings{DeadLetterQueue: new("dead")})
	must(t, err)
	_, err = spool.Client.SendBatch(t.Context(), "q", slices.Repeat([]client.Message{{Group: "g"}}, 10))
	must(t, err)
	decode := func(_ context.Context, d *client.Delivery) error { return d.DecodeJSON(new(int)) }
	attempts := spool.DrainWith("q", decode, client.DrainOptions{AllowFailures: true})
	if dead := spool.Sent("dead"); len(attempts) != 10 || len(dead) != 10 {
		t.Errorf("%d attempts left %d dead letters", len(attempts), len(dead))
	}
}

func drainResults(t *testing.T) {
	spool := client.NewTestSpool(t)
	_, err := spool.Client.CreateQueue(t.Context(), "q", client.Settings{ResultRetentionSeconds: new(60)})
	must(t, err)
	sent, err := spool.Client.Send(t.Context(), "q", client.Message{})
	must(t, err)
	attempts := spool.Drain("q", client.WithResult(func(ctx context.Context, d *client.Delivery) ([]int, error) {
		return []int{1, 2}, d.Report(ctx, "half")
	}))
	status, err := spool.Client.Wait(t.Context(), sent.Ref())
	must(t, err)
	if stored, _ := status.Text(); stored != "[1,2]" || attempts[0].Result != stored || attempts[0].Progress != "half" {
		t.Errorf("the attempts %+v stored %q", attempts, stored)
	}
}

func seeAndRunLater(t *testing.T) {
	spool, due := client.NewTestSpool(t), time.Now().AddDate(0, 1, 0).Truncate(time.Second)
	_, err := spool.Client.CreateQueue(t.Context(), "q", client.Settings{})
	must(t, err)
	_, err = spool.Client.Send(t.Context(), "q", client.Message{Payload: []byte("reminder"), DeliverAt: due, Priority: 3})
	must(t, err)
	if sent := spool.Sent("q"); len(sent) != 1 || !sent[0].VisibleAt.Equal(due) || sent[0].Priority != 3 {
		t.Errorf("the queue has %+v", sent)
	}
	spool.RunNow("q")
	if calls := spool.Drain("q", func(context.Context, *client.Delivery) error { return nil }); len(calls) != 1 {
		t.Errorf("the handler was called %d times", len(calls))
	}
}
