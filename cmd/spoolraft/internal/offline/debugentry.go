package offline

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// logLine is the printed form of a log entry.
type logLine struct {
	Index      uint64        `json:"index"`
	Term       uint64        `json:"term,omitempty"`
	Kind       string        `json:"kind"`
	AppendedAt *time.Time    `json:"appendedAt,omitempty"` // when the leader appended the entry, by the leader's clock
	LogTime    *time.Time    `json:"logTime,omitempty"`    // the timestamp stored with the entry's commands
	Commands   []commandLine `json:"commands,omitempty"`
	Members    []string      `json:"members,omitempty"`
	Hash       string        `json:"hash,omitempty"`
	Damage     string        `json:"damage,omitempty"`
}

// commandLine is the printed form of a command.
type commandLine struct {
	Op            string         `json:"op"`
	Spool         string         `json:"spool,omitempty"`
	Queue         string         `json:"queue,omitempty"`
	Topic         string         `json:"topic,omitempty"`
	Name          string         `json:"name,omitempty"` // the name of a channel or a connector
	Tenant        string         `json:"tenant,omitempty"`
	Group         string         `json:"group,omitempty"`
	Token         *tokenLine     `json:"token,omitempty"`
	DelaySeconds  uint32         `json:"delaySeconds,omitempty"`
	DeliverAtMs   int64          `json:"deliverAtMs,omitempty"`
	Priority      uint8          `json:"priority,omitempty"`
	Max           uint32         `json:"max,omitempty"` // the maximum number of messages to receive
	Fingerprint   string         `json:"fingerprint,omitempty"`
	PayloadBytes  *int           `json:"payloadBytes,omitempty"`
	PayloadDigest string         `json:"payloadDigest,omitempty"`
	Payload       []byte         `json:"payloadBase64,omitempty"`
	Mode          string         `json:"mode,omitempty"` // how a queue is deleted: force or drain
	UID           string         `json:"uid,omitempty"`
	Settings      map[string]any `json:"settings,omitempty"` // only the settings that the command sets
	Quotas        map[string]any `json:"caps,omitempty"`
	ClusterID     string         `json:"clusterId,omitempty"`
	Version       fsm.Version    `json:"version,omitempty"` // the log version that the cluster upgrades to
	Result        *resultLine    `json:"result,omitempty"`
}

// tokenLine is the printed form of a command's [fsm.Token]. The token is a lease, or a handle, which
// identifies a message without leasing it.
type tokenLine struct {
	Sort  string `json:"sort"`
	ID    string `json:"id"`
	Moves uint32 `json:"moves"`
}

// resultLine is the printed form of a command's result.
type resultLine struct {
	Outcome        string     `json:"outcome"`
	Kind           string     `json:"kind,omitempty"` // the error kind, if the command was rejected
	ID             string     `json:"id,omitempty"`
	IDs            []string   `json:"ids,omitempty"`    // the ids of the received messages
	Copies         int        `json:"copies,omitempty"` // the number of queues that a publish reached
	Retries        *uint32    `json:"retries,omitempty"`
	LeaseExpiresAt *time.Time `json:"leaseExpiresAt,omitempty"`
}

// The outcomes of a command.
const (
	outcomeAppended  = "appended"
	outcomeDuplicate = "duplicate"
	outcomeGranted   = "granted"
	outcomeEmpty     = "empty"
	outcomeDone      = "done"
	outcomeRefused   = "refused"
)

