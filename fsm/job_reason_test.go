package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

func reasonCommands() []namedCommand {
	c := byReason(job("some", fsm.ActionDiscard, fsm.AnyState, ""), fsm.ReasonFilter{Text: "time", Partial: true})
	c.Spool = fsm.DefaultSpool
	return []namedCommand{{"open a job by reason", c}}
}

func byReason(c fsm.Command, f fsm.ReasonFilter) fsm.Command {
	c.ByReason = f
	return c
}

var reasonFilters = []fsm.ReasonFilter{{}, {Text: "timeout"}, {Text: "lease expired"}, {Text: "failed without a reason"}, {Text: "O", Partial: true}}

func reasonFilter(t *rapid.T) fsm.ReasonFilter {
	if seldom(t, "odd filter", 30) {
		return oneOf(t, "odd", fsm.ReasonFilter{Partial: true}, fsm.ReasonFilter{Text: " "}, fsm.ReasonFilter{Text: "\xff"}, fsm.ReasonFilter{Text: strings.Repeat("r", 1025)})
	}
	if seldom(t, "by reason", 3) {
		return oneOf(t, "filter", reasonFilters...)
	}
	return fsm.ReasonFilter{}
}

func reasonQueries(queue string) []fsm.Query {
	return []fsm.Query{
		{Kind: fsm.QueryReasons, Spool: fsm.DefaultSpool, Queue: queue, Limit: 3},
		{Kind: fsm.QueryReasons, Spool: fsm.DefaultSpool, Queue: queue, Limit: 3, State: fsm.StateFailed, ByReason: reasonFilters[4]},
		{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 3, ByReason: reasonFilters[1]},
	}
}

func (r *rig) failNew(reason string) {
	r.t.Helper()
	r.ok(send("q", reason))
	c := withLease(fsm.OpFail, r.ok(recv("q")))
	c.Reason = reason
	r.ok(c)
}

func (r *rig) reasons(f fsm.ReasonFilter) fsm.Reasons {
	return r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryReasons, Spool: fsm.DefaultSpool, Queue: "q", Limit: 10, ByReason: f}).Reasons
}

func TestAJobByReasonTakesWhatWasCounted(t *testing.T) {
	for filter, want := range map[fsm.ReasonFilter]uint64{
		{Text: "timeout"}: 2, {Text: "TIMEOUT", Partial: true}: 3, {Text: "lease expired"}: 1, {Text: "time"}: 0,
	} {
		r := newOrderRig(t, func(s *fsm.Settings) { s.MaxRetries = 0 })
		r.ok(send("q", "abandoned"))
		r.ok(lasting(recv("q"), 1))
		r.ok(send("q", "abandoned later"))
		r.ok(lasting(recv("q"), 3))
		r.ok(send("q", "fails later"))
		late := withLease(fsm.OpFail, r.ok(recv("q")))
		for _, reason := range []string{"timeout", "read timeout", "timeout"} {
			r.failNew(reason)
		}
		r.nowMs += 2000
		if got := fmt.Sprint(r.reasons(fsm.ReasonFilter{}).Ranked); got != "[{timeout 2} {lease expired 1} {read timeout 1}]" {
			t.Errorf("the ranking is %s", got)
		}
		counted := r.reasons(filter)

		r.nowMs += 2000
		late.Reason = "timeout"
		r.ok(late)
		r.failNew("timeout")
		discard := byReason(job("j", fsm.ActionDiscard, fsm.AnyState, ""), filter)
		discard.AsOf = counted.AsOf
		r.ok(discard)
		r.throughSnapshot()
		r.want(fsm.CodeJobExists, byReason(discard, fsm.ReasonFilter{}))
		r.ok(fsm.Command{Op: fsm.OpWork, Queue: "q", Count: 100})
		if left := r.reasons(fsm.ReasonFilter{}).Messages; counted.Messages != want || left != 7-want {
			t.Errorf("%+v counted %d and left %d of 7, but selects %d", filter, counted.Messages, left, want)
		}
	}
}
