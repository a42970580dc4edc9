package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// Every message of a schedule has these attributes.
const (
	NameAttribute = "spoolraft.schedule"
	TickAttribute = "spoolraft.tick"
)

// MaxMessageBytes limits the payload and the attributes, so that a document fits [fsm.MaxDocumentBytes].
const MaxMessageBytes = 32 << 10

// Missed says what becomes of the ticks that are more than a minute late.
type Missed string

// DefaultMissed sends one message for all missed ticks.
const DefaultMissed Missed = "latest"

// keptTicks is the number of the newest missed ticks that are still sent.
var keptTicks = map[Missed]int64{DefaultMissed: 1, "all": 1000, "skip": 0}

// Valid reports whether m is a known policy.
func (m Missed) Valid() bool {
	_, ok := keptTicks[m]
	return ok
}

// Definition is what a user declares. Its JSON form is replicated, so a new field needs a new log version.
type Definition struct {
	Timing
	StartAt      time.Time         `json:"startAt,omitzero"` // no tick is earlier, and an interval counts from it
	EndAt        time.Time         `json:"endAt,omitzero"`   // every tick is earlier
	Missed       Missed            `json:"missed"`
	Queue        string            `json:"queue,omitempty"`
	Topic        string            `json:"topic,omitempty"`
	Payload      []byte            `json:"payloadBase64,omitempty"`
	Attributes   map[string]string `json:"attributes,omitempty"`
	Group        string            `json:"group,omitempty"`
	Tenant       string            `json:"tenant,omitempty"`
	DelaySeconds uint32            `json:"delaySeconds,omitempty"`
	Priority     uint8             `json:"priority,omitempty"`
}

// IsUnreadableFor reports whether the filter of a subscription needs to read the payload, and cannot.
func (d *Definition) IsUnreadableFor(s fsm.Subscription) bool {
	message := filter.NewMessage(nil, string(d.Payload))
	message.Tenant = d.Tenant
	f, err := filter.Parse(s.Filter, filter.ScopeOf(s.FilterOnPayload))
	return err == nil && f.CannotRead(message)
}

// Envelope returns the attributes, group and tenant of a tick's message.
func (d *Definition) Envelope(name string, tick int64) (fsm.Envelope, error) {
	attributes := map[string]string{NameAttribute: name, TickAttribute: formatTick(tick)}
	maps.Copy(attributes, d.Attributes)
	e, err := fsm.NewEnvelope(d.Group, attributes)
	if err != nil || d.Tenant == "" {
		return e, err
	}
	return e.WithTenant(d.Tenant)
}

func formatTick(tick int64) string { return time.Unix(tick, 0).UTC().Format(time.RFC3339) }

// document is the text of an [fsm.ScheduleDocument].
type document struct {
	Spool string `json:"spool"`
	Definition
	Paused bool `json:"paused,omitempty"`
	// SinceMs is when the current timing began to apply. A stored 0 stands for the time at which the document was stored.
	SinceMs int64 `json:"sinceMs,omitempty"`
	// RanThrough is when the schedule's zone has the local time of the last tick that was due in its former zone.
	RanThrough int64 `json:"ranThrough,omitempty"`
	// RunningSince is when the schedule was created, resumed or retimed, if only its zone has changed since then.
	RunningSince int64 `json:"runningSince,omitempty"`
	// Owed lists the ticks that were due and unsent at SinceMs, oldest first. They may have been sent since.
	Owed []int64 `json:"owed,omitempty"`

	Dropped      int64 `json:"dropped,omitempty"` // the last dropped tick
	DroppedCount int64 `json:"droppedCount,omitempty"`
	EditedAtMs   int64 `json:"editedAtMs,omitempty"` // the time of the user's last change, if a runner has written since
}

func (d document) text() string {
	text, _ := json.Marshal(d) // All of its types encode.
	return string(text)
}

// Settings is what users have set in a schedule.
type Settings struct {
	Definition
	Paused bool `json:"paused"`
}

// SettingsIn returns the settings in the text of a schedule's document.
func SettingsIn(text string) (s Settings) {
	_ = json.Unmarshal([]byte(text), &s) // A store has written it.
	return s
}

// Schedule is a stored schedule.
type Schedule struct {
	document
	Name        string
	ChangedAtMs int64
	LastTick    int64 // the tick of the last stored message, or 0

	id      string
	version uint64
	index   uint64 // the log index at which the schedule was read
	clock   clock
	broken  error // why this node cannot run the schedule, such as a zone that only a later release knows
}

