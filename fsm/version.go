package fsm

// Version identifies what a log can contain, and the rules by which the machine applies the log. Nodes
// announce the latest version that they support, and nothing enters the log unless every member can read
// it. Once all members support a newer version, the cluster adopts it: the leader proposes an [AdoptRules]
// command, and later entries are applied by the new rules.
type Version uint8

const (
	// BaseVersion is the version of a cluster that has not adopted any version. Each version up to BaseVersion
	// has the same number as the highest [Op] that it supports. A cluster can use those operations without
	// adopting a version.
	BaseVersion = Version(OpDeleteSpool)

	// MinVersion is the floor: the earliest version at which a node serves. The machine still replays logs and
	// reads snapshots of every earlier version, and a leader adopts MinVersion before it takes a request.
	// Code that does not read stored data therefore never asks about an earlier version.
	MinVersion = Version(34)

	// LastVersion is the latest version that this program supports. The first change after a
	// release raises it by one, and all further changes share that number until the next
	// release.
	LastVersion Version = 35
)

// These constants name the changes to the machine's rules, each with the version that
// introduced it. A cluster keeps the old behavior until it adopts that version:
//
//	if m.rules >= WideSettings {
const (
	WideSettings  Version = 26 // leases and retention of up to a year, 65,535 retries
	LaterDefaults Version = 26 // new queue defaults for clusters that are bootstrapped at this version or later; see [AdoptRules]
	VisibleFirst  Version = 26 // retention counts from when a message is first visible
	MessageTimes  Version = 26 // the result of a receive says when the message was created
	SparingSweeps Version = 26 // if many expiries are overdue, a command applies only those that its result needs
	Marks         Version = 26 // a channel's read position in a source, such as a Kafka partition, is stored in the log
	FailureCauses Version = 26 // a failed message records when and why it failed
	Jobs          Version = 26 // bulk jobs, message searches, and the origin of a moved message
	TraceContexts Version = 26 // a message carries its sender's trace context
	Pauses        Version = 26 // a queue can be paused

	// DeliveryOptions adds attributes, lease lengths, backoff, failure reasons, receive keys, repeatable
	// settlements, dead-letter queues, ordered groups, queue metadata, purges, late acks and attempt numbers.
	// It also lets a job select exactly the messages that an earlier query counted; see [Point].
	DeliveryOptions Version = 27
	ChannelOptions  Version = 27 // forwarded headers, Idempotency-Key options, and leader epochs in Kafka positions
	PayloadRepair   Version = 27 // a snapshot for a peer leaves out payloads, which the peer then fetches

	// PayloadIdentity makes a moved message remember its original id and creation time (its [Birth]).
	PayloadIdentity Version = 28

	// SharedPayloads stores the payload of a publish once, however many queues get a copy.
	SharedPayloads Version = 29

	// Compression adds the commands that [Command.Compressed] returns.
	Compression Version = 29

	// SubscriptionOptions adds [Subscription.DeadLetterQueue], [Subscription.Unordered], [Command.AnyQueue],
	// [Command.Subscribers], [Publication.Subscription] and the listing of a queue's topics. A subscription whose
	// queue is missing can be changed, and gives way to a new one if the topic is full.
	SubscriptionOptions Version = 29

	// ExpiryOptions adds [Settings.DeadLetterExpired]. It also changes what happens when a failed message in a
	// group is recovered (made visible again). If that restarts the message's retention, it also restarts the
	// retention of the group's later messages.
	ExpiryOptions Version = 28

	// LeasedSkips changes a redrive, which is a job that moves messages back to the queues in which they
	// failed. If the job selects all states, it counts the leased messages in [Job.Skipped].
	LeasedSkips Version = 28

	// KeyStores adds [KeyStoresDocument] and [QueryClaim], with which a channel still finds its deduplication
	// keys after it has switched to another store. It also changes how a channel forwards an idempotency key
	// header to the channels that it calls: each of its channel_call steps passes on a different key.
	KeyStores Version = 28

	// StableIDs gives each message a [StableID].
	StableIDs Version = 28

	// FirstOrigins makes a dead-lettered message keep the record of where it first failed (its [Origin]) if it
	// fails again. It also adds [Job.Blocked].
	FirstOrigins Version = 28

	// VisibilityTimeouts adds [Command.NoFailedState] and [Stats.Exhausted]. It also extends [Command.Late],
	// which then applies to renewals and accepts any earlier lease of a message.
	VisibilityTimeouts Version = 28

	// Topics adds topics, their subscriptions, and publishing.
	Topics Version = 28

	// JobRanges adds [JobOrder.Range].
	JobRanges Version = 28

	// Tenants adds [Envelope.Tenant], [Settings.TenantConcurrency], [Job.Tenant] and [QueryTenants].
	Tenants Version = 28

	// Bundles adds [OpSendMany] and [OpAckMany], which combine several sends or acks into one command.
	Bundles Version = 28

	// Schedules adds [ScheduleDocument].
	Schedules Version = 29

	// FairShares makes a queue choose among its tenants by the service that each has had.
	FairShares Version = 29

	// ShelteredLeases lets a lease outlast its message's retention where a tenant's limit, a group's order or
	// [Settings.DeadLetterExpired] depends on it.
	ShelteredLeases Version = 29

	// Suspects keeps messages whose leases expire repeatedly apart from each other.
	Suspects Version = 29

	// TenantOperations adds [Query.Tenant], and makes the jobs of different tenants take turns.
	TenantOperations Version = 29

	// SpareSlots keeps a queue's last free consumer from a tenant that has leases while one without any waits.
	// It replaces the penalty for unanswered grants.
	SpareSlots Version = 30

	// BriefSuspicion limits the postponements before a suspect's last attempt to two lease timeouts in all.
	BriefSuspicion Version = 30

	// DeliverableSuspects postpones only a suspect that the receive could deliver. Before, a queue with a
	// [Settings.TenantConcurrency] and no named tenant also postponed one that was delayed or over that limit.
	DeliverableSuspects Version = 30

	// Refusals adds [Command.KeepRetention], and with it a reason, to an [OpRelease].
	Refusals Version = 30

	// UnackedTimes adds [Stats.UnackedMs].
	UnackedTimes Version = 30

	// Trails makes each queue remember how its messages ended, and adds [QueryTrail]. Every description of a
	// message then has its [StableID], and that of a moved message its [Birth].
	Trails Version = 30

	// FencedClaims adds [Command.StoresVersion].
	FencedClaims Version = 30

	// Coalescence adds [Settings.Coalesce] and [Query.Group].
	Coalescence Version = 30

	// Permits adds [Command.Permit].
	Permits Version = 31

	// WholeSpools makes [OpDeleteSpool] remove the spool from the API keys, and refuses a new schedule for a
	// spool that does not exist. It also adds [QueryResult.Rules].
	WholeSpools Version = 31

	// SparedMessages dead-letters a message at the end of its retention if it was ever released with
	// [Command.KeepRetention], and its queue has a dead-letter queue.
	SparedMessages Version = 31

	// AbandonedLeases exempts a lone consumer that is not a worker from the rules for hanging jobs, because it may
	// fail a message by leaving its lease to expire; see [Consumers]. It adds [Command.WaitedMs], [Command.AddressHash] and [Command.MayAbandon].
	AbandonedLeases Version = 31

	// Probations lets suspects share a response once others have been acked; see [Probation].
	Probations Version = 31

	// BoundedWork limits the overdue expiries that a command waits for in one log entry. It adds [CodeCatchingUp]
	// and [Restart].
	BoundedWork Version = 31

	// KeyScopes adds [Command.Scope].
	KeyScopes Version = 31

	// DeliveryTimes adds [Command.DeliverAtMs]. It also starts a message's retention no earlier than that of the
	// message before it in its group.
	DeliveryTimes Version = 31

	// Priorities adds [Command.Priority].
	Priorities Version = 31

	// EndedDelays adds [Command.RunNow] and jobs that recover delayed messages. It also records the delay of a
	// release with [Command.KeepRetention] as a backoff, so that jobs on delayed messages select it.
	EndedDelays Version = 31

	// WiderSearches makes queues remember the copies of publishes that they lost, and a channel's key the message that it
	// stored. A full trail then also keeps older rows of rare endings.
	WiderSearches Version = 31

	// WatchedDebounces adds [Stats.Starving].
	WatchedDebounces Version = 31

	// UngroupedTimes adds [Stats.UngroupedLongAgo].
	UngroupedTimes Version = 31

	// Overdrafts lets consumers pass their messages on through topics while the spool is at its quotas.
	Overdrafts Version = 32

	// PromptRetries makes a receive with [Command.NoFailedState] postpone no suspect if its leases have unlimited retries.
	PromptRetries Version = 33

	// NoRetention lets [Settings.RetentionSeconds] be 0, and makes that the default in every cluster.
	NoRetention Version = 34

	// ExpiredDeadLetters turns on [Settings.DeadLetterExpired] in a queue that gains a dead-letter queue, unless
	// the patch says otherwise.
	ExpiredDeadLetters Version = 34

	// RestartedRecoveries makes every recovery of a failed message restart its retention, as [Command.RestartRetention] does.
	RestartedRecoveries Version = 34

	// RequiredSubscribers refuses a publish to a native topic without an active subscription, and a new topic whose
	// subscriptions name a queue that is not active.
	RequiredSubscribers Version = 34

	// Calls adds [Command.Call].
	Calls Version = 34

	// WindowlessAttempts also records a send with a [Command.Attempt] in the table of calls, if the deduplication
	// window is shorter than [AttemptWindowSeconds].
	WindowlessAttempts Version = 34

	// ManySchedules raises the limit of schedules to [MaxSchedules]. It adds [Quotas.MaxSchedules], [SpoolInfo.Schedules], the
	// listing of a tenant's schedules, their start and end, and the scope of API keys that manages them.
	ManySchedules Version = 34

	// ReasonJobs adds [Job.ByReason], [Job.Leased] and [Job.Blocker].
	ReasonJobs Version = 34

	// FetchingAhead adds [Command.Slots] and [Command.KeepPlace].
	FetchingAhead Version = 34

	// PromptPurges makes a purge hold from the moment at which it is opened (see job_purge.go), and lets a queue
	// hold [MaxJobs] jobs.
	PromptPurges Version = 34

	// TenantGroups lets a message have both a tenant and a group.
	TenantGroups Version = 34

	// Declarations adds [DeclarationsDocument].
	Declarations Version = 35

	// GuardedAttempts adds [Command.Guard] and [Result.Suspect].
	GuardedAttempts Version = 35

	// OrderedCopies adds [Sent.Copies].
	OrderedCopies Version = 35

	// Results adds [Settings.ResultRetentionSeconds], [Command.HasResult], [OpReport] and [QueryFinished].
	Results Version = 35

	// ReceiptRuns keeps the receipts of settlements as a [ReceiptRun], and up to ten seconds longer.
	ReceiptRuns Version = 35

	// DiskNeeds changes no command. A node that supports it tells its peers how much of its disk its snapshots need.
	DiskNeeds Version = 35

	// FormerPeriods gives a message that waits for its dead-letter queue the same expiry, whether the sweep finds it
	// before or after a [Raise].
	FormerPeriods Version = 35
)

