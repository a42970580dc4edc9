package fsm

import (
	"cmp"
	"slices"
)

// Cause is a reason why messages wait in a queue.
type Cause string

// These are the causes. Each comment names the fields of a [Finding] that the cause sets.
const (
	CausePaused            Cause = "paused"                    // Count of visible messages
	CauseDraining          Cause = "draining"                  // Count of messages
	CauseNoDeadLetterQueue Cause = "dead_letter_queue_missing" // Name of that queue, Count of failed messages
	CauseDeadLetterDrains  Cause = "dead_letter_queue_drains"  // Name of that queue, Count of failed messages
	CauseFailed            Cause = "failed"                    // Count, UntilMs if retention deletes them
	CauseDeadLetters       Cause = "dead_letters"              // Count
	CauseGroupFailed       Cause = "group_failed"              // Count of groups
	CauseGroupLeased       Cause = "group_leased"              // Message, SinceMs, Count of messages behind it
	CauseGroupDelayed      Cause = "group_delayed"             // Message, SinceMs, Count of messages behind it
	CauseGroupOrder        Cause = "group_order"               // Count
	CauseLeased            Cause = "leased"                    // Message, SinceMs, Count of leases
	CauseUnacked           Cause = "unacked"                   // SinceMs
	CauseDebounced         Cause = "debounced"                 // Name and Tenant of the group, SinceMs
	CauseRateLimit         Cause = "rate_limit"                // Count of ready messages, SinceMs, UntilMs
	CauseTenantLimit       Cause = "tenant_limit"              // Name of a tenant, Count of its leases, SinceMs
	CauseNoConsumer        Cause = "no_consumer"               // Count of ready messages, SinceMs
	CauseBusyConsumers     Cause = "busy_consumers"            // Count of ready messages, SinceMs
	CausePriorities        Cause = "priorities"                // Message, SinceMs, Count of messages with a priority
	CauseSuspect           Cause = "suspect"                   // Message, Count of all delayed messages
	CauseRetrying          Cause = "retrying"                  // Message, Count of all delayed messages
	CauseDelayed           Cause = "delayed"                   // Message, Count of all delayed messages
)

// Severity says how much attention a [Finding] needs.
type Severity uint8

// These are the severities, in rising order.
const (
	SeverityNormal  Severity = iota // The queue works, and the wait is short.
	SeverityNotice                  // The wait is long, but may be intended.
	SeverityWarning                 // The wait is probably not intended.
	SeverityError                   // The wait ends only if somebody acts.
)

// Finding says that a [Cause] applies to a queue.
type Finding struct {
	Cause    Cause
	Severity Severity
	Queue    string
	Name     string       `json:",omitempty"`
	Tenant   string       `json:",omitempty"`
	Count    uint64       `json:",omitempty"`
	SinceMs  int64        `json:",omitempty"`
	UntilMs  int64        `json:",omitempty"`
	Message  *MessageInfo `json:",omitempty"` // an example
}

// Trouble holds the findings that have the same cause and severity.
type Trouble struct {
	QueueCount uint64
	Findings   []Finding // the oldest or else the largest, at least one and at most [MaxFindings]
}

// MaxFindings limits the queues that a [Trouble] names.
const MaxFindings = 100

// Diagnosis is the answer to a [QueryDiagnosis].
type Diagnosis struct {
	AtMs     int64
	Troubles []Trouble // the most severe first
	// Lacking is [OnMemory] or [OnDisk] if the cluster rejects sends to an examined queue. It is not replicated, so the node fills it in.
	Lacking string `json:",omitempty"`
	// Holder and Holds describe that queue, as in a [FullNode].
	Holder string `json:",omitempty"`
	Holds  string `json:",omitempty"`
	// MostMemory and MostDisk are the examined queues that a full cluster rejects first. Only the node uses them.
	MostMemory string `json:"-"`
	MostDisk   string `json:"-"`
	// MostKeys is the examined queue with the most deduplication keys, which is the first to run out of memory for them.
	MostKeys string `json:",omitempty"`
	// LacksKeyMemory says that the cluster rejects new keys of that queue. The node fills it in.
	LacksKeyMemory bool `json:",omitempty"`
}

// diagnose serves QueryDiagnosis. Its work grows with the number of queues, and not with their backlogs.
func (m *Machine) diagnose(nowMs int64, query *Query, a *QueryResult) {
	m.readSpool(query, a)
	a.Diagnosis = &Diagnosis{AtMs: nowMs}
	if m.SpoolState(query.Spool) != CodeOK {
		return
	}
	var most Holding
	examine := func(name string) bool {
		q, exists := m.peek(query.Spool, name, nowMs)
		if !exists || !query.Reach.HasQueue(name) {
			return false
		}
		a.Diagnosis.noteLargest(m.holdingOf(q), &most)
		target, _ := m.peek(query.Spool, q.settings.DeadLetterQueue, nowMs)
		for _, f := range q.examine(target, nowMs) {
			if query.Queue != "" {
				q.countBehind(&f)
				a.Diagnosis.add(f)
			} else if f.Severity > SeverityNormal {
				f.Message = nil
				a.Diagnosis.add(f)
			}
		}
		return true
	}
	switch {
	case query.Queue != "":
		if !examine(query.Queue) {
			a.Code = CodeQueueNotFound
		}
	case len(query.Names) > 0:
		for _, name := range slices.Compact(slices.Sorted(slices.Values(query.Names))) {
			examine(name)
		}
	default:
		sp, _ := m.spools.Get(query.Spool)
		sp.queues.Scan(func(name string, _ uint64) bool {
			examine(name)
			return !query.abandoned()
		})
	}
	slices.SortFunc(a.Diagnosis.Troubles, func(x, y Trouble) int {
		first := &x.Findings[0]
		second := &y.Findings[0]
		return cmp.Or(cmp.Compare(second.Severity, first.Severity), cmp.Compare(first.Cause, second.Cause))
	})
}

// noteLargest names the queue h in d wherever it takes more than the earlier ones, whose maxima are in most.
func (d *Diagnosis) noteLargest(h Holding, most *Holding) {
	if h.KeyMemory > most.KeyMemory {
		most.KeyMemory, d.MostKeys = h.KeyMemory, h.Name
	}
	if h.Memory > most.Memory {
		most.Memory, d.MostMemory = h.Memory, h.Name
	}
	if h.Disk > most.Disk {
		most.Disk, d.MostDisk = h.Disk, h.Name
	}
}

func (d *Diagnosis) add(f Finding) {
	i := slices.IndexFunc(d.Troubles, func(t Trouble) bool {
		return t.Findings[0].Cause == f.Cause && t.Findings[0].Severity == f.Severity
	})
	if i < 0 {
		i = len(d.Troubles)
		d.Troubles = append(d.Troubles, Trouble{})
	}
	t := &d.Troubles[i]
	t.QueueCount++
	rank, _ := slices.BinarySearchFunc(t.Findings, f, func(x, y Finding) int {
		return cmp.Or(cmp.Compare(x.SinceMs, y.SinceMs), cmp.Compare(y.Count, x.Count), cmp.Compare(x.Queue, y.Queue))
	})
	if rank < MaxFindings {
		kept := min(len(t.Findings), MaxFindings-1)
		t.Findings = slices.Insert(t.Findings[:kept], rank, f)
	}
}
