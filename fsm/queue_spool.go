package fsm

import (
	"regexp"

	"github.com/spoolraft/spoolraft/fsm/internal/tree"
)

// MaxSpools is the maximum number of spools, including the default one. A spool is a namespace of queues
// and topics, with its own quotas.
const MaxSpools = 1_000

// QuotaField is a set of spool properties, for [OpUpdateSpool].
type QuotaField uint8

// The properties that an [OpUpdateSpool] can change. The numeric values are part of the log format.
const (
	FieldMaxMessages QuotaField = 1 << iota
	FieldMaxDataBytes
	FieldMaxDedupKeys
	FieldMaxQueues
	FieldMaxRetention
	FieldSuspended
	FieldMaxSchedules

	allQuotaFields = FieldMaxMessages | FieldMaxDataBytes | FieldMaxDedupKeys | FieldMaxQueues | FieldMaxRetention | FieldSuspended | FieldMaxSchedules
)

// SpoolInfo describes a spool and its usage of its quotas.
type SpoolInfo struct {
	Name      string
	Quotas    Quotas `json:"Caps"`
	Suspended bool

	Queues, Messages, DataBytes, DedupKeys uint64

	Schedules uint64 `json:",omitempty"` // set from log version [ManySchedules] on
}

// managesSpool reports whether the command changes a spool itself. Such commands are accepted while the
// spool is suspended, because otherwise a suspended spool could never be resumed.
func (op Op) managesSpool() bool {
	switch op {
	case OpSetQuotas, OpCreateSpool, OpUpdateSpool, OpDeleteSpool:
		return true
	}
	return false
}

func (m *Machine) manageSpool(c *Command) Result {
	sp, ok := m.spools.Get(c.Spool)
	switch {
	case !ok && c.Op != OpCreateSpool:
		return Result{Code: CodeSpoolNotFound}
	case !m.valid(c):
		return Result{Code: CodeInvalidCommand}
	case c.Op == OpCreateSpool:
		return m.createSpool(c)
	}
	sp = m.ownSpool(sp)
	switch c.Op {
	case OpUpdateSpool:
		m.setQuotas(sp, c.changeOf(sp.quotas), c.suspends(sp.suspended))
		return Result{Spool: m.spoolInfo(sp)}
	case OpDeleteSpool:
		return m.deleteSpool(sp)
	default:
		m.setQuotas(sp, c.Quotas, c.Suspended)
		return Result{}
	}
}

func (m *Machine) createSpool(c *Command) Result {
	if _, ok := m.spools.Get(c.Spool); ok {
		return Result{Code: CodeSpoolExists}
	}
	if m.spools.Len() >= MaxSpools {
		return Result{Code: CodeSpoolLimit, Max: MaxSpools}
	}
	sp := newSpool(m.epoch, c.Spool)
	sp.quotas, sp.suspended = c.Quotas, c.Suspended
	m.spools.Set(sp.name, sp)
	return Result{Spool: m.spoolInfo(sp)}
}

// deleteSpool removes a spool that has no queues or topics. To prevent mistakes, the operator must first
// delete each queue and topic individually.
func (m *Machine) deleteSpool(sp *spool) Result {
	if sp.queues.Len() > 0 {
		m.sweepSpool(sp, nil) // Apply overdue expiries first, because they may empty a draining queue, which deletes it.
	}
	if sp.queues.Len() > 0 || sp.topics.Len() > 0 {
		return Result{Code: CodeSpoolNotEmpty}
	}
	for _, s := range m.schedules.of(sp) { // They must not send to a later spool of this name.
		m.deleteSchedule(s)
	}
	if m.rules >= WholeSpools {
		m.removeFromKeys(sp.name)
	}
	m.spools.Delete(sp.name)
	return Result{}
}

func (m *Machine) setQuotas(sp *spool, quotas Quotas, suspended bool) {
	limited := sp.quotas.MaxRetentionSeconds != quotas.MaxRetentionSeconds
	if limited && !m.raisesLimitAtOnce(sp, quotas.MaxRetentionSeconds) {
		m.sweepSpool(sp, nil) // First apply the expiries that were due under the old limit.
	}
	sp.quotas, sp.suspended = quotas, suspended
	if !limited {
		return
	}
	for _, number := range sp.queues.Values() {
		q, _ := m.queues.Get(number)
		q = m.own(q)
		q.setRetention(retentionMs(sp, &q.settings), m.nowMs)
		q.applyResultRetention(sp)
		m.done(sp, q)
	}
}

// After returns the spool with the changes of an [OpUpdateSpool].
func (s SpoolInfo) After(c *Command) SpoolInfo {
	s.Quotas = c.changeOf(s.Quotas)
	s.Suspended = c.suspends(s.Suspended)
	return s
}

