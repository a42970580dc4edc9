package model

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

var tenantName = regexp.MustCompile(`^[!-~]{1,128}$`)

// tenant returns the name of the message's tenant, or "" if the message has no tenant.
func (msg *message) tenant() string { return msg.envelope.Tenant() }

// groupOf identifies a tenant's group. It returns "" for no group.
func groupOf(tenant, name string) string {
	if name == "" {
		return ""
	}
	return tenant + "\n" + name
}

// load returns the number of leases that a tenant holds.
func (q *queue) load(tenant string) (n int) {
	for _, msg := range q.messages {
		if msg.state == fsm.StatePending && msg.tenant() == tenant {
			n++
		}
	}
	return n
}

func (q *queue) limited(tenant string) bool {
	return q.settings.TenantConcurrency > 0 && q.load(tenant) >= int(q.settings.TenantConcurrency)
}

// noteGrant records when a tenant was last granted a lease. Unlike the real state machine, the model never
// forgets that time.
func (m *Model) noteGrant(q *queue, msg *message) {
	if m.rules >= 28 {
		q.lastGrantMs[msg.tenant()] = m.nowMs
	}
}

func (q *queue) turnMs(candidate *message) int64 {
	return max(candidate.readyAtMs(), q.lastGrantMs[candidate.tenant()])
}

// candidates lists the first deliverable message of each tenant.
func (m *Model) candidates(q *queue) (first []*message) {
	seen := map[string]bool{}
	for _, msg := range m.deliverable(q) {
		if !seen[msg.tenant()] {
			first, seen[msg.tenant()] = append(first, msg), true
		}
	}
	return first
}

// selected returns the message that the next receive leases, or nil if no tenant is eligible. It reports
// whether the tenant was chosen for its wait. The message would fill the receive if last is set.
func (m *Model) selected(q *queue, wary, last bool) (next *message, waited bool) {
	if m.schedules(q) {
		m.lineUp(q)
	}
	eligible := slices.DeleteFunc(m.candidates(q), func(msg *message) bool { return q.limited(msg.tenant()) })
	if len(eligible) == 0 {
		return nil, false
	}
	if m.schedules(q) {
		next, waited = m.scheduled(q, eligible, wary)
		unserved := slices.DeleteFunc(eligible, func(msg *message) bool { return q.load(msg.tenant()) > 0 })
		if m.rules >= 30 && wary && last && len(unserved) > 0 && q.load(next.tenant()) > 0 && !q.hasSpareSlot(next.tenant()) {
			return m.scheduled(q, unserved, wary)
		}
		return next, waited
	}
	return slices.MinFunc(eligible, func(a, b *message) int {
		return cmp.Or(cmp.Compare(q.load(a.tenant()), q.load(b.tenant())), cmp.Compare(q.turnMs(a), q.turnMs(b)), cmp.Compare(a.number, b.number))
	}), false
}

// tenantNames returns the sorted names of the tenants that have a message in the queue.
func (q *queue) tenantNames() (names []string) {
	for _, msg := range q.messages {
		if msg.tenant() != "" {
			names = append(names, msg.tenant())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (m *Model) addTenantStats(q *queue, s *fsm.Stats) {
	if s.Tenants = uint64(len(q.tenantNames())); s.Tenants == 0 {
		return
	}
	for _, msg := range m.candidates(q) {
		if !q.limited(msg.tenant()) {
			s.QuietSinceMs = earliest(s.QuietSinceMs, q.turnMs(msg))
		}
	}
}

// tenants serves QueryTenants.
func (m *Model) tenants(query fsm.Query) (a fsm.QueryResult) {
	q := m.queueNamed(query.Queue)
	if q == nil {
		return fsm.QueryResult{Code: fsm.CodeQueueNotFound}
	}
	for _, name := range q.tenantNames() {
		if name == query.Name || query.Name == "" && (query.Largest || name > query.After) {
			a.Tenants = append(a.Tenants, m.tenantInfo(q, name))
		}
	}
	if query.Largest {
		slices.SortStableFunc(a.Tenants, func(a, b fsm.TenantInfo) int { return cmp.Compare(b.Waiting, a.Waiting) })
	}
	a.Tenants, a.More = page(a.Tenants, query.Limit)
	return a
}

func (m *Model) tenantInfo(q *queue, name string) fsm.TenantInfo {
	info := fsm.TenantInfo{Name: name, Limited: q.limited(name)}
	for _, msg := range q.messages {
		switch {
		case msg.tenant() != name:
		case msg.state == fsm.StatePending:
			info.Pending++
		case msg.state == fsm.StateFailed:
			info.Failed++
		default:
			info.Waiting++
		}
	}
	for _, msg := range m.candidates(q) {
		if msg.tenant() == name {
			info.WaitingSinceMs = msg.readyAtMs()
		}
	}
	return info
}
