package main

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/proxy"
)

var scheduleKills = flag.Int("schedule-kills", 1, "how often TestScheduleThroughFaults kills a leader and partitions the next one")

// A one-second schedule stores consecutive ticks, each once, through leader kills, partitions and a full
// restart. Each node declares it from a file, and a client keeps declaring it.
func TestScheduleThroughFaults(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	// With the default for missed ticks, a machine that stalls for a minute would rightly drop some.
	settings, dir := api.ScheduleSettings{EverySeconds: 1, Queue: "ticks", Missed: "all"}, t.TempDir()
	for name, text := range map[string]string{"ticks.yaml": "", "beat.schedule.yaml": "{everySeconds: 1, queue: ticks, missed: all}"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	network, members := newPeerNetwork(t), newMembers(t)
	start := func(some ...*member) { network.start(t, some, "--queues", dir) }
	start(members...)
	c := clientOf(t, members...)
	declared := awaitTick(t, members, nil)
	ctx, stop := context.WithCancel(t.Context())
	var declaring sync.WaitGroup
	defer declaring.Wait()
	defer stop()
	declaring.Go(func() {
		for sleep.For(ctx, 100*time.Millisecond) {
			_, _ = c.PutSchedule(ctx, "beat", settings) // The faults make some attempts fail.
		}
	})

	for range *scheduleKills {
		m := leader(t, members)
		m.proc.Kill()
		awaitTick(t, members, m)
		start(m)
		m = leader(t, members)
		network.isolate(m, proxy.Condition{Cut: true})
		awaitTick(t, members, m)
		network.Clear()
		awaitTick(t, []*member{m}, nil)
	}
	for _, m := range members {
		m.proc.Kill()
	}
	start(members...)
	awaitTick(t, members, nil)
	paused, err := c.PauseSchedule(t.Context(), "beat")
	if err != nil {
		t.Fatal(err)
	}

	last, count := declared.ChangedAt.UTC().Truncate(time.Second), 0
	for more := true; more; {
		batch, err := c.ReceiveBatch(t.Context(), "ticks", 100, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range batch {
			last, count = last.Add(time.Second), count+1
			if d.Attributes["spoolraft.tick"] != last.Format(time.RFC3339) || d.Attributes["spoolraft.schedule"] != "beat" {
				t.Fatalf("message %d has the attributes %v, want the tick %v", count, d.Attributes, last)
			}
		}
		more = len(batch) > 0
	}
	if !last.Equal(paused.LastTick) {
		t.Fatalf("the messages end at %v, but the last tick before the pause was %v", last, paused.LastTick)
	}
	t.Logf("%d consecutive ticks, each stored once, through %d leader kills, as many partitions and a full restart", count, *scheduleKills)
}

// awaitTick waits until the members, except for one, report a tick that is later than the call.
func awaitTick(t *testing.T, members []*member, except *member) (s api.Schedule) {
	t.Helper()
	c, now := clientOf(t, slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return m == except })...), time.Now()
	await.Until(t, "the schedule ticks", func() bool {
		s, _ = c.Schedule(t.Context(), "beat")
		return s.LastTick.After(now)
	})
	return s
}
