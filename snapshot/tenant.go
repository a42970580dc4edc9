package snapshot

import "github.com/spoolraft/spoolraft/fsm"

// This file encodes the tenant fields, which snapshot format 5 added to queue and message records.

func appendQueueTenants(dst []byte, q *fsm.QueueRecord) []byte {
	dst = appendUvarints(dst, uint64(q.UnnamedGrantMs))
	for i := range q.Jobs {
		dst = appendString(dst, q.Jobs[i].Tenant)
	}
	return dst
}

func (d *decoder) queueTenants(q *fsm.QueueRecord) {
	q.UnnamedGrantMs = d.Int63()
	for i := range q.Jobs {
		q.Jobs[i].Tenant = d.String(fsm.MaxGroupBytes)
	}
}

func appendMessageTenant(dst []byte, m *fsm.MessageRecord) []byte {
	if dst = appendString(dst, m.Tenant); m.Tenant == "" {
		return dst
	}
	return appendUvarints(dst, uint64(m.TurnMs))
}

func (d *decoder) messageTenant(m *fsm.MessageRecord) {
	if m.Tenant = d.String(fsm.MaxGroupBytes); m.Tenant != "" {
		m.TurnMs = d.Int63()
	}
}
