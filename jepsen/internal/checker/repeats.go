package checker

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// checkReceiveKeys verifies that each receive key leases messages only once. A repeated request with the
// same key must return exactly those of the original leases that have not ended yet.
func (l *ledger) checkReceiveKeys(r *report) {
	replays := 0
	for _, attempts := range inOrder(l.receives) {
		r.Checked++
		var first *history.Op
		for i, o := range attempts {
			switch {
			case o.Outcome != history.OK && !isSpent(o):
			case first != nil:
				replays++
				l.checkReplay(r, first, o)
			case len(o.Deliveries) > 0:
				first = o
			case isSpent(o) && (!slices.ContainsFunc(attempts[:i], isUnknown) || o.End < attempts[0].Start+seconds(o.LeaseSeconds)-l.tolerance):
				r.add("spent-early", fmt.Sprintf("the key %s was reported spent before any lease of it can have ended", o.Key), attempts[0], o)
			}
		}
	}
	r.Note = fmt.Sprintf("%d replays compared", replays)
}

func (l *ledger) checkReplay(r *report, first, replay *history.Op) {
	rest := replay.Deliveries
	var missing *grant
	for _, d := range first.Deliveries {
		g := l.grants[d.Lease]
		switch {
		case len(rest) > 0 && rest[0].Lease == d.Lease:
			if g.settled != nil && g.settled.End < replay.Start {
				r.add("replayed-ended", fmt.Sprintf("a replay returned the lease of %s after it was settled", d.ID), g.settled, replay)
			}
			if !rest[0].LeaseExpiresAt.Equal(d.LeaseExpiresAt) || rest[0].Retries != d.Retries {
				r.add("replay-changed", fmt.Sprintf("a replay changed the deadline or retry count of %s", d.ID), first, replay)
			}
			rest = rest[1:]
		case replay.End < l.heldUntil(g):
			missing = g
		}
	}
	switch {
	case len(rest) > 0:
		r.add("granted-twice", fmt.Sprintf("a replay of the key %s returned %s, which is not next in its grant", first.Key, rest[0].ID), first, replay)
	case missing != nil:
		r.add("live-lease-omitted", fmt.Sprintf("a replay of the key %s omitted the live lease of %s", first.Key, missing.ID), first, replay)
	case replay.Status == http.StatusNoContent:
		r.add("key-forgotten", fmt.Sprintf("the key %s was granted messages, and later got 204 instead of 409", first.Key), first, replay)
	}
}

// checkReceipts checks the requests that end a lease, such as acks. A client may retry them with
// repeatable=true, which makes the server remember their results. All attempts of one such request must
// report the same outcome, and a lease must be ended in only one way. Whether the reported outcome really
// happened is left to checkTotals.
func (l *ledger) checkReceipts(r *report) {
	for _, g := range inOrder(l.grants) {
		for _, o := range g.attempts {
			r.Checked++
			gone := o.Status == http.StatusGone
			switch {
			case g.settled == nil:
				if gone && o.End < l.heldUntil(g) {
					r.add("denied", fmt.Sprintf("the %s of %s got 410 before the lease could expire", o.Kind, g.ID), g.recv, o)
				}
			case o.Kind != g.settled.Kind:
				if o.Outcome == history.OK {
					r.add("settled-twice", fmt.Sprintf("both %s and %s of one lease of %s reported success", g.settled.Kind, o.Kind, g.ID), g.settled, o)
				}
			case gone || o.ErrorKind == "dedup_claimed":
				r.add("denied", fmt.Sprintf("the %s of %s took effect, but one attempt got %d", o.Kind, g.ID, o.Status), g.settled, o)
			case o != g.settled && o.Status == http.StatusCreated:
				r.add("appended-twice", fmt.Sprintf("a repeated ack-and-send of %s got 201", g.ID), g.settled, o)
			}
		}
	}
}