func load(d *fsm.DocumentInfo, index uint64) *Schedule {
	s := &Schedule{ChangedAtMs: d.ChangedAtMs, LastTick: d.LastTick, id: d.Name, version: d.Version, index: index}
	if s.broken = json.Unmarshal([]byte(d.Document), &s.document); s.broken == nil {
		s.clock, s.broken = s.compile()
	}
	s.Name, s.SinceMs = strings.TrimPrefix(d.Name, fsm.ScheduleID(s.Spool, "")), cmp.Or(s.SinceMs, d.ChangedAtMs)
	s.ChangedAtMs = cmp.Or(s.EditedAtMs, s.ChangedAtMs)
	return s
}

// Unsaved returns the schedule that a valid definition would become.
func Unsaved(d Definition) *Schedule {
	return load(&fsm.DocumentInfo{Document: document{Definition: d}.text()}, 0)
}

// recordDrops returns the command that stores the document after the runner has dropped ticks.
func (s *Schedule) recordDrops() fsm.Command {
	doc := s.document
	doc.EditedAtMs = s.ChangedAtMs
	return fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ScheduleDocument, Name: s.id, Version: s.version, Payload: doc.text()}
}

// command returns the command that stores a tick, provided that the last stored one is previous.
func (s *Schedule) command(previous, tick int64) fsm.Command {
	c := fsm.Command{
		Op: fsm.OpMarkAndSend, Name: s.id, Generation: s.version, Offset: uint64(tick),
		Spool: s.Spool, Queue: s.Queue, Topic: s.Topic, Payload: string(s.Payload), DelaySeconds: s.DelaySeconds, Priority: s.Priority,
	}
	if previous > 0 {
		c.After = uint64(previous) + 1
	}
	c.Envelope, _ = s.Envelope(s.Name, tick) // It was checked before the schedule was stored.
	return c
}

// DryRunner tries a send without a log entry.
type DryRunner interface {
	// Rejection returns the result with which the cluster would reject a message, or a zero result. It first
	// waits until the node has applied the given log index, or ctx has ended.
	Rejection(ctx context.Context, index uint64, c fsm.Command) fsm.Result
}

// Blocked returns why the schedule could not store a message now, or "" if it could, is paused or has ended.
func (s *Schedule) Blocked(ctx context.Context, node DryRunner, now int64) string {
	switch {
	case s.Paused, s.Ended():
		return ""
	case s.broken != nil:
		return "this node cannot read the schedule: " + s.broken.Error()
	case s.awaitsClocks(now):
		return "the clocks were set back, so the next tick is at " + formatTick(s.firstUnsent())
	}
	return s.reason(node.Rejection(ctx, s.index, s.command(0, now)))
}

// awaitsClocks reports whether the schedule passed its coming tick while the clocks were ahead.
func (s *Schedule) awaitsClocks(now int64) bool {
	position := max(s.SinceMs/1000, s.LastTick)
	setBack := position > now+graceSeconds // Less than that can be skew, or a stale reading of the time.
	return setBack && s.clock.next(now-s.phase())+s.phase() <= position
}

// reason explains the rejection of a tick's message. It returns "" for any other result.
func (s *Schedule) reason(r fsm.Result) string {
	switch r.Code {
	case fsm.CodeOK, fsm.CodeClaimLost, fsm.CodeVersionConflict, fsm.CodeDocumentNotFound:
		return ""
	case fsm.CodeQueueNotFound:
		return "the queue " + s.Queue + " does not exist"
	case fsm.CodeQueueDeleting:
		return "the queue " + s.Queue + " is being deleted"
	case fsm.CodeTopicNotFound:
		return "the topic " + s.Topic + " does not exist"
	case fsm.CodeNoSubscription:
		return "the topic " + s.Topic + " has no active subscription, or requires a match that none gives"
	case fsm.CodeSpoolNotFound:
		return "the spool " + s.Spool + " does not exist"
	case fsm.CodeSpoolSuspended:
		return "the spool " + s.Spool + " is suspended"
	case fsm.CodeSpoolFull:
		if full := r.FullNode(); full != nil {
			return full.String()
		}
		return "the spool " + s.Spool + " is full"
	}
	return fmt.Sprintf("the message is rejected with code %d", r.Code)
}
