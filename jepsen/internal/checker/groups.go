package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// checkGroups verifies the order of deliveries within each message group. A message may be leased only if
// each earlier message of its group has left the queue, or precedes it in the same response. A [stay] is
// one message's time in one queue, and a [grant] is one lease.
func (l *ledger) checkGroups(r *report) {
	groups := map[string][]*stay{}
	for _, s := range l.stays {
		if s.group != "" {
			groups[s.queue+" "+s.group] = append(groups[s.queue+" "+s.group], s)
		}
	}
	for _, group := range inOrder(groups) {
		slices.SortFunc(group, func(a, b *stay) int { return cmp.Compare(messageNumber(a.id), messageNumber(b.id)) })
		var stored []*grant // the last lease of each message before s in the group, sorted by the time at which the lease ended
		for _, s := range group {
			for _, g := range s.grants {
				r.Checked++
				l.checkPredecessors(r, g, stored)
			}
			end := last(s.grants)
			i, _ := slices.BinarySearchFunc(stored, end, func(a, b *grant) int { return cmp.Compare(l.heldUntil(a), l.heldUntil(b)) })
			stored = slices.Insert(stored, i, end)
		}
	}
}

func (l *ledger) checkPredecessors(r *report, g *grant, predecessors []*grant) {
	var ahead []string // the messages of the same group that precede g in the response
	for _, d := range g.recv.Deliveries {
		if d.Lease == g.Lease {
			break
		}
		if d.GroupID() == g.GroupID() {
			ahead = append(ahead, d.ID)
		}
	}
	if len(ahead) >= g.recv.PerGroup {
		r.add("too-many", fmt.Sprintf("a receive with perGroup=%d returned more messages of the group %s", g.recv.PerGroup, g.GroupID()), g.recv)
	}
	for _, p := range slices.Backward(predecessors) {
		if l.heldUntil(p) <= g.recv.End {
			return
		}
		if !slices.Contains(ahead, p.ID) {
			r.add("overtaken", fmt.Sprintf("%s was granted while its predecessor %s in the group %s was stored", g.ID, p.ID, g.GroupID()), p.recv, p.settled, g.recv)
			return
		}
	}
}

// checkPrefixes verifies, for each group in a send-batch, that no item is accepted after an earlier item
// was rejected. It also verifies that the accepted items are stored in the order of the batch.
func (l *ledger) checkPrefixes(r *report) {
	type batchGroup struct {
		batch int64
		group string
	}
	previous := map[batchGroup]*history.Op{}
	for _, o := range l.h.Ops {
		if o.Kind != history.Send || o.Batch == 0 || o.GroupID() == "" {
			continue
		}
		r.Checked++
		prev := previous[batchGroup{o.Batch, o.GroupID()}]
		previous[batchGroup{o.Batch, o.GroupID()}] = o
		intact := prev == nil || prev.Outcome == history.OK
		switch {
		case intact && o.ErrorKind == "predecessor_failed":
			r.add("refused-without-cause", fmt.Sprintf("%q got predecessor_failed, but no earlier item of its group was refused", o.Payload), prev, o)
		case prev == nil || o.Outcome != history.OK:
		case !intact:
			r.add("gap", fmt.Sprintf("%q was accepted although its predecessor %q was not", o.Payload, prev.Payload), prev, o)
		case messageNumber(o.MessageID) < messageNumber(prev.MessageID):
			r.add("reordered", fmt.Sprintf("%q was stored before its predecessor %q", o.Payload, prev.Payload), prev, o)
		}
	}
}

// checkPipeline verifies the ordered pipeline as its consumers see it: at every stage, the
// messages of each group arrive once, in the order of their sequence numbers, and without a
// lease having expired.
func (l *ledger) checkPipeline(r *report) {
	ops := slices.SortedStableFunc(slices.Values(l.h.Ops), func(a, b *history.Op) int { return cmp.Compare(a.End, b.End) })
	healed, _ := l.h.PhaseStart(history.PhaseHeal)
	seen, groups := map[string]int{}, map[string]bool{}
	underFaults, timeouts := 0, 0
	for _, o := range ops {
		for _, d := range o.Deliveries {
			seen[o.Queue+" "+d.GroupID()]++
			groups[d.GroupID()] = true
			if want := fmt.Sprintf("%s.%d", d.GroupID(), seen[o.Queue+" "+d.GroupID()]); strings.TrimRight(d.Payload, history.Forwarded) != want {
				r.add("out-of-order", fmt.Sprintf("%s delivered %q when %q was next", o.Queue, d.Payload, want), o)
			}
			if d.Retries > 0 {
				timeouts++
				r.add("lease-timed-out", fmt.Sprintf("%s was delivered only after a lease had expired", d.ID), o)
			}
			if ack := l.grants[d.Lease].settled; ack != nil && ack.Kind == history.Ack {
				r.Checked++
				if ack.End < healed {
					underFaults++
				}
			}
		}
	}
	if want := l.h.Header.Messages; l.drained && want > 0 && r.Checked != want {
		r.add("wrong-count", fmt.Sprintf("%d of %d messages reached the end of the pipeline", r.Checked, want))
	}
	r.Note = fmt.Sprintf("%d groups; %d arrived before the faults stopped; %d lease timeouts", len(groups), underFaults, timeouts)
}
