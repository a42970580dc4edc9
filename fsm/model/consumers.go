package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file follows "Workers and other consumers" in TENANTS.md.

func (m *Model) watches(q *queue) bool { return m.rules >= 31 && m.schedules(q) }

func (q *queue) leased() []*message {
	return slices.DeleteFunc(slices.Clone(q.messages), func(msg *message) bool { return msg.state != fsm.StatePending })
}

// seenAtReceive returns what is known about the consumers, including what a receive for count messages shows.
func (m *Model) seenAtReceive(q *queue, c *fsm.Command, count int) fsm.Consumers {
	was := q.schedule.Consumers
	if !m.watches(q) {
		return was
	}
	seen := fsm.Consumers{Change: q.changes, Asked: uint32(count), AddressHash: c.AddressHash, Several: true}
	switch {
	case min(c.AddressHash, was.AddressHash) > 0 && c.AddressHash != was.AddressHash:
	case c.WaitedMs > 0 && m.nowMs-q.lastReceiveMs < int64(c.WaitedMs):
	case len(q.leased()) > 0 && (was.Asked == 0 || was.Asked > seen.Asked):
	default:
		seen.Several, seen.LoneFromMs = was.Several, was.LoneFromMs
	}
	return seen
}

// wary reports whether a receive takes unanswered leases for running jobs, as every one does before version 31.
func (m *Model) wary(c *fsm.Command, seen fsm.Consumers) bool {
	fromWorker := !c.NoFailedState && !c.MayAbandon && c.ReceiveKey != fsm.Fingerprint{}
	return fromWorker || seen.LoneFromMs == 0 || m.nowMs < seen.LoneFromMs
}

// seeAnswer learns from a lease that its consumer renews or ends, and reports whether it overlapped a receive.
func (m *Model) seeAnswer(q *queue, msg *message) bool {
	seen := &q.schedule.Consumers
	overlapped := m.watches(q) && msg.state == fsm.StatePending && msg.change <= seen.Change
	if overlapped {
		seen.Several, seen.LoneFromMs = true, 0
	}
	return overlapped
}

func (m *Model) seeSettlement(q *queue, msg *message) {
	if !m.watches(q) || m.seeAnswer(q, msg) {
		return
	}
	seen, leased := &q.schedule.Consumers, q.leased()
	waited := func(next *message) bool { return !q.limited(next.tenant()) && q.turnMs(next) <= q.lastReceiveMs }
	if !slices.ContainsFunc(m.candidates(q), waited) {
		seen.LoneFromMs = 0
		return
	}
	if seen.LoneFromMs != 0 && seen.LoneFromMs <= m.nowMs {
		seen.Several = false
	}
	endless := slices.ContainsFunc(leased, func(other *message) bool { return other.leaseEndMs == 0 })
	if !seen.Several {
		seen.LoneFromMs = m.nowMs
	} else if seen.LoneFromMs == 0 && !endless {
		for _, other := range leased {
			seen.LoneFromMs = max(seen.LoneFromMs, other.leaseEndMs)
		}
	}
}
