package client_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// generatedSend is a message, and the error that it must get by itself.
type generatedSend struct {
	client.Message
	invalid bool
}

func generateSend(random *rand.Rand, name string) generatedSend {
	s := generatedSend{Message: client.Message{Payload: []byte(name)}}
	if random.IntN(2) == 0 {
		s.Key = name
	}
	switch random.IntN(6) {
	case 0:
		s.Attributes = map[string]string{"name": name}
	case 1:
		s.Tenant = "acme"
	case 2:
		s.Group = "shared"
	case 3:
		s.Group = "shared"
		s.Priority = 10
		s.invalid = true
	}
	return s
}

func TestConcurrentSendsKeepTheirOwnResultsThroughFaults(t *testing.T) {
	const callers, sendsEach = 64, 6
	for seed, rule := range []client.FaultRule{
		{Fault: "drop"}, {Fault: "502", When: "before"}, {Fault: "500", When: "after", PerItem: true}, {Fault: "delay", DelayMs: 1},
	} {
		t.Run(rule.Fault, func(t *testing.T) {
			t.Parallel()
			c := newClient(t)
			queue := newQueue(t, c, client.Settings{})
			rule.Operation, rule.Queue, rule.Count = "send_batch", queue, 4
			id := fault(t, c, rule)

			var results sync.Map // the payload of each id
			var callersDone sync.WaitGroup
			for caller := range callers {
				callersDone.Go(func() {
					random := rand.New(rand.NewPCG(uint64(seed), uint64(caller)))
					for n := range sendsEach {
						s := generateSend(random, fmt.Sprint(caller, "-", n))
						sent, err := c.Send(t.Context(), queue, s.Message)
						e, failed := errors.AsType[*client.Error](err)
						if failed != s.invalid || failed && e.Status != 400 {
							t.Errorf("%+v got %v", s, err)
						}
						if !failed {
							results.Store(sent.ID, string(s.Payload))
						}
					}
				})
			}
			callersDone.Wait()

			wantStruck(t, c, id)
			stored, err := c.ReceiveBatchWith(t.Context(), queue, 1000, client.ReceiveOptions{PerGroup: 1000})
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range stored {
				if payload, _ := results.LoadAndDelete(d.ID); payload != string(d.Payload) {
					t.Errorf("message %s is %q, but the send of %q got its id", d.ID, d.Payload, payload)
				}
			}
			for id, payload := range results.Range {
				t.Errorf("the send of %q got the id %s, which is not stored", payload, id)
			}
		})
	}
}

func wantStruck(t *testing.T, c *client.Client, id string) {
	t.Helper()
	rules, err := c.Faults(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range rules {
		if rule.ID == id && rule.Injected > 0 {
			return
		}
	}
	t.Error("no request was shared")
}
