package cluster

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// served counts the outcomes of one kind of request.
type served struct {
	stored, refused, refusedLate, unknown int
	slowest                               time.Duration
}

// offer makes a request at a steady rate through the given nodes in turn, whether or not earlier ones have ended.
func (c *testCluster) offer(request []fsm.Command, through string, every, during time.Duration) (s served) {
	var mu sync.Mutex
	var clients sync.WaitGroup
	for i := range int(during / every) {
		clients.Go(func() {
			begun := time.Now()
			outs := c.nodes[string(through[i%len(through)])].DoAll(c.t.Context(), slices.Clone(request))
			mu.Lock()
			defer mu.Unlock()
			s.slowest = max(s.slowest, time.Since(begun))
			for _, out := range outs {
				switch {
				case out.Err == nil:
					s.stored++
				case errors.Is(out.Err, fsm.ErrUnknown):
					s.unknown++
				case time.Since(begun) > 5*time.Second:
					s.refusedLate++
				default:
					s.refused++
				}
			}
		})
		time.Sleep(every)
	}
	clients.Wait()
	return s
}

func sendsOf(count, bytes int, envelope fsm.Envelope) []fsm.Command {
	return slices.Repeat([]fsm.Command{{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Envelope: envelope, Payload: filler.Text(bytes)}}, count)
}

// The counts include the start of the overload.
func TestThreeTimesTheCapacity(t *testing.T) {
	testtier.Need(t, testtier.All, "sends hundreds of megabytes")
	t.Parallel()
	const capacity, during = 1_250_000, 25 * time.Second
	var plain fsm.Envelope
	tenant, _ := plain.WithTenant("t")
	group, _ := fsm.NewEnvelope("g", nil)
	publish := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Topic: "t", Payload: filler.Text(5000)}
	for shape, x := range map[string]struct {
		request  []fsm.Command
		through  string
		slowDisk bool
		tier     testtier.Tier
	}{
		"small":                   {sendsOf(1, 6000, plain), "a", false, testtier.All},
		"tenants through two":     {sendsOf(100, 5000, tenant), "bc", false, testtier.All},
		"small through one":       {sendsOf(1, 6000, plain), "b", false, testtier.Nightly},
		"small through all":       {sendsOf(1, 6000, plain), "abc", false, testtier.Nightly},
		"large":                   {sendsOf(1, 500_000, plain), "abc", false, testtier.Nightly},
		"bundles":                 {sendsOf(10, 2000, plain), "bc", false, testtier.Nightly},
		"groups":                  {[]fsm.Command{fsm.SendInOrder(sendsOf(10, 5000, group))}, "abc", false, testtier.Nightly},
		"publishes":               {slices.Repeat([]fsm.Command{publish}, 10), "abc", false, testtier.Nightly},
		"large with slow disks":   {sendsOf(1, 1<<20, plain), "abc", true, testtier.Nightly},
		"tenants with slow disks": {sendsOf(20, 5000, tenant), "abc", true, testtier.Nightly},
	} {
		runVirtual(t, shape, func(t *testing.T) {
			testtier.Need(t, x.tier, "repeats the test with another shape of request")
			c := newAilingCluster(t)
			mustDo(t, c.leader(), fsm.Command{Op: fsm.OpCreateTopic, Topic: "t"})
			mustDo(t, c.leader(), fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: "q", Subscription: &fsm.Subscription{}})
			for from, d := range c.disks {
				if x.slowDisk {
					d.delay.Store(int64(400 * time.Millisecond)) // An entry takes two fsyncs in a row.
					continue
				}
				for to := range c.disks {
					c.net.Limit(from, to, capacity)
				}
			}
			acks := make(chan served)
			ack := fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Lease, Queue: 1}}
			go func() { acks <- c.offer([]fsm.Command{ack}, x.through, time.Second/4, during) }()
			bytes, begun := x.request[0].DataBytes(), time.Now()
			sends := c.offer(x.request, x.through, time.Duration(len(x.request)*bytes)*time.Second/(3*capacity), during)
			used := float64(sends.stored*bytes) / time.Since(begun).Seconds() / capacity
			acked := <-acks
			t.Logf("%.0f%% of the capacity; sends: %+v; acks: %+v", 100*used, sends, acked)
			if used < 0.8 || 100*sends.unknown > sends.stored+sends.refused || 10*sends.refusedLate > sends.refused {
				t.Error("the sends were not stored or refused in time")
			}
			if acked.refused+acked.refusedLate+acked.unknown > 0 {
				t.Error("acks have failed")
			}
			c.expect(true, 1, 0)
		})
	}
}