// laterOps maps each command after [BaseVersion] to the version that introduced it.
var laterOps = [...]Version{
	OpAdoptRules: 26,
	OpResume:     26,

	OpUpdateThisQueue: 26,

	OpMoveMark:    26,
	OpMarkAndSend: 26,
	OpOpenJob:     Jobs,
	OpStopJob:     Jobs,
	OpWork:        Jobs,

	OpSendInOrder: DeliveryOptions,
	OpDeadLetter:  DeliveryOptions,
	OpPurge:       DeliveryOptions,

	OpCreateTopic: Topics,
	OpUpdateTopic: Topics,
	OpDeleteTopic: Topics,
	OpSubscribe:   Topics,
	OpUnsubscribe: Topics,

	OpSendMany: Bundles,
	OpAckMany:  Bundles,

	OpReport: Results,
}

// Needs returns the lowest version that understands the command. That is the highest of the versions that
// introduced its operation and the fields that it uses. If the result is above [BaseVersion], a cluster
// must adopt that version before it accepts the command.
func (c *Command) Needs() Version {
	v := c.Op.needs()
	if c.Trace != (TraceContext{}) {
		v = max(v, TraceContexts)
	}
	if fieldsOf(c.Op)&hasPatch != 0 {
		v = max(v, c.Patch.needs())
	}
	options := c.options()
	if options != 0 {
		v = max(v, options.needs())
	}
	if fieldsOf(c.Op)&hasDocument != 0 {
		v = max(v, c.Kind.needs())
	}
	if c.Permit != (Permit{}) {
		v = max(v, Permits)
	}
	if options&optEnvelope != 0 && c.Envelope.Tenant() != "" {
		v = max(v, Tenants)
		if c.Envelope.Group() != "" {
			v = max(v, TenantGroups)
		}
	}
	switch c.Op {
	case OpSendInOrder:
		for i := range c.Sends() {
			v = max(v, c.Ordered.Sends[i].Needs())
		}
	case OpOpenJob:
		if c.JobOrder != nil && c.Action == ActionRecover && c.State == StateDelayed {
			v = max(v, EndedDelays)
		}
	case OpPutDocument, OpSubscribe:
		v = max(v, c.Since)
	case OpAdoptRules:
		v = max(v, c.Rules)
	}
	return v
}

