// Package format writes the values that several kinds of responses share: times, message ids,
// attributes and origins. Headers, JSON bodies and batches all use it, so that a value looks the
// same in each.
package format

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// timeLayout is RFC 3339 with milliseconds.
const timeLayout = "2006-01-02T15:04:05.000Z"

// Time formats Unix milliseconds in UTC.
func Time(ms int64) string { return time.UnixMilli(ms).UTC().Format(timeLayout) }

// AppendTime appends what [Time] returns.
func AppendTime(b []byte, ms int64) []byte {
	return time.UnixMilli(ms).UTC().AppendFormat(b, timeLayout)
}

// OptionalTime is [Time], but returns "" for 0.
func OptionalTime(ms int64) string {
	if ms == 0 {
		return ""
	}
	return Time(ms)
}

// ID formats a message id as the queue's number and the message's number, such as "3-17".
func ID(id fsm.MessageID) string {
	var buf [41]byte
	return string(AppendID(buf[:0], id))
}

// AppendID appends what [ID] returns.
func AppendID(b []byte, id fsm.MessageID) []byte {
	b = append(strconv.AppendUint(b, id.Queue, 10), '-')
	return strconv.AppendUint(b, id.Message, 10)
}

// AppendAttributes appends attributes as a JSON object, sorted by name.
func AppendAttributes(b []byte, attributes map[string]string) []byte {
	b = append(b, '{')
	for i, name := range slices.Sorted(maps.Keys(attributes)) {
		if i > 0 {
			b = append(b, ',')
		}
		b = jsonscan.AppendText(append(jsonscan.AppendText(b, name), ':'), attributes[name])
	}
	return append(b, '}')
}

var failureNames = map[fsm.Failure]string{fsm.FailedByCall: "fail", fsm.FailedByNack: "nack", fsm.FailedByLease: "lease", fsm.FailedByExpiry: "expiry"}

// Failure names the cause of a message's failure. It returns "" if there is none.
func Failure(f fsm.Failure) string { return failureNames[f] }

// Reason returns a message's failure reason. A consumer whose lease expires gives none, so the stored one is then
// that of an earlier attempt.
func Reason(stored string, f fsm.Failure) string {
	switch {
	case f != fsm.FailedByLease:
		return stored
	case stored == "":
		return "lease expired"
	}
	return fsm.CleanReason("lease expired; an earlier attempt failed with: " + stored)
}

// Origin describes where a message had failed before it was moved.
type Origin struct {
	Queue     string `json:"queue"`
	Retries   uint32 `json:"retries"`
	FailedAt  string `json:"failedAt,omitempty"`
	FailedBy  string `json:"failedBy,omitempty"`
	Reason    string `json:"reason,omitempty"`
	ID        string `json:"id,omitempty"`
	CreatedAt string `json:"createdAt,omitempty"`
}

// OriginOf converts o to the form that responses use. It returns nil if o is nil.
func OriginOf(o *fsm.Origin) *Origin {
	if o == nil {
		return nil
	}
	out := &Origin{
		Queue: o.Queue, Retries: o.Retries, FailedAt: OptionalTime(o.FailedAtMs), FailedBy: failureNames[o.Failure],
		Reason: Reason(o.Reason, o.Failure), CreatedAt: OptionalTime(o.CreatedAtMs),
	}
	if o.ID != (fsm.MessageID{}) {
		out.ID = ID(o.ID)
	}
	if o.Failure == fsm.FailedByExpiry && o.Reason == "" {
		out.Reason = "expired"
	}
	return out
}

// OriginJSON returns an origin as compact JSON.
func OriginJSON(o *fsm.Origin) []byte {
	b, _ := json.Marshal(OriginOf(o)) // It cannot fail for strings and numbers.
	return b
}
