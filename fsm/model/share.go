package model

import (
	"cmp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file follows "Selection" in TENANTS.md by scanning. It shows that the machine's indexes, sweeps and
// snapshots do not change the order. Whether that order is fair is for the overload tests to say.

func (m *Model) schedules(q *queue) bool { return m.rules >= 29 && len(q.tenantNames()) > 0 }

func (q *queue) startMs(tenant string) int64 {
	return max(0, q.shares[tenant].ServiceMs+int64(q.load(tenant))*q.shares[tenant].JobMs)
}

func (q *queue) setShare(tenant string, s fsm.Share, startMs int64) {
	s.ServiceMs = startMs - int64(q.load(tenant))*s.JobMs
	q.shares[tenant] = s
}

func (q *queue) inLine(msg *message) bool { return msg.readyAtMs() <= q.shares[msg.tenant()].JoinedMs }

// lineUp lets the unnamed tenant and at most 16 others join the line.
func (m *Model) lineUp(q *queue) {
	named := 0
	for _, msg := range m.candidates(q) {
		name := msg.tenant()
		if q.inLine(msg) || name != "" && named == 16 {
			continue
		}
		if name != "" {
			named++
		}
		s := fsm.Share{JobMs: q.shares[name].JobMs, JoinedMs: m.nowMs, Unanswered: q.shares[name].Unanswered}
		if q.shares[name].JoinedMs == 0 {
			s.JobMs = q.schedule.JobMs
		}
		q.setShare(name, s, max(q.startMs(name), q.schedule.VirtualMs+10+q.schedule.JobMs))
	}
}

// scheduled chooses among the eligible tenants' next messages, and reports whether the wait decided.
func (m *Model) scheduled(q *queue, eligible []*message, wary bool) (next *message, waited bool) {
	slices.SortFunc(eligible, func(a, b *message) int {
		return cmp.Or(cmp.Compare(q.turnMs(a), q.turnMs(b)), cmp.Compare(a.number, b.number))
	})
	type place struct {
		*message
		load, rankMs int64
		hangs        bool
	}
	var line, unnamed []place
	for _, msg := range eligible {
		name := msg.tenant()
		load := int64(q.load(name))
		if q.schedule.Turns%64 == 63 && (m.rateIsScarce(q) || m.nowMs-q.turnMs(msg) >= load*load*1000) {
			return msg, true
		}
		n := min(load, int64(q.shares[name].Unanswered))
		hangs := n >= 4 && m.nowMs > q.shares[name].JoinedMs+20+2*q.shares[name].JobMs
		switch p := (place{msg, load, q.startMs(name) + 10*n*n*n*n, hangs}); {
		case !q.inLine(msg):
		case name == "":
			unnamed = append(unnamed, p)
		default:
			line = append(line, p)
		}
	}
	if m.rules >= 30 {
		if next = q.leastServed(eligible, wary); next != nil {
			return next, false
		}
	}
	order := func(a, b place) int {
		return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.rankMs, b.rankMs), cmp.Compare(a.number, b.number))
	}
	slices.SortFunc(line, order)
	line = slices.CompactFunc(line, func(a, b place) bool { return a.load == b.load })
	if line = append(line, unnamed...); len(line) == 0 {
		return eligible[0], true
	}
	best := line[0]
	for _, busier := range line[1:] {
		if order(busier, best) < 0 {
			best, busier = busier, best
		}
		if busier.rankMs < q.startMs(best.tenant()) && !busier.hangs {
			best = busier
		}
	}
	return best.message, false
}

