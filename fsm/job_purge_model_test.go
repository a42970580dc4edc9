package fsm_test

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// purgeTrial keeps messages going round between the queue "a" and its dead-letter queue "b". It checks what becomes
// of purged messages without the model's predictions.
type purgeTrial struct {
	*trial
	t      *rapid.T
	purged map[fsm.StableID]string // the queue in which each message was when its purge was accepted
	leases []fsm.Token
}

func (r *purgeTrial) messages(queue string) []fsm.MessageInfo {
	image := r.main.m.ImageAt(r.model.NowMs())
	return image.Read(fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 1_000}).Messages
}

func (r *purgeTrial) inspect(x fsm.MessageInfo) fsm.QueryResult {
	image := r.main.m.ImageAt(r.model.NowMs())
	got := image.Read(fsm.Query{Kind: fsm.QueryInspect, Spool: fsm.DefaultSpool, Token: handleOfListed(x)})
	if err := got.Load(); err != nil {
		r.t.Fatal(err)
	}
	return got
}

func handleOfListed(x fsm.MessageInfo) fsm.Token {
	return fsm.Token{Sort: fsm.Handle, Queue: x.ID.Queue, Message: x.ID.Message, Moves: x.Moves}
}

func (r *purgeTrial) do(afterMs int64, c fsm.Command) fsm.Result {
	c.Spool = fsm.DefaultSpool
	got := r.apply(r.t, fsm.Batch{NowMs: r.model.NowMs() + afterMs, Commands: []fsm.Command{c}})[0]
	for _, d := range got.Deliveries {
		if r.purged[d.StableID] != "" {
			r.t.Fatalf("purged message %v was delivered", d.ID)
		}
		r.leases = append(r.leases, leaseOf(d))
	}
	for _, queue := range []string{"a", "b"} {
		for _, x := range r.messages(queue) {
			if was := r.purged[r.inspect(x).StableID]; was != "" && was != queue {
				r.t.Fatalf("purged message %v was moved", x.ID)
			}
		}
	}
	return got
}

func (r *purgeTrial) purge(queue, id string) {
	order := &fsm.JobOrder{
		Action: fsm.ActionDiscard,
		Tenant: oneOf(r.t, "tenant", "x", "y", ""),
		State:  oneOf(r.t, "state", fsm.AnyState, fsm.AnyState, fsm.StateFailed, fsm.StateVisible, fsm.StateDelayed),
	}
	if got := r.do(0, fsm.Command{Op: fsm.OpOpenJob, Queue: queue, Name: id, JobOrder: order}); got.Code != fsm.CodeOK {
		return
	}
	for _, x := range r.messages(queue) {
		got := r.inspect(x)
		ofTenant := order.Tenant == "" || order.Tenant == got.Envelope.Tenant()
		if ofTenant && (order.State == fsm.AnyState || order.State == x.State) {
			r.purged[got.StableID] = queue
		}
	}
}

func (r *purgeTrial) send() {
	c := send("a", "")
	c.DelaySeconds = oneOf[uint32](r.t, "delay", 0, 0, 0, 3)
	c.Priority = oneOf[uint8](r.t, "priority", 0, 0, 0, 5)
	c.Envelope = envelope(oneOf(r.t, "group", "", "g"), nil)
	if tenant := oneOf(r.t, "tenant", "x", "y", "x", ""); tenant != "" {
		e, err := c.Envelope.WithTenant(tenant)
		if err != nil {
			r.t.Fatal(err)
		}
		c.Envelope = e
	}
	r.do(0, c)
}

func (r *purgeTrial) settle() {
	if len(r.leases) == 0 {
		return
	}
	c := fsm.Command{Op: oneOf(r.t, "op", fsm.OpFail, fsm.OpNack, fsm.OpRelease, fsm.OpRenew, fsm.OpAckAndSend)}
	c.Token = oneOf(r.t, "lease", r.leases[max(0, len(r.leases)-4):]...)
	c.Late = c.Op == fsm.OpRenew
	c.NoFailedState = c.Late
	if c.Op == fsm.OpAckAndSend {
		c.Queue = "a"
	}
	r.do(0, c)
}

var everyPurgeStep = []string{"receive", "settle", "purge", "move", "dead-letter", "work", "recover", "send", "receive", "settle", "restart"}

