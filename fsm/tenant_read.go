package fsm

import (
	"cmp"
	"slices"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// TenantInfo describes one tenant of a queue. Messages without a tenant have no TenantInfo.
type TenantInfo struct {
	Name           string
	Waiting        uint64 // visible and delayed messages
	Pending        uint64
	Failed         uint64
	Limited        bool  // whether the tenant has reached [Settings.TenantConcurrency]
	WaitingSinceMs int64 // when the tenant's next message became ready, or 0 if none is ready
}

// readTenants serves QueryTenants.
func (m *Machine) readTenants(nowMs int64, query *Query, a *QueryResult) {
	q, ok := m.peek(query.Spool, query.Queue, nowMs)
	switch {
	case !ok:
		a.Code = CodeQueueNotFound
	case query.Limit < 1:
		a.Code = CodeInvalidCommand
	case query.Name != "":
		if id, ok := q.tenants.ids.Get(query.Name); ok {
			a.Tenants = []TenantInfo{q.describeTenant(q.tenants.get(id), nowMs)}
		}
	case query.Largest:
		a.Tenants, a.More = q.largestTenants(query, nowMs), q.tenants.len() > query.Limit
	default:
		q.tenants.ids.Ascend(query.After, func(name string, id tenantID) bool {
			if a.More = len(a.Tenants) == query.Limit; !a.More && name != query.After {
				a.Tenants = append(a.Tenants, q.describeTenant(q.tenants.get(id), nowMs))
			}
			return !a.More
		})
	}
}

// largestTenants returns the tenants with the most waiting messages. It looks at every tenant, but holds
// at most twice query.Limit tenants in memory. Whenever the list reaches that size, it is sorted and cut
// to query.Limit. From then on, the scan skips each tenant that ranks below the last one kept. Nearly all
// tenants are skipped this way.
func (q *queue) largestTenants(query *Query, nowMs int64) (largest []TenantInfo) {
	trim := func() {
		slices.SortFunc(largest, func(a, b TenantInfo) int {
			return cmp.Or(cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(a.Name, b.Name))
		})
		largest = largest[:min(len(largest), query.Limit)]
	}
	var r tenantRow
	var last *TenantInfo
	records := q.tenants.records.Seek(table.Key{})
	for name, ok := records.Next(&r); ok; name, ok = records.Next(&r) {
		t := tenantFrom(&r, name)
		if last != nil && (t.waiting < last.Waiting || t.waiting == last.Waiting && t.name > last.Name) {
			continue
		}
		if largest = append(largest, q.describeTenant(t, nowMs)); len(largest)/2 == query.Limit {
			trim()
			if last = &largest[query.Limit-1]; query.abandoned() {
				break
			}
		}
	}
	trim()
	return largest
}

func (q *queue) describeTenant(t tenant, nowMs int64) TenantInfo {
	info := TenantInfo{Name: t.name, Waiting: t.waiting, Pending: t.pending, Failed: t.failed, Limited: q.limited(t.pending)}
	if t.candidate.atMs <= nowMs {
		info.WaitingSinceMs = t.candidate.atMs
	}
	return info
}
