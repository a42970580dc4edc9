package httpapi

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/fsm"
)

// slowBroker blocks each command until the test releases it.
type slowBroker struct {
	*fakeBroker
	begun chan struct{}
	let   chan struct{}
}

func (b *slowBroker) Do(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	b.begun <- struct{}{}
	<-b.let
	return b.fakeBroker.Do(ctx, c)
}

func (b *slowBroker) Receive(ctx context.Context, spool, queue string) (fsm.Result, error) {
	b.begun <- struct{}{}
	<-b.let
	return b.fakeBroker.Receive(ctx, spool, queue)
}

// TestRequestsShareTheMemory checks that bodies and responses wait for memory, and are rejected
// if that takes too long. Their pools are independent.
func TestRequestsShareTheMemory(t *testing.T) {
	const size, fit, requests = 10_000, 3, 5
	for _, test := range []struct {
		request, body string
		part          int64
	}{
		{"/send", strings.Repeat("x", size), bodiesDivisor},
		{"/recv", "", responsesDivisor},
	} {
		t.Run(test.request, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &slowBroker{&fakeBroker{}, make(chan struct{}, 2*requests), make(chan struct{})}
				s := newTestServer(t, b, func(c *Config) {
					c.MaxPayloadBytes = size
					c.Memory = budget.New(fit*size*test.part, func() int64 { return 0 })
				})
				statuses := make(chan int, 2*requests)
				for range requests {
					go func() { statuses <- do(s, http.MethodPost, testQueue+test.request, test.body).Code }()
				}
				synctest.Wait()
				if len(b.begun) != fit {
					t.Errorf("%d calls are under way where there is room for %d", len(b.begun), fit)
				}
				b.let <- struct{}{}
				synctest.Wait()
				if len(b.begun) != fit+1 || len(statuses) != 1 {
					t.Errorf("after one ended %d have begun", len(b.begun))
				}
				<-statuses
				if status := <-statuses; status != http.StatusServiceUnavailable {
					t.Errorf("a call that found no room in time is answered %d", status)
				}
				close(b.let)
				for range requests - 2 {
					if status := <-statuses; status/100 != 2 {
						t.Errorf("a call that there was room for is answered %d", status)
					}
				}
			})
		})
	}
}