// opNames holds the printed name of each op. If the API has a matching operation, the name is the one that
// metrics use for that operation.
var opNames = map[fsm.Op]string{
	fsm.OpInit: "init", fsm.OpSetQuotas: "set_caps",
	fsm.OpCreateQueue: "queue_create", fsm.OpUpdateQueue: "queue_update", fsm.OpDeleteQueue: "queue_delete",
	fsm.OpSend: "send", fsm.OpReceive: "receive", fsm.OpReceiveMany: "receive_batch", fsm.OpAck: "ack", fsm.OpNack: "nack", fsm.OpRelease: "release",
	fsm.OpFail: "fail", fsm.OpDiscard: "discard", fsm.OpRenew: "renew", fsm.OpRecover: "recover", fsm.OpAckAndSend: "ack_and_send",
	fsm.OpPutDocument: "document_put", fsm.OpDeleteDocument: "document_delete", fsm.OpClaim: "claim", fsm.OpSettleClaim: "claim_settle",
	fsm.OpReleaseClaim: "claim_release", fsm.OpClaimAndSend: "claim_and_send",
	fsm.OpCreateSpool: "spool_create", fsm.OpUpdateSpool: "spool_update", fsm.OpDeleteSpool: "spool_delete",
	fsm.OpAdoptRules: "adopt_version", fsm.OpResume: "resume", fsm.OpUpdateThisQueue: "queue_update",
	fsm.OpMoveMark: "mark_move", fsm.OpMarkAndSend: "mark_and_send",
	fsm.OpOpenJob: "job_open", fsm.OpStopJob: "job_stop", fsm.OpWork: "job_work",
	fsm.OpSendInOrder: "send_in_order", fsm.OpDeadLetter: "dead_letter", fsm.OpPurge: "queue_purge", fsm.OpReport: "progress",
	fsm.OpCreateTopic: "topic_create", fsm.OpUpdateTopic: "topic_update", fsm.OpDeleteTopic: "topic_delete",
	fsm.OpSubscribe: "subscribe", fsm.OpUnsubscribe: "unsubscribe",
}

// refusalKinds maps the state machine's error codes to the names that are printed. If the API has an error
// kind for a code, the name is that kind.
var refusalKinds = map[fsm.Code]string{
	fsm.CodeQueueNotFound: "queue_not_found", fsm.CodeSpoolNotFound: "spool_not_found", fsm.CodeSpoolSuspended: "spool_suspended",
	fsm.CodeQueueExists: "queue_exists", fsm.CodeQueueDeleting: "queue_deleting", fsm.CodeQueueReplaced: "queue_replaced",
	fsm.CodeNotDelayed: "not_delayed", fsm.CodeCallForgotten: "call_forgotten",
	fsm.CodeNotFailed: "not_failed", fsm.CodeDedupDisabled: "dedup_disabled", fsm.CodeDedupInFlight: "dedup_in_flight",
	fsm.CodeDedupClaimed: "dedup_claimed", fsm.CodeStaleToken: "stale_token", fsm.CodeInvalidToken: "invalid_token",
	fsm.CodeRateLimited: "rate_limited", fsm.CodeSpoolFull: "spool_full", fsm.CodeRetentionLimit: "retention_limit",
	fsm.CodeQueueLimit: "queue_limit", fsm.CodeInvalidCommand: "invalid_command", fsm.CodeNotInitialised: "not_initialised",
	fsm.CodeDocumentNotFound: "document_not_found", fsm.CodeVersionConflict: "version_conflict", fsm.CodeDocumentLimit: "document_limit",
	fsm.CodeClaimInFlight: "in_flight", fsm.CodeClaimLost: "claim_lost", fsm.CodeChannelFull: "channel_full",
	fsm.CodeSpoolExists: "spool_exists", fsm.CodeSpoolNotEmpty: "spool_not_empty", fsm.CodeSpoolLimit: "spool_limit",
	fsm.CodeJobNotFound: "job_not_found", fsm.CodeJobExists: "job_exists", fsm.CodeJobLimit: "job_limit", fsm.CodeTargetNotFound: "queue_not_found",
	fsm.CodeReceiveKeySpent: "receive_key_spent", fsm.CodePredecessorFailed: "predecessor_failed", fsm.CodeNoDeadLetterQueue: "no_dead_letter_queue",
	fsm.CodeTopicNotFound: "topic_not_found", fsm.CodeTopicExists: "topic_exists", fsm.CodeTopicReplaced: "topic_replaced", fsm.CodeTopicLimit: "topic_limit",
	fsm.CodeSubscriptionNotFound: "subscription_not_found", fsm.CodeSubscriptionLimit: "subscription_limit",
	fsm.CodeNoSubscription: "no_subscription", fsm.CodeCopiesTooLarge: "payload_too_large", fsm.CodeStaleRoute: "stale_route",
	fsm.CodeCoalescingFixed: "coalescing_fixed", fsm.CodeCoalescingNeedsTarget: "coalescing_needs_target",
	fsm.CodeStalePermit: "stale_permit", fsm.CodeCatchingUp: "catching_up", fsm.CodeJobRunning: "job_running",
}

