package model

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

func (m *Model) send(c *fsm.Command) fsm.Result {
	r := m.sendOrRepeat(c)
	r.Keeps = slices.ContainsFunc(m.queues, func(q *queue) bool { return q.number == r.ID.Queue && q.keepsResults() })
	return r
}

func (m *Model) sendOrRepeat(c *fsm.Command) fsm.Result {
	if c.Call != nil {
		return m.sendInCall(c)
	}
	if c.Keyed && c.Attempt > 0 {
		return m.attempt(c)
	}
	q, refusal := m.target(c)
	if q == nil {
		return refusal
	}
	if full := m.full(c, nil); full.Code != fsm.CodeOK {
		return full
	}
	return m.add(q, c)
}

// sendInOrder applies sends until one is refused.
func (m *Model) sendInOrder(c *fsm.Command) fsm.Result {
	var sent []fsm.Sent
	var targets []uint64
	keeps := false
	for i := range c.Ordered.Sends {
		r := m.send(&c.Ordered.Sends[i])
		keeps = keeps || r.Keeps
		if r.Code != fsm.CodeOK && r.Code != fsm.CodeDuplicate {
			r.Sent, r.Targets = sent, targets
			r.Keeps = keeps
			return r
		}
		sent = append(sent, fsm.Sent{ID: r.ID, Duplicate: r.Code == fsm.CodeDuplicate})
		if m.rules >= 35 {
			sent[i].Copies = len(r.Targets)
		}
		spare := make(map[uint64]int)
		for _, number := range targets {
			spare[number]++
		}
		for _, number := range r.Targets {
			if spare[number]--; spare[number] < 0 {
				targets = append(targets, number)
			}
		}
	}
	return fsm.Result{Sent: sent, Targets: targets, Keeps: keeps}
}
