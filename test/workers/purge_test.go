package workers

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// deletedCustomer follows the guide's procedure for deleting a tenant during a throttled redrive. The customer's one
// running job holds its only slot until the purge ends that lease, so any other job of it would start after the purge.
// The worker serves the other customers throughout.
func deletedCustomer(t *testing.T, k kind, on target) {
	const running = "wait for the deletion"
	s := newSite(t, k, on, client.Settings{})
	create(t, func() (any, error) { return s.CreateQueue(t.Context(), "dead", client.Settings{}) })
	others := numbered(0, 40)
	for i, payload := range others {
		s.sendAs(fmt.Sprint("customer", i%4), payload)
		s.sendAs("gone", fmt.Sprint("dead letter ", i))
	}
	_, err := s.UpdateQueue(t.Context(), "q", client.Settings{DeadLetterQueue: new("dead")})
	must(t, err)
	s.failAll(2 * len(others))
	_, err = s.UpdateQueue(t.Context(), "q", client.Settings{TenantConcurrency: new(1)})
	must(t, err)

	s.sendAs("gone", running)
	s.sendAs("gone", numbered(1_000, 2_000)...)
	worker := s.start("--concurrency", "4")
	s.awaitLines("start "+running, 1)
	_, err = s.OpenJob(t.Context(), "dead", client.Job{ID: "redrive", Action: client.MoveAll, ToOrigin: true, PerSecond: 10})
	must(t, err)
	s.awaitLines("done order", 3)

	for i, queue := range []string{"dead", "q", "dead"} {
		_, err = s.OpenJob(t.Context(), queue, client.Job{ID: fmt.Sprint("purge-", i), Action: client.DiscardAll, Tenant: "gone"})
		must(t, err)
	}
	await.UntilState(t, "the redrive ends", func() (bool, client.Job) {
		j, err := s.Job(t.Context(), "dead", "redrive")
		return err == nil && !j.Running(), j
	})
	s.awaitIdle()
	s.touch("go")
	worker.stop()

	s.wantOnce("start ", append(slices.Clone(others), running)...)
	if dead, err := s.QueueCounts(t.Context(), "dead"); err != nil || dead.Stats.Total > 0 {
		t.Errorf("%d dead letters are left (%v)", dead.Stats.Total, err)
	}
}

// failAll turns the queue's n messages into dead letters.
func (s *site) failAll(n int) {
	s.t.Helper()
	for n > 0 {
		deliveries, err := s.ReceiveBatch(s.t.Context(), "q", n, 0)
		must(s.t, err)
		for _, d := range deliveries {
			must(s.t, s.Fail(s.t.Context(), d.Lease))
		}
		n -= len(deliveries)
	}
	s.await("the dead letters have left", func(c client.Counts) bool { return c.Total == 0 })
}
