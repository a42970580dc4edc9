package fsm

import "iter"

// The inclusive bounds of a queue's settings and of a message's delay.
const (
	MaxLeaseTimeoutSeconds = 31_536_000
	MaxMaxRetries          = 65_535
	MaxDedupWindowSeconds  = 604_800
	MinRetentionSeconds    = 60
	MaxRetentionSeconds    = 31_536_000
	MaxRecvIntervalMicros  = 3_600_000_000
	MaxRecvBurst           = 1_000_000
	MaxTenantConcurrency   = 1_000_000
	MaxDelaySeconds        = 604_800
)

// MaxReceiveCount is how many messages one command can lease. Their payloads together are
// limited to [MaxPayloadBytes].
const MaxReceiveCount = 1_000

// RateLimit is a token bucket for deliveries: a token every IntervalMicros, at
// most Burst of them. The zero value is no limit.
type RateLimit struct {
	IntervalMicros uint64
	Burst          uint64
}

func (r RateLimit) valid() bool {
	return (r.IntervalMicros == 0) == (r.Burst == 0) && r.IntervalMicros <= MaxRecvIntervalMicros && r.Burst <= MaxRecvBurst
}

// Settings are the settings of a queue.
type Settings struct {
	LeaseTimeoutSeconds uint32 // 0: leases never expire
	MaxRetries          uint32
	DedupWindowSeconds  uint32 // 0: keyed sends are refused
	RetentionSeconds    uint32 // 0: messages never expire
	RecvRateLimit       RateLimit
	Paused              bool `json:",omitempty"` // if set, receives return no message; all other operations work as usual

	RetryBackoff     Backoff `json:",omitzero"`  // the wait after a nack or an expired lease
	DeadLetterQueue  string  `json:",omitempty"` // another queue of the spool that failed messages move to
	UnlimitedRetries bool    `json:",omitempty"` // if set, MaxRetries is ignored

	// DeadLetterExpired makes a message fail at the end of its retention, instead of being deleted. It
	// requires a DeadLetterQueue. It is turned off when that setting is removed, and on when it is added.
	DeadLetterExpired bool `json:",omitempty"`

	// TenantConcurrency limits how many leases each tenant can hold at once. Zero means no limit. All messages
	// without a tenant count as one tenant.
	TenantConcurrency uint32 `json:",omitempty"`

	// Coalesce requires a DeadLetterQueue, so that a failed message leaves its group. It cannot change after the
	// queue's creation.
	Coalesce Coalescing `json:",omitempty"`

	// ResultRetentionSeconds is how long the queue keeps the status and the result of a finished message.
	ResultRetentionSeconds uint32 `json:",omitempty"`
}

// DefaultSettings returns the settings of a new queue, unless [AdoptRules] has given the cluster newer
// defaults. These values must never change, because replaying old log entries must create queues with the
// same settings.
func DefaultSettings() Settings {
	return Settings{LeaseTimeoutSeconds: 30, MaxRetries: 5, RetentionSeconds: 345_600}
}

// Field is a bit set of queue settings. A [Patch] uses it to select the settings that it changes.
type Field uint16

// AllFields selects every setting in [Field.Settings]. It is not valid in a [Patch].
const AllFields = ^Field(0)

// The settings that a patch can carry. The numbers are part of the log format.
const (
	FieldLeaseTimeout Field = 1 << iota
	FieldMaxRetries
	FieldDedupWindow
	FieldRetention
	FieldRecvRateLimit
	FieldPaused
	FieldRetryBackoff
	FieldDeadLetterQueue
	FieldUnlimitedRetries
	FieldDeadLetterExpired
	FieldTenantConcurrency
	FieldCoalesce
	FieldResultRetention

	// baseFields are the settings of [BaseVersion].
	baseFields = FieldLeaseTimeout | FieldMaxRetries | FieldDedupWindow | FieldRetention | FieldRecvRateLimit
)

