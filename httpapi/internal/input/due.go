package input

import (
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// This file parses the two options that say when a sent message is due: a delay, and a delivery time.

// maxWait is how far ahead a delivery time may be. It covers any ten years.
const maxWait = 3653 * 24 * time.Hour

// A Unix time in seconds from 2001 to 2286 lies in this range. Read as milliseconds, it is early in 1970.
const leastSeconds, mostSeconds = 1e9, 1e10 - 1

// SendDelayError is the error for a send's delay that is out of range. The parameter instead names the
// option for a delivery time.
func SendDelayError(what, instead string) error {
	return Errorf("%v. It counts seconds, not milliseconds. To wait longer than a week, use %s", RangeError(what, 0, fsm.MaxDelaySeconds), instead)
}

// SetDelay sets the delay from its digits. See [SendDelayError] for the parameter instead.
func (s *Send) SetDelay(what, instead, digits string) error {
	if Number(what, digits, 0, fsm.MaxDelaySeconds, &s.DelaySeconds) != nil {
		return SendDelayError(what, instead)
	}
	return nil
}

// SetDeliverAt sets the delivery time from its text, rounded up to a millisecond.
func (s *Send) SetDeliverAt(what, text string) error {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return Errorf("The %s must be an RFC 3339 time with an offset, such as 2027-03-01T09:00:00+01:00 or 2027-03-01T08:00:00Z", what)
	}
	return s.SetDeliverAtMs(what, uint64(max(at.Add(time.Millisecond-1).UnixMilli(), 0)))
}

// SetDeliverAtJSON is like [Send.SetDeliverAt] for a JSON value.
func (s *Send) SetDeliverAtJSON(what, value string) error {
	text, _ := jsonscan.Text(value) // A value that is not a string yields "", which is no time.
	return s.SetDeliverAt(what, text)
}

// SetDeliverAtMs sets the delivery time from a Unix time in milliseconds.
func (s *Send) SetDeliverAtMs(what string, ms uint64) error {
	switch {
	case ms > uint64(time.Now().Add(maxWait).UnixMilli()):
		return Errorf("The %s is more than ten years ahead. If it comes from a Unix time, check that milliseconds were not taken for seconds", what)
	case leastSeconds <= ms && ms <= mostSeconds:
		return Errorf("The %s is early in 1970, so a Unix time in seconds was probably taken for milliseconds", what)
	}
	s.DeliverAtMs = max(int64(ms), 1)
	return nil
}

// CheckDue rejects a message that has both a delay and a delivery time.
func (s *Send) CheckDue() error {
	if s.DelaySeconds > 0 && s.DeliverAtMs > 0 {
		return Errorf("The message has both a delay and a delivery time, but only one is allowed")
	}
	return nil
}
