package fsm

import (
	"encoding/json"
	"strings"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// storedSchedule is a schedule's document with its position. It is an immutable value.
type storedSchedule struct {
	document
	next   uint64 // the second after the last stored tick, or 0
	tenant string // from the document; only listings use it
}

// scheduledMessage holds the members of a schedule's document that the machine reads. They never decide the
// result of a command.
type scheduledMessage struct {
	Tenant     string            `json:"tenant"`
	Payload    string            `json:"payloadBase64"`
	Attributes map[string]string `json:"attributes"`
}

func scheduledMessageOf(text string) (m scheduledMessage) {
	_ = json.Unmarshal([]byte(text), &m) // Any other text has no message.
	return m
}

func (m scheduledMessage) size() int {
	size := len(m.Payload)
	for name, value := range m.Attributes {
		size += len(name) + len(value)
	}
	return size
}

func newStoredSchedule(d document, next uint64) storedSchedule {
	return storedSchedule{document: d, next: next, tenant: scheduledMessageOf(d.text).Tenant}
}

// mark returns the schedule's position as that of a channel whose source is the clock.
func (s storedSchedule) mark() mark { return mark{generation: s.version, next: s.next} }

// digest equals that of [storedSchedule.channel].
func (s storedSchedule) digest() uint64 {
	return channelDigest(s.document, ClaimTotals{}, s.mark().digest())
}

// channel returns the form in which snapshots hold the schedule.
func (s storedSchedule) channel() *channel {
	ch := &channel{document: s.document, claims: newChannelClaims(), marks: newMarks()}
	ch.marks.set(s.mark())
	return ch
}

func (s storedSchedule) info() DocumentInfo {
	info := s.document.info()
	info.LastTick = max(0, int64(s.next)-1)
	return info
}

// tenantSchedule is an entry of the index of schedules by tenant.
type tenantSchedule struct{ tenant, id string }

func lessTenantSchedule(a, b tenantSchedule) bool {
	if a.tenant != b.tenant {
		return a.tenant < b.tenant
	}
	return a.id < b.id
}

// schedules holds all schedules. No operation on one of them visits the others.
type schedules struct {
	byID     tree.Map[string, storedSchedule]
	byTenant tree.Set[tenantSchedule]
	counts   tree.Map[string, uint64] // by the beginning that the ids of a spool share
	content  uint64                   // the sum of the digests
}

func newSchedules() schedules {
	return schedules{
		byID: tree.NewMap[string, storedSchedule](), byTenant: tree.NewSet(lessTenantSchedule), counts: tree.NewMap[string, uint64](),
	}
}

func (all *schedules) copy() schedules {
	return schedules{byID: all.byID.Copy(), byTenant: all.byTenant.Copy(), counts: all.counts.Copy(), content: all.content}
}

// countIn returns the number of a spool's schedules.
func (all *schedules) countIn(sp *spool) uint64 {
	count, _ := all.counts.Get(sp.scheduleIDPrefix)
	return count
}

func (all *schedules) set(s storedSchedule) {
	was, replaced := all.byID.Set(s.name, s)
	all.content += s.digest()
	if replaced {
		all.content -= was.digest()
	} else {
		count, _ := all.counts.Get(spoolPartOf(s.name))
		all.counts.Set(spoolPartOf(s.name), count+1)
	}
	if was.tenant == s.tenant {
		return
	}
	all.byTenant.Delete(tenantSchedule{was.tenant, s.name})
	if s.tenant != "" {
		all.byTenant.Set(tenantSchedule{s.tenant, s.name})
	}
}

func (all *schedules) remove(s storedSchedule) {
	all.byID.Delete(s.name)
	all.byTenant.Delete(tenantSchedule{s.tenant, s.name})
	all.content -= s.digest()
	if count, _ := all.counts.Get(spoolPartOf(s.name)); count > 1 {
		all.counts.Set(spoolPartOf(s.name), count-1)
	} else {
		all.counts.Delete(spoolPartOf(s.name))
	}
}

// ascend yields the schedules from an id on. If tenant is not empty, it yields only those of that tenant.
func (all *schedules) ascend(from, tenant string, yield func(storedSchedule) bool) {
	if tenant == "" {
		all.byID.Ascend(from, func(_ string, s storedSchedule) bool { return yield(s) })
		return
	}
	all.byTenant.Ascend(tenantSchedule{tenant, from}, func(x tenantSchedule) bool {
		s, _ := all.byID.Get(x.id)
		return x.tenant == tenant && yield(s)
	})
}

// of returns the schedules of a spool.
func (all *schedules) of(sp *spool) (found []storedSchedule) {
	all.ascend(sp.scheduleIDPrefix, "", func(s storedSchedule) bool {
		inSpool := strings.HasPrefix(s.name, sp.scheduleIDPrefix)
		if inSpool {
			found = append(found, s)
		}
		return inSpool
	})
	return found
}