// settingTable has a row for each queue setting, in the order of their bits. It drives patches,
// the log and snapshot encodings, the HTTP API, queue files and `spoolraft debug log`.
var settingTable = []Setting{
	{Name: "leaseTimeoutSeconds", Field: FieldLeaseTimeout, Max: MaxLeaseTimeoutSeconds, firstMax: 43_200,
		accessor: at(func(s *Settings) *uint32 { return &s.LeaseTimeoutSeconds })},
	{Name: "maxRetries", Field: FieldMaxRetries, Max: MaxMaxRetries, firstMax: 1_000,
		accessor: at(func(s *Settings) *uint32 { return &s.MaxRetries })},
	{Name: "dedupWindowSeconds", Field: FieldDedupWindow, Max: MaxDedupWindowSeconds,
		accessor: at(func(s *Settings) *uint32 { return &s.DedupWindowSeconds })},
	{Name: "retentionSeconds", Field: FieldRetention, Min: MinRetentionSeconds, Max: MaxRetentionSeconds, zeroSince: NoRetention, firstMax: 1_209_600,
		accessor: at(func(s *Settings) *uint32 { return &s.RetentionSeconds })},
	{Name: "recvRateLimit", Field: FieldRecvRateLimit,
		accessor: at(func(s *Settings) *RateLimit { return &s.RecvRateLimit })},
	{Name: "paused", Field: FieldPaused, Since: Pauses,
		accessor: at(func(s *Settings) *bool { return &s.Paused })},
	{Name: "retryBackoff", Field: FieldRetryBackoff, Since: DeliveryOptions,
		accessor: at(func(s *Settings) *Backoff { return &s.RetryBackoff })},
	{Name: "deadLetterQueue", Field: FieldDeadLetterQueue, Since: DeliveryOptions,
		accessor: at(func(s *Settings) *string { return &s.DeadLetterQueue })},
	{Name: "unlimitedRetries", Field: FieldUnlimitedRetries, Since: DeliveryOptions,
		accessor: at(func(s *Settings) *bool { return &s.UnlimitedRetries })},
	{Name: "deadLetterExpired", Field: FieldDeadLetterExpired, Since: ExpiryOptions,
		accessor: at(func(s *Settings) *bool { return &s.DeadLetterExpired })},
	{Name: "tenantConcurrency", Field: FieldTenantConcurrency, Since: Tenants, Max: MaxTenantConcurrency,
		accessor: at(func(s *Settings) *uint32 { return &s.TenantConcurrency })},
	{Name: "coalesce", Field: FieldCoalesce, Since: Coalescence,
		accessor: at(func(s *Settings) *Coalescing { return &s.Coalesce })},
	{Name: "resultRetentionSeconds", Field: FieldResultRetention, Since: Results, Max: MaxRetentionSeconds,
		accessor: at(func(s *Settings) *uint32 { return &s.ResultRetentionSeconds })},
}

// settings adds a queue's settings to the hash. It runs for every command, so it reads the fields directly
// instead of through the slower settingTable. A setting that a later version introduces must not affect
// the hash while it is unset, so that a state without it keeps its hash.
func (h digest) settings(s *Settings) digest {
	if b := s.RetryBackoff; b != (Backoff{}) || s.DeadLetterQueue != "" || s.UnlimitedRetries {
		h = h.word(uint64(b.InitialSeconds)).word(uint64(b.MaxSeconds)).text(s.DeadLetterQueue).flag(s.UnlimitedRetries)
	}
	if s.DeadLetterExpired {
		h = h.word(2)
	}
	if s.TenantConcurrency > 0 {
		h = h.word(3).word(uint64(s.TenantConcurrency))
	}
	if s.Coalesce != 0 {
		h = h.word(4).word(uint64(s.Coalesce))
	}
	if s.ResultRetentionSeconds > 0 {
		h = h.word(5).word(uint64(s.ResultRetentionSeconds))
	}
	if s.Paused {
		h = h.word(1)
	}
	return h.word(uint64(s.LeaseTimeoutSeconds)).word(uint64(s.MaxRetries)).word(uint64(s.DedupWindowSeconds)).
		word(uint64(s.RetentionSeconds)).word(s.RecvRateLimit.IntervalMicros).word(s.RecvRateLimit.Burst)
}

// Setting describes one queue setting. Its value is a uint32, a bool, a [RateLimit], a [Backoff],
// a [Coalescing], or a string that is empty or names a queue.
type Setting struct {
	Name     string // the setting's name in the HTTP API and in queue files
	Field    Field
	Since    Version // the log version that introduced the setting, or 0 for [BaseVersion]; a setting that was added later is off at its zero value
	Min, Max uint32  // the bounds of a uint32; see [Setting.Allows]

	zeroSince Version // if not 0, the log version from which the value may also be 0, below Min
	firstMax  uint32  // if not 0, the maximum of [BaseVersion]; larger values need log version [WideSettings]
	accessor
}

// Allows reports whether v is a valid value of a numeric setting.
func (s *Setting) Allows(v uint32) bool {
	isInRange := s.Min <= v && v <= s.Max
	isOff := v == 0 && s.zeroSince > 0
	return isInRange || isOff
}

// accessor gives access to one field of [Settings].
type accessor interface {
	Value(*Settings) any
	Pointer(*Settings) any
	IsZero(*Settings) bool
	copy(to, from *Settings)
}

type accessorOf[T comparable] func(*Settings) *T

func at[T comparable](f func(*Settings) *T) accessor { return accessorOf[T](f) }

func (f accessorOf[T]) Value(s *Settings) any   { return *f(s) }
func (f accessorOf[T]) Pointer(s *Settings) any { return f(s) }
func (f accessorOf[T]) IsZero(s *Settings) bool { return *f(s) == *new(T) }
func (f accessorOf[T]) copy(to, from *Settings) { *f(to) = *f(from) }

// Settings returns the descriptions of the settings in f, in the order of their bits.
func (f Field) Settings() iter.Seq[Setting] {
	return func(yield func(Setting) bool) {
		for i := range settingTable {
			if f&settingTable[i].Field != 0 && !yield(settingTable[i]) {
				return
			}
		}
	}
}

// knownFields is the bit set of all queue settings that this release knows.
var knownFields = Field(1)<<len(settingTable) - 1

func introducedBy(v Version) (f Field) {
	for _, setting := range settingTable {
		if setting.Since == v {
			f |= setting.Field
		}
	}
	return f
}