func (r *purgeTrial) step(id string, kinds ...string) {
	t := r.t
	queue, other := "a", "b"
	if seldom(t, "dead letters", 3) {
		queue, other = other, queue
	}
	afterMs := oneOf[int64](t, "pause", 1, 0, 1_000, 6_000)
	switch oneOf(t, "step", kinds...) {
	case "receive":
		c := fsm.Command{Op: fsm.OpReceiveMany, Queue: queue, Count: oneOf[uint32](t, "count", 3, 1), MaxBytes: 1 << 20}
		c.PerGroup = oneOf[uint32](t, "per group", 0, 3)
		c.NoFailedState = seldom(t, "SQS", 4)
		c.ReceiveKey = fsm.FingerprintOf(oneOf(t, "key", id, id, "repeated"))
		r.do(afterMs, c)
	case "settle":
		r.settle()
	case "purge":
		r.purge(queue, id)
	case "move":
		order := oneOf(t, "job",
			fsm.JobOrder{Action: fsm.ActionMove, ToOrigin: true, PerSecond: 1},
			fsm.JobOrder{Action: fsm.ActionMove, To: other, PerSecond: 1},
			fsm.JobOrder{Action: fsm.ActionMove, To: other, Tenant: "x"},
			fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateFailed})
		r.do(afterMs, fsm.Command{Op: fsm.OpOpenJob, Queue: queue, Name: id, JobOrder: &order})
	case "dead-letter":
		r.do(afterMs, fsm.Command{Op: fsm.OpDeadLetter, Queue: "a", Count: 2})
	case "work":
		r.do(afterMs, fsm.Command{Op: fsm.OpWork, Queue: queue, Count: 1})
	case "recover":
		if all := r.messages(queue); len(all) > 0 {
			x := oneOf(t, "message", all...)
			r.do(0, fsm.Command{Op: fsm.OpRecover, Token: handleOfListed(x), RunNow: x.State == fsm.StateDelayed})
		}
	case "send":
		r.send()
	case "restart":
		r.restart(t)
	}
}

func newPurgeTrial(t *rapid.T) *purgeTrial {
	r := &purgeTrial{trial: newTrial(t), t: t, purged: map[fsm.StableID]string{}}
	r.do(0, fsm.AdoptRules(fsm.LastVersion, false))
	r.do(0, fsm.Command{Op: fsm.OpCreateQueue, Queue: "b"})
	for _, queue := range []string{"a", "b"} {
		r.do(0, fsm.Command{Op: fsm.OpUpdateQueue, Queue: queue, Patch: fsm.Patch{
			Set: fsm.FieldLeaseTimeout | fsm.FieldMaxRetries | fsm.FieldRetention | fsm.FieldRecvRateLimit,
			To:  fsm.Settings{LeaseTimeoutSeconds: 5, MaxRetries: oneOf[uint32](t, "retries", 0, 2)},
		}})
	}
	r.do(0, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "a", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: "b"}}})
	return r
}

func TestPurgesAreLikeTheModelAndHoldAtOnce(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newPurgeTrial(t)
		for round := range 120 {
			if round%40 == 0 {
				for range 10 {
					r.send()
				}
			}
			r.step(strconv.Itoa(round), everyPurgeStep...)
		}
		r.check(t)
		r.end(t)
	})
}

// The guide's order of purges leaves nothing of a tenant, while consumers and earlier jobs go on between them.
func TestDeletingATenantLeavesNothing(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newPurgeTrial(t)
		for range 20 {
			r.send()
		}
		for round := range 30 {
			r.step(strconv.Itoa(round), "receive", "settle", "dead-letter", "move")
		}
		for i, queue := range []string{"b", "a", "b"} {
			id := "delete-" + strconv.Itoa(i)
			r.do(0, fsm.Command{Op: fsm.OpOpenJob, Queue: queue, Name: id, JobOrder: &fsm.JobOrder{Action: fsm.ActionDiscard, Tenant: "x"}})
			for round := range 20 {
				r.step(id+strconv.Itoa(round), "work", "receive", "settle", "dead-letter", "work", "restart")
			}
		}
		for _, queue := range []string{"a", "b", "b"} {
			r.do(0, fsm.Command{Op: fsm.OpWork, Queue: queue, Count: 1_000})
		}
		for _, x := range append(r.messages("a"), r.messages("b")...) {
			if x.Tenant == "x" {
				t.Fatalf("message %v is left", x.ID)
			}
		}
	})
}