// leastServed chooses among the tenants in line from version 30 on. It returns nil if none is in line.
func (q *queue) leastServed(eligible []*message, wary bool) *message {
	line := slices.DeleteFunc(slices.Clone(eligible), func(msg *message) bool { return !q.inLine(msg) })
	stalled := func(tenant string) bool { return q.load(tenant) >= 2 && q.shares[tenant].Unanswered >= 2 }
	yields := func(msg *message) bool {
		own := msg.tenant()
		return wary && stalled(own) && slices.ContainsFunc(line, func(other *message) bool {
			fewer := q.load(own) - q.load(other.tenant())
			return fewer > 0 || fewer == 0 && !stalled(other.tenant())
		})
	}
	if len(line) == 0 {
		return nil
	}
	return slices.MinFunc(slices.DeleteFunc(slices.Clone(line), yields), func(a, b *message) int {
		x, y := a.tenant(), b.tenant()
		return cmp.Or(cmp.Compare(q.startMs(x), q.startMs(y)), cmp.Compare(q.load(x), q.load(y)), cmp.Compare(a.number, b.number))
	})
}

// hasSpareSlot reports whether a tenant may fill a receive although tenants without leases wait.
func (q *queue) hasSpareSlot(tenant string) bool {
	mayAsk := q.shares[tenant].Unanswered == 0 || q.schedule.Turns%8 == 7
	return mayAsk && slices.ContainsFunc(q.messages, func(msg *message) bool {
		return msg.number == q.schedule.Opener && msg.state == fsm.StatePending && msg.tenant() != tenant
	})
}

func (m *Model) chargeGrant(q *queue, msg *message, waited, wary bool) {
	if !m.schedules(q) {
		return
	}
	name, all := msg.tenant(), &q.schedule
	s, startMs := q.shares[name], q.startMs(name)
	if m.rules >= 30 && q.load(name) == 0 {
		all.Opener = msg.number
	}
	if !q.blocked(msg) {
		if all.Turns++; waited {
			startMs = min(startMs, all.VirtualMs)
		}
		all.VirtualMs = max(all.VirtualMs, startMs)
	}
	if limit := q.settings.RecvRateLimit; limit.Burst > 0 {
		interval, now := int64(limit.IntervalMicros), m.nowMs*1000
		all.PaceMicros = min(max(all.PaceMicros, now)+2*interval, now+500_000+2*interval*int64(3+limit.Burst))
	}
	if s.JoinedMs = m.nowMs; wary {
		s.Unanswered = 1 + min(s.Unanswered, uint64(q.load(name)), 7)
	} else {
		s.Unanswered = min(s.Unanswered, uint64(q.load(name))+1)
	}
	waiting := map[string]bool{}
	for _, x := range q.heads() {
		if x.state == fsm.StateVisible {
			waiting[x.tenant()] = true
		}
	}
	if len(waiting) <= 1 {
		s.Unanswered = 0
	}
	if m.rateIsScarce(q) {
		s, all.JobMs = fsm.Share{JoinedMs: m.nowMs}, 0
	}
	q.setShare(name, s, 10+max(startMs, all.VirtualMs-4*(10+s.JobMs)))
}

func (m *Model) chargeJob(q *queue, msg *message) {
	if !m.schedules(q) || msg.state != fsm.StatePending {
		return
	}
	m.seeSettlement(q, msg)
	s := q.shares[msg.tenant()]
	var costMs int64
	switch {
	case m.rateIsScarce(q):
	case msg.moves > 1:
		costMs = s.JobMs
	case m.nowMs > msg.firstReceivedAtMs+10:
		costMs = min(m.nowMs-msg.firstReceivedAtMs-10, 3_600_000)
	}
	q.schedule.JobMs = min(costMs, 2*q.schedule.JobMs+10)
	q.shares[msg.tenant()] = fsm.Share{ServiceMs: s.ServiceMs + costMs, JobMs: (3*s.JobMs + costMs) / 4, JoinedMs: s.JoinedMs}
}

func (m *Model) rateIsScarce(q *queue) bool {
	limit := q.settings.RecvRateLimit
	return limit.Burst > 0 && q.schedule.PaceMicros-m.nowMs*1000 > 250_000+3*int64(limit.IntervalMicros)
}

// push appends a message. A named tenant that had no message starts with a new share.
func (q *queue) push(msg *message) {
	if name := msg.tenant(); name != "" && !slices.ContainsFunc(q.messages, func(x *message) bool { return x.tenant() == name }) {
		delete(q.shares, name)
	}
	q.messages = append(q.messages, msg)
}