func describeEntry(e storage.LogEntry, payloads bool) logLine {
	l := logLine{Index: e.Index, Term: e.Term, Kind: e.Kind, AppendedAt: instantOf(e.AppendedAt), Members: e.Members, Damage: e.Damage}
	if e.Kind == storage.EntryBatch {
		l.LogTime = instantOf(time.UnixMilli(e.Batch.NowMs))
	}
	if e.Replayed {
		l.Hash = hashText(e.Hash)
	}
	for n := range e.Batch.Commands {
		var result *fsm.Result
		if e.Results != nil {
			result = &e.Results[n]
		}
		l.Commands = appendCommand(l.Commands, &e.Batch.Commands[n], result, payloads)
	}
	return l
}

// appendCommand appends a line for c to lines, followed by a line for each send that c contains. The
// parameter result is nil if the entry was not replayed.
func appendCommand(lines []commandLine, c *fsm.Command, result *fsm.Result, payloads bool) []commandLine {
	line := describeCommand(c, payloads)
	if result != nil {
		line.Result = describeResult(c, result)
	}
	lines = append(lines, line)
	for i := range c.Sends() {
		var item *fsm.Result
		if result != nil {
			item = new(result.Item(i))
		}
		lines = appendCommand(lines, &c.Sends()[i], item, payloads)
	}
	return lines
}

// instantOf returns t in UTC with millisecond precision, or nil if t is zero.
func instantOf(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC().Truncate(time.Millisecond)
	return &t
}

// describeCommand returns the printed form of a command. It never includes the cluster's
// secret.
func describeCommand(c *fsm.Command, payloads bool) commandLine {
	c = c.Expanded()
	l := commandLine{
		Op: opNames[c.Op], Spool: c.Spool, Queue: c.Queue, DelaySeconds: c.DelaySeconds, Max: c.Count, UID: c.UID, ClusterID: c.ClusterID, Version: c.Rules,
		Settings: settingsOf(c.Patch), Topic: c.Topic, Name: c.Name, Tenant: c.Envelope.Tenant(), Group: c.Envelope.Group(), DeliverAtMs: c.DeliverAtMs, Priority: c.Priority,
	}
	if l.Op == "" {
		l.Op = fmt.Sprintf("command %d", c.Op)
	}
	if c.RunNow {
		l.Op = "run_now"
	}
	if c.Keyed || c.Owner != (fsm.Owner{}) {
		l.Fingerprint = hex.EncodeToString(c.Key[:])
	}
	if c.Token.Sort != 0 {
		l.Token = &tokenLine{Sort: "lease", ID: messageID(c.Token.Queue, c.Token.Message), Moves: c.Token.Moves}
		if c.Token.Sort == fsm.Handle {
			l.Token.Sort = "handle"
		}
	}
	switch c.Op {
	case fsm.OpSend, fsm.OpAckAndSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend, fsm.OpPutDocument, fsm.OpReport, fsm.OpAck:
		if c.Op == fsm.OpAck && !c.HasResult {
			break
		}
		sum, size := sha256.Sum256([]byte(c.Payload)), len(c.Payload)
		l.PayloadBytes, l.PayloadDigest = &size, hex.EncodeToString(sum[:8])
		if payloads {
			l.Payload = []byte(c.Payload)
		}
	case fsm.OpCreateTopic, fsm.OpUpdateTopic:
		if p := c.TopicPatch; p != nil && p.DedupWindowSeconds != nil {
			l.Settings["dedupWindowSeconds"] = *p.DedupWindowSeconds
		}
		if p := c.TopicPatch; p != nil && p.RequireMatch != nil {
			l.Settings["requireMatch"] = *p.RequireMatch
		}
	case fsm.OpDeleteQueue:
		l.Mode = "force"
		if c.Drain {
			l.Mode = "drain"
		}
	case fsm.OpSetQuotas, fsm.OpCreateSpool:
		l.Quotas = quotasOf(c, ^fsm.QuotaField(0))
	case fsm.OpUpdateSpool:
		l.Quotas = quotasOf(c, c.QuotaFields)
	}
	return l
}

