package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

const repeatWindowMs = 120_000

// grant records the leases that were granted to a receive with an idempotency key
// ([fsm.Command.ReceiveKey]). A receive that repeats the key gets the same leases again.
type grant struct {
	key    fsm.Fingerprint
	atMs   int64
	leases []fsm.Token // only the fields Message and Moves are set
}

// receipt records that a command that ends a lease, such as an ack, took effect, so that a repeat of the
// command can be recognized. Only commands with [fsm.Command.Repeatable] leave a receipt.
type receipt struct {
	of   fsm.Command // the command that took effect, with only the fields that a repeat must match; see [request]
	atMs int64
	sent fsm.MessageID
	// rounded is set from log version 35 on. The window then begins at the next multiple of ten seconds.
	rounded bool
}

// lastMs returns the last time that counts as the same as the receipt's own.
func (r receipt) lastMs() int64 {
	if r.rounded {
		return r.atMs/10_000*10_000 + 9_999
	}
	return r.atMs
}

func (r receipt) expiresAtMs() int64 {
	if r.rounded {
		return r.lastMs() + 1 + repeatWindowMs
	}
	return r.atMs + repeatWindowMs
}

// liveLeases lists the messages that are still held under the leases that one receive granted, in the
// order of those leases.
func (q *queue) liveLeases(g grant) (live []*message) {
	for _, lease := range g.leases {
		for _, msg := range q.messages {
			if msg.number == lease.Message && msg.moves == lease.Moves {
				live = append(live, msg)
			}
		}
	}
	return live
}

// forgetRepeats drops the receipts, by which the model recognizes a retried request, once they are older
// than repeatWindowMs. It also drops the idempotency keys of receives that are that old and have no live
// lease.
func (m *Model) forgetRepeats() {
	m.receipts = slices.DeleteFunc(m.receipts, func(r receipt) bool { return r.expiresAtMs() <= m.nowMs })
	for _, s := range m.spools {
		for _, q := range s.queues {
			q.grants = slices.DeleteFunc(q.grants, func(g grant) bool {
				return g.atMs+repeatWindowMs <= m.nowMs && len(q.liveLeases(g)) == 0
			})
		}
	}
}

// request returns the fields that a retry must match to count as a repeat of c, a command that ends a
// lease. It leaves out the trace context and the route (the result of a topic's filters), because they can
// differ between attempts. It also leaves out the failure reason, because a leader that is short of memory
// omits it.
func request(c *fsm.Command) fsm.Command {
	r := *c
	r.Trace, r.Route, r.Reason = fsm.TraceContext{}, nil, ""
	return r
}

// repeatable applies a command that acts on a lease, such as an ack, by calling settle. If the command is
// marked Repeatable and ends a lease, the model remembers its success in m.receipts. While that record
// lasts, a repeat of the command returns CodeDuplicate instead of being applied.
func (m *Model) repeatable(c *fsm.Command, settle func(*fsm.Command) fsm.Result) fsm.Result {
	if !c.Repeatable || c.Token.Sort != fsm.Lease || c.Op == fsm.OpRenew {
		return settle(c)
	}
	for _, r := range m.receipts {
		if r.of == request(c) {
			return fsm.Result{Code: fsm.CodeDuplicate, ID: r.sent}
		}
	}
	result := settle(c)
	if result.Code == fsm.CodeOK {
		m.receipts = append(m.receipts, receipt{of: request(c), atMs: m.nowMs, sent: result.ID, rounded: m.rules >= 35})
	}
	return result
}

// RepeatTimes returns the times at which the model forgets what it needs to recognize a repeated command:
//   - the receipts, which record that an ack or another settlement took effect;
//   - the receive keys, which let a retried receive get the same leases;
//   - the deduplication keys of sends that set [fsm.Command.Attempt].
func (m *Model) RepeatTimes() (times []int64) {
	for _, r := range m.receipts {
		times = append(times, r.expiresAtMs())
	}
	for _, s := range m.spools {
		for _, q := range s.keyHolders() {
			for _, c := range q.claims {
				if len(c.attempts) > 0 {
					times = append(times, q.forgetsAtMs(c))
				}
			}
			for _, g := range q.grants {
				times = append(times, g.atMs+repeatWindowMs)
			}
		}
	}
	return times
}
