package fsm_test

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// consumerCommands returns the commands that log version [fsm.AbandonedLeases] added.
func consumerCommands() []namedCommand {
	c := fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q", ReceiveKey: aKey(), WaitedMs: 300, AddressHash: 7, MayAbandon: true}
	return []namedCommand{{"receive after a wait, not by a worker", c}}
}

// In each history, the tenant "a" leaves its first lease unanswered. It gets further messages only from a
// consumer that counts as lone. A step is one of the words below, or a receive, written as the tenants that it gets.
func TestWhatShowsALoneConsumer(t *testing.T) {
	for _, tt := range []struct {
		name, steps string
		lone        bool
	}{
		{"a consumer comes back", "a b ack", true},
		{"a batch consumer comes back", "ab ack", true},
		{"a receive comes during a job, within its millisecond", "b a ack", false},
		{"a long poll waits beside a receive", "a wait b ack", false},
		{"a consumer asks only for its free slots", "ab ack b ack", false},
		{"the unanswered lease is renewed", "a b ack renew", false},
		{"another machine receives", "a move b ack", false},
		{"the others' leases end", "b a ack b ack expire a b ack", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t)
			r.ok(fsm.AdoptRules(fsm.AbandonedLeases, false))
			r.create("q", func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 30 })
			for _, tenant := range map[bool][]string{true: {"a", "b"}, false: {"b", "a"}}[tt.steps[0] == 'a'] {
				for range 30 {
					r.ok(sendAs(tenant))
				}
			}
			leases, waitedMs, count := map[string][]fsm.Delivery{}, uint32(0), 1
			source := uint32(1)
			receive := func() []fsm.Delivery {
				return r.ok(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: uint32(count), MaxBytes: 1 << 20, WaitedMs: waitedMs, AddressHash: source}).Deliveries
			}
			for step := range strings.FieldsSeq(tt.steps) {
				switch step {
				case "ack":
					r.settle(fsm.OpAck, leases["b"][0])
					leases["b"] = leases["b"][1:]
				case "renew":
					r.settle(fsm.OpRenew, leases["a"][0])
				case "move":
					source++
				case "wait":
					waitedMs = 5
				case "expire":
					r.nowMs += 30_000
				default:
					count = len(step)
					for _, d := range receive() {
						leases[d.Envelope.Tenant()] = append(leases[d.Envelope.Tenant()], d)
					}
					waitedMs = 0
				}
			}
			if len(leases["a"]) == 0 {
				t.Fatal("the tenant a has no lease")
			}
			served := false
			for range 10 {
				for _, d := range receive() {
					served = served || d.Envelope.Tenant() == "a"
					r.settle(fsm.OpAck, d)
				}
			}
			if served != tt.lone {
				t.Errorf("whether the tenant with the unanswered lease was served is %v", served)
			}
		})
	}
}
