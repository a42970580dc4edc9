package limits

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestAWorkerRidesOutRefusedPolls starts more polls than fit under the worker's own key, until one of the worker's is
// refused. The worker must then still handle every message at its first delivery.
func TestAWorkerRidesOutRefusedPolls(t *testing.T) {
	const messages = 200
	n := startShared(t)
	n.must(t, n.request("PUT", crowdSpool+"/queues/jobs", ""))
	var refusals, handled, retried atomic.Int64
	api, err := client.New(client.Config{
		Nodes: []string{n.secureURL}, Key: crowdKey, IgnoreLeader: true, Transport: n.newClient(0).Transport,
		OnRetry: func(e *client.Error) {
			if strings.Contains(e.Error(), "more requests in progress") {
				refusals.Add(1)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	worker := client.Consumer{Client: api, Queue: "jobs", Workers: 8, Handle: func(_ context.Context, d *client.Delivery) error {
		retried.Add(int64(d.Retries))
		handled.Add(1)
		return nil
	}}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var crowd []*pollStatuses // It comes first, because a poll that the node has accepted is not refused later.
	await.Until(t, "a poll of the crowd is refused", func() bool {
		crowd = append(crowd, n.poll(ctx, n.request("POST", emptyPoll, ""), streams))
		return slices.ContainsFunc(crowd, func(s *pollStatuses) bool { return s.refused.Load() > 0 })
	})
	running.Go(func() {
		if err := worker.Run(ctx); err != nil && ctx.Err() == nil {
			t.Error("the worker stopped: ", err)
		}
	})
	await.Until(t, "a poll of the worker is refused", func() bool {
		n.poll(ctx, n.request("POST", emptyPoll, ""), streams)
		return refusals.Load() > 0
	})
	for range messages {
		if _, err := api.Send(ctx, "jobs", client.Message{Payload: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	await.Until(t, "every message is acked", func() bool {
		stats, err := api.Stats(ctx, client.List{}, "jobs")
		return err == nil && stats.Queues.Items[0].Stats.Total == 0
	})
	if handled.Load() != messages || retried.Load() > 0 {
		t.Errorf("%d messages were handled %d times, with %d retries", messages, handled.Load(), retried.Load())
	}
}
