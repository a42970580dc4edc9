package model

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

// limitsSchedules reports whether a command has a spool's quota of schedules.
func limitsSchedules(c *fsm.Command) bool {
	switch c.Op {
	case fsm.OpSetQuotas, fsm.OpCreateSpool:
		return c.Quotas.MaxSchedules > 0
	case fsm.OpUpdateSpool:
		return c.Quotas.MaxSchedules > 0 || c.QuotaFields&fsm.FieldMaxSchedules != 0
	}
	return false
}

func (m *Model) createSpool(c *fsm.Command) fsm.Result {
	switch {
	case !name.MatchString(c.Spool):
		return refuse(fsm.CodeInvalidCommand)
	case m.spool != nil:
		return refuse(fsm.CodeSpoolExists)
	case len(m.spools) >= 1_000:
		return fsm.Result{Code: fsm.CodeSpoolLimit, Max: 1_000}
	}
	m.spool = &spool{name: c.Spool, quotas: c.Quotas, suspended: c.Suspended}
	m.spools = append(m.spools, m.spool)
	info := m.describeSpool(m.spool)
	return fsm.Result{Spool: &info}
}

func (m *Model) updateSpool(c *fsm.Command) fsm.Result {
	if c.QuotaFields == 0 || c.QuotaFields > 127 {
		return refuse(fsm.CodeInvalidCommand)
	}
	for _, cap := range []struct {
		field    fsm.QuotaField
		from, to *uint64
	}{
		{fsm.FieldMaxMessages, &c.Quotas.MaxMessages, &m.quotas.MaxMessages},
		{fsm.FieldMaxDataBytes, &c.Quotas.MaxDataBytes, &m.quotas.MaxDataBytes},
		{fsm.FieldMaxDedupKeys, &c.Quotas.MaxDedupKeys, &m.quotas.MaxDedupKeys},
		{fsm.FieldMaxQueues, &c.Quotas.MaxQueues, &m.quotas.MaxQueues},
		{fsm.FieldMaxSchedules, &c.Quotas.MaxSchedules, &m.quotas.MaxSchedules},
	} {
		if c.QuotaFields&cap.field != 0 {
			*cap.to = *cap.from
		}
	}
	if c.QuotaFields&fsm.FieldMaxRetention != 0 {
		m.quotas.MaxRetentionSeconds = c.Quotas.MaxRetentionSeconds
	}
	if c.QuotaFields&fsm.FieldSuspended != 0 {
		m.suspended = c.Suspended
	}
	here := m.spool
	m.catchUp()
	info := m.describeSpool(here)
	return fsm.Result{Spool: &info}
}

func (m *Model) deleteSpool() fsm.Result {
	switch {
	case m.spool.name == "default":
		return refuse(fsm.CodeInvalidCommand)
	case len(m.queues) > 0, len(m.topics) > 0:
		return refuse(fsm.CodeSpoolNotEmpty)
	}
	for _, d := range m.documentsOf(fsm.ScheduleDocument) {
		if strings.HasPrefix(d.name, fsm.ScheduleID(m.spool.name, "")) {
			m.deleteDocument(&fsm.Command{Kind: d.kind, Name: d.name})
		}
	}
	if m.rules >= 31 {
		m.dismissKeys()
	}
	m.spools = slices.DeleteFunc(m.spools, func(s *spool) bool { return s == m.spool })
	return fsm.Result{}
}

// dismissKeys takes the current spool from the API keys that list it, and revokes those that list no other.
func (m *Model) dismissKeys() {
	for _, d := range m.documentsOf(fsm.APIKeyDocument) {
		var key struct {
			Name         string   `json:"name"`
			Scopes       []string `json:"scopes"`
			Spools       []string `json:"spools,omitempty"`
			CreatedAtMs  int64    `json:"createdAtMs"`
			LastUsedAtMs int64    `json:"lastUsedAtMs,omitempty"`
			InFile       bool     `json:"inFile,omitempty"`
		}
		if json.Unmarshal([]byte(d.text), &key) != nil || !slices.Contains(key.Spools, m.spool.name) {
			continue
		}
		if others := slices.DeleteFunc(slices.Clone(key.Spools), func(s string) bool { return s == m.spool.name }); len(others) > 0 {
			key.Spools = others
		} else {
			key.Scopes = []string{}
		}
		if text, _ := json.Marshal(key); string(text)+"\n" != d.text {
			m.put(&fsm.Command{Kind: d.kind, Name: d.name, Payload: string(text) + "\n"})
		}
	}
}

// querySpools serves QuerySpools.
func (m *Model) querySpools(query fsm.Query) fsm.QueryResult {
	var a fsm.QueryResult
	for _, s := range m.spools {
		if s.name > query.After && regexp.MustCompile(query.Match).MatchString(s.name) {
			a.Spools = append(a.Spools, m.describeSpool(s))
		}
	}
	slices.SortFunc(a.Spools, func(a, b fsm.SpoolInfo) int { return cmp.Compare(a.Name, b.Name) })
	a.Spools, a.More = page(a.Spools, query.Limit)
	return a
}

func (m *Model) describeSpool(s *spool) fsm.SpoolInfo {
	info := fsm.SpoolInfo{Name: s.name, Quotas: s.quotas, Suspended: s.suspended, Queues: uint64(len(s.queues))}
	if m.rules >= 34 {
		info.Schedules = m.schedulesIn(s)
	}
	for _, q := range s.keyHolders() {
		info.DedupKeys += uint64(len(q.claims))
		finished, outputBytes := q.resultUsage()
		info.Messages += finished
		info.DataBytes += outputBytes
		for _, msg := range q.messages {
			info.Messages++
			info.DataBytes += uint64(msg.size())
		}
	}
	return info
}
