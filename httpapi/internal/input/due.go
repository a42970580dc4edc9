package input

import (
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/duetime"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// This file parses the two options that say when a sent message is due: a delay, and a delivery time.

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
	at, err := duetime.Parse(text)
	if err != nil {
		return Errorf("The %s %v", what, err)
	}
	return s.SetDeliverAtMs(what, duetime.Ms(at))
}

// SetDeliverAtJSON is like [Send.SetDeliverAt] for a JSON value.
func (s *Send) SetDeliverAtJSON(what, value string) error {
	text, _ := jsonscan.Text(value) // A value that is not a string yields "", which is no time.
	return s.SetDeliverAt(what, text)
}

// SetDeliverAtMs sets the delivery time from a Unix time in milliseconds.
func (s *Send) SetDeliverAtMs(what string, ms uint64) error {
	if err := duetime.Check(ms); err != nil {
		return Errorf("The %s %v", what, err)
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
