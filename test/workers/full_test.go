package workers

import (
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// fullSpool checks that messages without any retries outlast the refusals of their ack-and-publish.
func fullSpool(t *testing.T, k kind, on target) {
	const quota = 36 // The subscribers have room for 32 copies each.
	s, ctx := newSite(t, k, on, client.Settings{MaxRetries: new(0)}), t.Context()
	_, err := s.UpdateSpool(ctx, s.spool, client.SpoolSettings{MaxMessages: new(int64(quota))})
	must(t, err)
	create(t, func() (any, error) { return s.CreateTopic(ctx, "events", client.TopicSettings{}) })
	subscribers := []string{"billing", "audit"}
	for _, queue := range subscribers {
		create(t, func() (any, error) { return s.CreateQueue(ctx, queue, client.Settings{}) })
		create(t, func() (any, error) { return s.Subscribe(ctx, "events", queue, client.SubscribeOptions{}) })
	}
	var payloads []string
	for i := range quota {
		payloads = append(payloads, "publish "+strconv.Itoa(i))
	}
	s.send(payloads...)
	worker := s.start()
	s.await("a message is postponed with its reason", func(client.Counts) bool {
		return slices.ContainsFunc(s.messages("delayed"), func(m client.MessageInfo) bool { return m.Reason != "" })
	})
	for range quota {
		for _, queue := range subscribers {
			d, err := s.Receive(ctx, queue, seconds(60))
			if d == nil {
				t.Fatalf("a copy is missing: %v; the queue is %+v", err, s.stats())
			}
			must(t, s.Ack(ctx, d.Lease))
		}
	}
	worker.stop()
	s.wantOnce("done ", payloads...)
}