// changeOf returns quotas with the command's changes applied.
func (c *Command) changeOf(quotas Quotas) Quotas {
	if c.QuotaFields&FieldMaxMessages != 0 {
		quotas.MaxMessages = c.Quotas.MaxMessages
	}
	if c.QuotaFields&FieldMaxDataBytes != 0 {
		quotas.MaxDataBytes = c.Quotas.MaxDataBytes
	}
	if c.QuotaFields&FieldMaxDedupKeys != 0 {
		quotas.MaxDedupKeys = c.Quotas.MaxDedupKeys
	}
	if c.QuotaFields&FieldMaxQueues != 0 {
		quotas.MaxQueues = c.Quotas.MaxQueues
	}
	if c.QuotaFields&FieldMaxSchedules != 0 {
		quotas.MaxSchedules = c.Quotas.MaxSchedules
	}
	if c.QuotaFields&FieldMaxRetention != 0 {
		quotas.MaxRetentionSeconds = c.Quotas.MaxRetentionSeconds
	}
	return quotas
}

func (c *Command) suspends(already bool) bool {
	if c.QuotaFields&FieldSuspended != 0 {
		return c.Suspended
	}
	return already
}

// spoolInfo applies a spool's overdue expiries and describes the spool. Applying the expiries changes sp,
// so sp must not be shared with a read-only copy of the state (an [Image]). From log version [BoundedWork] on, the
// usage can include expired messages if the command has just changed the limit on retention.
func (m *Machine) spoolInfo(sp *spool) *SpoolInfo {
	if m.finishDone(); m.rules >= BoundedWork {
		m.catchUpSpool(sp, whenNoneIsLeft)
	} else {
		m.sweepSpool(sp, nil)
	}
	return m.describeSpool(sp)
}

func (m *Machine) describeSpool(sp *spool) *SpoolInfo {
	info := &SpoolInfo{
		Name: sp.name, Quotas: sp.quotas, Suspended: sp.suspended,
		Queues: uint64(sp.queues.Len()), Messages: sp.messages, DataBytes: sp.dataBytes, DedupKeys: sp.keys,
	}
	if m.rules >= ManySchedules {
		info.Schedules = m.schedules.countIn(sp)
	}
	return info
}

func (m *Machine) readSpool(q *Query, a *QueryResult) {
	sp, ok := m.spools.Get(q.Spool)
	if !ok {
		a.Code = CodeSpoolNotFound
		return
	}
	a.Spools = []SpoolInfo{*m.describeSpool(sp)}
	if m.rules >= WholeSpools {
		a.Rules = m.rules
	}
}

func (m *Machine) readSpools(q *Query, a *QueryResult) {
	match, err := regexp.Compile(q.Match)
	if err != nil || q.Limit < 1 {
		a.Code = CodeInvalidCommand
		return
	}
	m.spools.Ascend(q.After, func(name string, sp *spool) bool {
		if q.abandoned() {
			return false
		}
		if name == q.After || !match.MatchString(name) {
			return true
		}
		if a.More = len(a.Spools) == q.Limit; a.More {
			return false
		}
		a.Spools = append(a.Spools, *m.describeSpool(sp))
		return true
	})
}

// spool is a namespace of queues and topics, with its quotas and their current usage.
type spool struct {
	epoch     uint64
	name      string
	quotas    Quotas
	suspended bool
	queues    tree.Map[string, uint64] // queue numbers by name
	topics    tree.Map[string, uint64] // topic numbers by name

	scheduleIDPrefix string // see [ScheduleID]

	usage
}

// usage holds the amounts that a spool's quotas limit.
type usage struct {
	messages, dataBytes, keys uint64
	finished, outputBytes     uint64 // the parts of messages and dataBytes that archives hold
}

func newSpool(epoch uint64, name string) *spool {
	return &spool{
		epoch: epoch, name: name, queues: tree.NewMap[string, uint64](), topics: tree.NewMap[string, uint64](),
		scheduleIDPrefix: ScheduleID(name, ""),
	}
}

// SpoolState returns CodeOK, CodeSpoolNotFound or CodeSpoolSuspended.
func (m *Machine) SpoolState(name string) Code {
	switch sp, ok := m.spools.Get(name); {
	case !ok:
		return CodeSpoolNotFound
	case sp.suspended:
		return CodeSpoolSuspended
	default:
		return CodeOK
	}
}

func (m *Machine) ownSpool(sp *spool) *spool {
	if sp.epoch != m.epoch {
		c := *sp
		c.epoch = m.epoch
		c.queues, c.topics = sp.queues.Copy(), sp.topics.Copy()
		sp = &c
		m.spools.Set(sp.name, sp)
	}
	return sp
}

// count updates the spool's usage with the current usage of q.
func (sp *spool) count(q *queue, now usage) {
	was := &q.counted.usage
	sp.messages += now.messages - was.messages
	sp.dataBytes += now.dataBytes - was.dataBytes
	sp.keys += now.keys - was.keys
	sp.finished += now.finished - was.finished
	sp.outputBytes += now.outputBytes - was.outputBytes
	*was = now
}

// Quotas are the quotas of a spool, which is a namespace of queues. Zero means no limit.
type Quotas struct {
	MaxMessages         uint64
	MaxDataBytes        uint64 // payload bytes
	MaxDedupKeys        uint64
	MaxQueues           uint64
	MaxRetentionSeconds uint32
	MaxSchedules        uint64 `json:",omitempty"` // needs log version [ManySchedules]
}

// DefaultSpool is the spool (a namespace of queues and topics) that always exists.
const DefaultSpool = "default"
