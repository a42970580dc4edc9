package httpapi

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/jsonscan"
)

// setting is one member of a settings object.
type setting struct {
	name        string
	field       fsm.Field
	least, most uint64
	put         func(s *fsm.Settings, n uint64) // nil: it is no number
}

var settings = []setting{
	{"leaseTimeoutSeconds", fsm.FieldLeaseTimeout, 0, fsm.MaxLeaseTimeoutSeconds, func(s *fsm.Settings, n uint64) { s.LeaseTimeoutSeconds = uint32(n) }},
	{"maxRetries", fsm.FieldMaxRetries, 0, fsm.MaxMaxRetries, func(s *fsm.Settings, n uint64) { s.MaxRetries = uint32(n) }},
	{"dedupWindowSeconds", fsm.FieldDedupWindow, 0, fsm.MaxDedupWindowSeconds, func(s *fsm.Settings, n uint64) { s.DedupWindowSeconds = uint32(n) }},
	{"retentionSeconds", fsm.FieldRetention, fsm.MinRetentionSeconds, fsm.MaxRetentionSeconds, func(s *fsm.Settings, n uint64) { s.RetentionSeconds = uint32(n) }},
	{"recvRateLimit", fsm.FieldRecvRateLimit, 0, 0, nil},
	{"paused", fsm.FieldPaused, 0, 0, nil},
	{"retryBackoff", fsm.FieldRetryBackoff, 0, 0, nil},
	{"deadLetterQueue", fsm.FieldDeadLetterQueue, 0, 0, nil},
	{"unlimitedRetries", fsm.FieldUnlimitedRetries, 0, 0, nil},
	{"deadLetterExpired", fsm.FieldDeadLetterExpired, 0, 0, nil},
}

var settingNames = namesOf(settings, func(s *setting) string { return s.name })

// parseSettings reads settings of a queue.
func parseSettings(body string) (fsm.Patch, *problem) {
	var patch fsm.Patch
	p := readBody(body, settingNames, func(member int, value string) *problem {
		s := &settings[member]
		patch.Set |= s.field
		switch s.field {
		case fsm.FieldRecvRateLimit:
			return readRate(value, &patch.To.RecvRateLimit)
		case fsm.FieldPaused:
			return readBool("setting paused", value, &patch.To.Paused)
		case fsm.FieldRetryBackoff:
			return readBackoff(value, &patch.To.RetryBackoff)
		case fsm.FieldDeadLetterQueue:
			if patch.To.DeadLetterQueue, _ = jsonscan.Text(value); value != "null" && !fsm.ValidName(patch.To.DeadLetterQueue) {
				return problemDeadLetterQueue
			}
			return nil
		case fsm.FieldUnlimitedRetries:
			return readBool("setting unlimitedRetries", value, &patch.To.UnlimitedRetries)
		case fsm.FieldDeadLetterExpired:
			return readBool("setting deadLetterExpired", value, &patch.To.DeadLetterExpired)
		}
		n, ok := parseNumber(value, s.least, s.most)
		if !ok {
			return problemNumber("setting "+s.name, s.least, s.most)
		}
		s.put(&patch.To, n)
		return nil
	})
	if p != nil {
		return fsm.Patch{}, p
	}
	return patch, nil
}

var (
	problemDeadLetterQueue   = badRequest("The setting deadLetterQueue must be the name of another queue in the spool, or null for none")
	problemNoDeadLetterQueue = badRequest("The setting deadLetterExpired requires a deadLetterQueue")
)

// readSettings reads the settings for the request's queue.
func (c *call) readSettings() (fsm.Patch, *problem) {
	patch, p := parseSettings(c.payload)
	if p == nil && patch.To.DeadLetterQueue == c.queue {
		p = problemDeadLetterQueue
	}
	return patch, p
}

// ParseSettings reads the body of a call that creates a queue. Its error is the fact
// alone, for whoever did not send it.
func ParseSettings(body string) (fsm.Patch, error) {
	patch, p := parseSettings(body)
	if p == nil && patch.To.DeadLetterExpired && patch.To.DeadLetterQueue == "" {
		p = problemNoDeadLetterQueue
	}
	if p != nil {
		return patch, errors.New(strings.TrimSuffix(p.message, correctRequest))
	}
	return patch, nil
}

var rateMembers = []string{"intervalMicros", "burst"}

// readRate reads null or an object with both members.
func readRate(value string, rate *fsm.RateLimit) *problem {
	if value == "null" {
		return nil
	}
	given := 0
	p := readMembers("setting recvRateLimit", value, rateMembers, func(member int, value string) *problem {
		given++
		to, most := &rate.IntervalMicros, uint64(fsm.MaxRecvIntervalMicros)
		if rateMembers[member] == "burst" {
			to, most = &rate.Burst, fsm.MaxRecvBurst
		}
		n, ok := parseNumber(value, 0, most)
		if !ok {
			return problemNumber("field "+rateMembers[member]+" of recvRateLimit", 1, most)
		}
		*to = n
		return nil
	})
	if p == nil && (given != 2 || (rate.IntervalMicros == 0) != (rate.Burst == 0)) {
		return badRequest("The setting recvRateLimit must have both intervalMicros and burst, either both at least 1 or both 0 for no limit")
	}
	return p
}

var backoffMembers = []string{"initialSeconds", "maxSeconds"}

// readBackoff reads null or an object with both fields.
func readBackoff(value string, b *fsm.Backoff) *problem {
	if value == "null" {
		return nil
	}
	p := readMembers("setting retryBackoff", value, backoffMembers, func(member int, value string) *problem {
		to := [...]*uint32{&b.InitialSeconds, &b.MaxSeconds}[member]
		return readNumber("field "+backoffMembers[member]+" of retryBackoff", value, 1, fsm.MaxDelaySeconds, to)
	})
	if p == nil && (b.InitialSeconds == 0 || b.InitialSeconds > b.MaxSeconds) {
		return badRequest("The setting retryBackoff must have both initialSeconds and maxSeconds, and initialSeconds must not exceed maxSeconds")
	}
	return p
}

func readNumber(what, value string, least, most uint64, to *uint32) *problem {
	n, ok := parseNumber(value, least, most)
	if !ok {
		return problemNumber(what, least, most)
	}
	*to = uint32(n)
	return nil
}

func readBool(what, value string, to *bool) *problem {
	if value != "true" && value != "false" {
		return badRequest("The %s must be true or false", what)
	}
	*to = value == "true"
	return nil
}

func problemNumber(what string, least, most uint64) *problem {
	return badRequest("The %s must be a whole number from %d to %d", what, least, most)
}

func problemUnknownField(name string) *problem {
	if len(name) > fsm.MaxNameBytes {
		return badRequest("The body has an unknown field")
	}
	return badRequest("The body has the unknown field %s", strconv.QuoteToASCII(name))
}
