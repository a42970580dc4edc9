package httpapi

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// distantBroker is a follower that knows of no message, and whose leader has full batches in the queue "orders".
type distantBroker struct {
	*fakeBroker
	mu                    sync.Mutex
	receiving, mostAtOnce int
}

const roundTrip = time.Second

func (b *distantBroker) ExpectsMessage(_, _ string) bool { return false }

func (b *distantBroker) Probe(_ context.Context, c fsm.Command) (fsm.Result, bool, error) {
	time.Sleep(roundTrip)
	return fsm.Result{Code: fsm.CodeEmpty}, c.Queue != "orders", nil
}

func (b *distantBroker) count(change int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.receiving += change
	b.mostAtOnce = max(b.mostAtOnce, b.receiving)
}

func (b *distantBroker) ReceiveMany(_ context.Context, _, queue string, count, _ uint32) (fsm.Result, error) {
	b.count(1)
	defer b.count(-1)
	if time.Sleep(roundTrip); queue != "orders" {
		return fsm.Result{Code: fsm.CodeEmpty}, nil
	}
	var r fsm.Result
	for n := range uint64(count) {
		r.Deliveries = append(r.Deliveries, fsm.Delivery{ID: fsm.MessageID{Queue: 1, Message: n + 1}})
	}
	return r, nil
}

func TestIdleConsumersDelayNoOtherQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, batch, fit, idle, busy = 10_000, 4, 10, 200, 2 * 10
		b := &distantBroker{fakeBroker: &fakeBroker{}}
		s := newTestServer(t, b, func(c *Config) {
			c.MaxPayloadBytes = size
			c.Memory = budget.New(fit*batch*size*responsesDivisor, func() int64 { return 0 })
		})
		var all sync.WaitGroup
		begun := time.Now()
		receive := func(queue string, status int, within time.Duration) {
			w := do(s, http.MethodPost, "/v1/spools/default/queues/"+queue+"/recv-batch?max=4&waitSeconds=0", "")
			if took := time.Since(begun); w.Code != status || took > within {
				t.Errorf("a receive from %s got %d after %v", queue, w.Code, took)
			} else if status == http.StatusOK && len(fields(t, w)["items"].([]any)) != batch {
				t.Errorf("the batch is not full: %s", w.Body)
			}
		}
		for range idle {
			all.Go(func() { receive("idle", http.StatusNoContent, roundTrip) })
		}
		synctest.Wait()
		for range busy {
			all.Go(func() { receive("orders", http.StatusOK, (2+busy/fit)*roundTrip) })
		}
		if all.Wait(); b.mostAtOnce > fit {
			t.Errorf("%d receives ran at once, where there is memory for %d", b.mostAtOnce, fit)
		}
	})
}
