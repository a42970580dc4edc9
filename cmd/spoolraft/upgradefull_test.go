package main

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/releases"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/test/await"
)

// TestUpgradeOfAFullSpool holds an upgrade, rolls it back and finishes it, while a producer keeps a spool full and
// consumers try to drain it through two topics. The queues allow no retries.
func TestUpgradeOfAFullSpool(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "repeats the upgrade under another load")
	t.Parallel()
	const quota, orders = 100, 400
	var from releases.Release
	for _, release := range releases.All() {
		if fsm.Version(release.LogVersion) < fsm.Overdrafts {
			from = release
		}
	}
	old, members := programOf(t, from), newMembers(t)
	config := api.Config{Key: "any", Spool: "full"}
	for _, m := range members {
		m.program, m.env = old, []string{"SPOOLRAFT_UPGRADE=manual"}
		config.Nodes = append(config.Nodes, "http://"+m.http)
	}
	startAll(t, members)
	r := newRollout(t, members)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	check := func(_ any, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := api.New(config)
	check(c, err)
	check(c.CreateSpool(ctx, "full", api.SpoolSettings{MaxMessages: new(int64(quota))}))
	subscribers := map[string][]string{"in": {"billing", "audit"}, "billing": {"ledger", "mail"}, "audit": nil, "ledger": nil, "mail": nil}
	for queue := range subscribers {
		check(c.CreateQueue(ctx, queue, api.Settings{MaxRetries: new(0), DedupWindowSeconds: new(3600)}))
	}
	for topic, queues := range subscribers {
		check(c.CreateTopic(ctx, topic, api.TopicSettings{}))
		for _, queue := range queues {
			check(c.Subscribe(ctx, topic, queue, api.SubscribeOptions{}))
		}
	}
	produce := func(from, to int) {
		for i := from; i < to && ctx.Err() == nil; {
			if _, err := c.Send(ctx, "in", api.Message{Key: strconv.Itoa(i)}); err == nil {
				i++
			} else if errors.Is(err, api.SpoolFull) {
				sleep.For(ctx, 5*time.Millisecond)
			}
		}
	}
	produce(0, quota)
	running.Go(func() { produce(quota, orders) })
	for queue := range subscribers {
		consumer := api.Consumer{Client: c, Queue: queue, Workers: 4, Handle: func(ctx context.Context, d *api.Delivery) error {
			_, err := c.AckAndPublish(ctx, d.Lease, queue, api.Message{})
			return err
		}}
		running.Go(func() { _ = consumer.Run(ctx) }) // The counts below show if it has ended early.
	}

	for _, program := range []string{binary, old, binary} {
		for _, m := range members {
			r.replace(m, program)
		}
		r.agree("before the finish")
		if q, err := c.QueueCounts(ctx, "in"); err != nil || q.Stats.AckedTotal > 0 || q.Stats.Failed > 0 || q.Stats.ReleasedTotal == 0 {
			t.Fatalf("under the old rules, the queue is %+v: %v", q.Stats, err)
		}
	}
	r.command(binary, "cluster", "finish-upgrade")
	for queue := range subscribers {
		await.UntilState(t, queue+" has handled each order once", func() (bool, api.Counts) {
			q, _ := c.QueueCounts(ctx, queue)
			return q.Stats.AckedTotal == orders && q.Stats.AddedTotal == orders, q.Stats
		})
	}
	r.nothingLost()
}
