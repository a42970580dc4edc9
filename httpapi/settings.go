package httpapi

import (
	"fmt"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

var (
	settings     = slices.Collect(fsm.AllFields.Settings())
	settingNames = namesOf(settings, func(s *fsm.Setting) string { return s.Name })
)

// namesOf returns the names in a table of fields.
func namesOf[T any](table []T, name func(*T) string) []string {
	names := make([]string, len(table))
	for i := range table {
		names[i] = name(&table[i])
	}
	return names
}

var errNoDeadLetterQueue = input.Errorf("The setting deadLetterExpired requires a deadLetterQueue")

func queueSettingError(name string) error {
	return input.Errorf("The setting %s must be the name of another queue in the spool, or null for none", name)
}

// ParseSettings parses the body of a request that creates a queue. The error states only what is wrong. It
// lacks the sentence "Nothing was changed; correct the request and send it again", which [badRequest]
// appends for HTTP clients.
func ParseSettings(body string) (fsm.Patch, error) {
	patch, err := parseSettings(body)
	switch s := &patch.To; {
	case err != nil, s.DeadLetterQueue != "":
	case s.DeadLetterExpired:
		err = errNoDeadLetterQueue
	case s.Coalesce != 0:
		err = errCoalescingNeedsTarget
	}
	return patch, err
}

// readSettings reads the settings for the request's queue.
func (c *request) readSettings() (fsm.Patch, *problem) {
	patch, err := parseSettings(c.payload)
	if err == nil && patch.To.DeadLetterQueue == c.queue {
		err = queueSettingError("deadLetterQueue")
	}
	return patch, problemOfInput(err)
}

func parseSettings(body string) (fsm.Patch, error) {
	var patch fsm.Patch
	err := input.Body(body, settingNames, func(field int, value string) error {
		s := &settings[field]
		patch.Set |= s.Field
		switch to := s.Pointer(&patch.To).(type) {
		case *uint32:
			return parseNumber(s, value, to)
		case *bool:
			return input.Bool("setting "+s.Name, value, to)
		case *string:
			if *to, _ = jsonscan.Text(value); value != "null" && !fsm.ValidName(*to) {
				return queueSettingError(s.Name)
			}
		case *fsm.Coalescing:
			return parseCoalescing(value, to)
		case *fsm.RateLimit:
			return parseRate(s.Name, value, to)
		case *fsm.Backoff:
			return parseBackoff(s.Name, value, to)
		}
		return nil
	})
	if err != nil {
		return fsm.Patch{}, err
	}
	return patch, nil
}

func parseNumber(s *fsm.Setting, value string, to *uint32) error {
	if s.Min == 0 || !s.Allows(0) {
		return input.Number("setting "+s.Name, value, s.Min, s.Max, to)
	}
	if input.Number(s.Name, value, 0, s.Max, to) != nil || !s.Allows(*to) {
		return input.Errorf("The setting %s must be a whole number from %d to %d, or 0 for none", s.Name, s.Min, s.Max)
	}
	return nil
}

var rateFields = []string{"intervalMicros", "burst"}

// parseRate parses null or an object with both fields.
func parseRate(name, value string, rate *fsm.RateLimit) error {
	if value == "null" {
		return nil
	}
	given := 0
	err := input.Object("setting "+name, value, rateFields, func(field int, value string) error {
		given++
		to := [...]*uint64{&rate.IntervalMicros, &rate.Burst}[field]
		limit := [...]uint64{fsm.MaxRecvIntervalMicros, fsm.MaxRecvBurst}[field]
		var ok bool
		if *to, ok = input.ParseNumber(value, 0, limit); !ok {
			return input.RangeError("field "+rateFields[field]+" of "+name, 1, limit)
		}
		return nil
	})
	if err == nil && (given != 2 || (rate.IntervalMicros == 0) != (rate.Burst == 0)) {
		return input.Errorf("The setting %s must have both intervalMicros and burst, either both at least 1 or both 0 for no limit", name)
	}
	return err
}

var backoffFields = []string{"initialSeconds", "maxSeconds"}

// parseBackoff parses null or an object with both fields.
func parseBackoff(name, value string, b *fsm.Backoff) error {
	if value == "null" {
		return nil
	}
	err := input.Object("setting "+name, value, backoffFields, func(field int, value string) error {
		to := [...]*uint32{&b.InitialSeconds, &b.MaxSeconds}[field]
		return input.Number("field "+backoffFields[field]+" of "+name, value, 1, fsm.MaxDelaySeconds, to)
	})
	if err == nil && (b.InitialSeconds == 0 || b.InitialSeconds > b.MaxSeconds) {
		return input.Errorf("The setting %s must have both initialSeconds and maxSeconds, and initialSeconds must not exceed maxSeconds", name)
	}
	return err
}

// encodeSettings returns a queue's settings as a JSON object. An optional setting, which is one with a
// Since, is omitted if it has its zero value.
func encodeSettings(q *fsm.QueueInfo) []byte {
	b := []byte{'{'}
	for _, s := range settings {
		unused := s.IsZero(&q.Settings)
		if unused && s.Since > 0 {
			continue
		}
		b = append(jsonscan.AppendText(b, s.Name), ':')
		switch v := s.Value(&q.Settings).(type) {
		case string:
			b = jsonscan.AppendText(b, v)
		case fsm.Coalescing:
			b = jsonscan.AppendText(b, v.String())
		case fsm.RateLimit:
			if unused {
				b = append(b, "null"...)
			} else {
				b = fmt.Appendf(b, `{"intervalMicros":%d,"burst":%d}`, v.IntervalMicros, v.Burst)
			}
		case fsm.Backoff:
			b = fmt.Appendf(b, `{"initialSeconds":%d,"maxSeconds":%d}`, v.InitialSeconds, v.MaxSeconds)
		default:
			b = fmt.Append(b, v)
		}
		if b = append(b, ','); s.Field == fsm.FieldRetention {
			b = fmt.Appendf(b, `"effectiveRetentionSeconds":%d,`, q.EffectiveRetentionSeconds)
		}
	}
	return append(b[:len(b)-1], '}')
}