// quotasOf returns the quotas of c whose bits are set in the given mask, keyed by their names in the API.
func quotasOf(c *fsm.Command, set fsm.QuotaField) map[string]any {
	quotas := map[string]any{}
	add := func(field fsm.QuotaField, name string, value any) {
		if set&field != 0 {
			quotas[name] = value
		}
	}
	add(fsm.FieldMaxMessages, "maxMessages", c.Quotas.MaxMessages)
	add(fsm.FieldMaxDataBytes, "maxDataBytes", c.Quotas.MaxDataBytes)
	add(fsm.FieldMaxDedupKeys, "maxDedupKeys", c.Quotas.MaxDedupKeys)
	add(fsm.FieldMaxQueues, "maxQueues", c.Quotas.MaxQueues)
	add(fsm.FieldMaxRetention, "maxRetentionSeconds", c.Quotas.MaxRetentionSeconds)
	if c.Quotas.MaxSchedules > 0 || c.QuotaFields&fsm.FieldMaxSchedules != 0 {
		quotas["maxSchedules"] = c.Quotas.MaxSchedules
	}
	add(fsm.FieldSuspended, "suspended", c.Suspended)
	return quotas
}

// settingsOf returns the settings that a patch carries, by their names in the API.
func settingsOf(p fsm.Patch) map[string]any {
	settings := map[string]any{}
	for s := range p.Set.Settings() {
		switch v := s.Value(&p.To).(type) {
		case fsm.RateLimit:
			settings[s.Name] = map[string]uint64{"intervalMicros": v.IntervalMicros, "burst": v.Burst}
		case fsm.Backoff:
			settings[s.Name] = map[string]uint32{"initialSeconds": v.InitialSeconds, "maxSeconds": v.MaxSeconds}
		default:
			settings[s.Name] = v
		}
	}
	return settings
}

func messageID(queue, message uint64) string { return fmt.Sprintf("%d-%d", queue, message) }

func describeResult(c *fsm.Command, r *fsm.Result) *resultLine {
	l := &resultLine{Outcome: outcomeDone, Copies: len(r.Targets)}
	if r.ID != (fsm.MessageID{}) && c.Op != fsm.OpReceiveMany && c.Op != fsm.OpSubscribe && c.Op != fsm.OpUnsubscribe {
		l.ID = messageID(r.ID.Queue, r.ID.Message)
	}
	for _, d := range r.Deliveries {
		l.Outcome = outcomeGranted
		l.IDs = append(l.IDs, messageID(d.ID.Queue, d.ID.Message))
	}
	if r.LeaseExpiresAtMs != 0 {
		l.LeaseExpiresAt = instantOf(time.UnixMilli(r.LeaseExpiresAtMs))
	}
	switch {
	case r.Code == fsm.CodeOK && c.Op == fsm.OpReceive:
		l.Outcome, l.Retries = outcomeGranted, &r.Retries
	case r.Code == fsm.CodeOK && l.ID != "":
		l.Outcome = outcomeAppended
	case r.Code == fsm.CodeOK:
	case r.Code == fsm.CodeDuplicate:
		l.Outcome = outcomeDuplicate
	case r.Code == fsm.CodeEmpty:
		l.Outcome = outcomeEmpty
	default:
		l.Outcome, l.Kind = outcomeRefused, refusalKinds[r.Code]
		if l.Kind == "" {
			l.Kind = fmt.Sprintf("code %d", r.Code)
		}
	}
	return l
}