// needs returns the version that introduced the operation.
func (op Op) needs() Version {
	switch {
	case Version(op) <= BaseVersion:
		return Version(op)
	case int(op) < len(laterOps) && laterOps[op] > 0:
		return laterOps[op]
	}
	return LastVersion + 1 // No known version has this command.
}

// needs returns the version that introduced the kind of document, or 0 if it needs no adopted version.
func (k DocumentKind) needs() Version {
	switch k {
	case KeyStoresDocument:
		return KeyStores
	case ScheduleDocument:
		return Schedules
	case DeclarationsDocument:
		return Declarations
	}
	return 0
}

// AdoptRules returns the command that upgrades a cluster to log version v. The caller sets founding while
// the cluster is being bootstrapped. The command then also installs that version's queue defaults.
func AdoptRules(v Version, bootstrapping bool) Command {
	c := Command{Op: OpAdoptRules, Rules: v}
	if bootstrapping && v >= LaterDefaults {
		c.Patch = Patch{Set: FieldLeaseTimeout | FieldMaxRetries, To: Settings{LeaseTimeoutSeconds: 300, MaxRetries: 10}}
	}
	return c
}

// adoptRules switches the machine to the rules of a version. Two leaders may both propose the command, so
// a repeat must change nothing.
func (m *Machine) adoptRules(c *Command) Result {
	if c.Rules <= m.rules {
		return Result{}
	}
	m.sweep(never) // First apply the expiries that were due under the old rules.
	startsIDs := m.rules < StableIDs && c.Rules >= StableIDs
	if startsIDs {
		m.idOffset = m.secret.IDOffset()
	}
	startsTrails := m.rules < Trails && c.Rules >= Trails
	startsLostCopies := m.rules < WiderSearches && c.Rules >= WiderSearches
	startsUngroupedTimes := m.rules < UngroupedTimes && c.Rules >= UngroupedTimes
	startsPromptPurges := m.rules < PromptPurges && c.Rules >= PromptPurges
	if m.rules < NoRetention && c.Rules >= NoRetention {
		m.defaults.RetentionSeconds = 0
	}
	m.rules = c.Rules
	m.defaults = c.Patch.AppliedTo(m.defaults)
	for _, q := range m.queues.Values() {
		sp, _ := m.spools.Get(q.spool)
		q = m.own(q)
		q.rules = m.rules
		q.tenants.adoptRules(m.rules)
		if startsIDs {
			q.ids = IDSpace{m.idOffset, q.nextMessage}
		}
		if startsTrails && q.topic == nil {
			q.trail.since, q.trail.completeFrom = q.nextMessage, q.nextMessage
		}
		if startsLostCopies && q.topic != nil {
			q.topic.completeFrom = q.nextMessage
		}
		if startsUngroupedTimes && q.totals.Ungrouped > 0 {
			q.ungroupedGrantMs = q.lastReceiveMs // The last delivery may have been of such a message.
		}
		if startsPromptPurges {
			q.jobs.stopEndangering(m.nowMs)
		}
		m.done(m.ownSpool(sp), q)
	}
	return Result{}
}

// valid reports whether a command is valid under the log version that the cluster has switched to
// (m.rules). The check uses that version instead of [LastVersion], so that a later release that replays
// old log entries rejects the same commands as the release that first applied them.
func (m *Machine) valid(c *Command) bool {
	return c.valid() && (c.Op == OpAdoptRules || c.Needs() <= max(BaseVersion, m.rules))
}

// Rules returns the version that the cluster has adopted, or 0 for none.
func (m *Machine) Rules() Version { return m.rules }
