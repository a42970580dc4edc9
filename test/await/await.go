// Package await lets tests wait for an observable condition instead of sleeping for a fixed
// time.
package await

import (
	"testing"
	"time"
)

const (
	patience = 3 * time.Minute // generous, because the machine may be heavily loaded
	tidying  = time.Minute
	pause    = 2 * time.Millisecond  // the polling interval of Until
	callTime = 20 * time.Millisecond // the polling interval of UntilState
)

// Until waits until ok returns true, and fails the test if that takes too long.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := latest(t); !ok(); time.Sleep(pause) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for: %s", what)
		}
	}
}

// UntilState is like Until, but polls less often, which suits conditions that make requests. On
// a timeout, it reports the last state that try returned.
func UntilState[State any](t testing.TB, what string, try func() (done bool, state State)) {
	t.Helper()
	for end := latest(t); ; time.Sleep(callTime) {
		done, state := try()
		if done {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for: %s: %+v", what, state)
		}
	}
}

// deadline returns the time at which a wait fails. It is early enough for the test to report
// the failure and clean up before the test binary times out.
func latest(t testing.TB) time.Time {
	end := time.Now().Add(patience)
	if t, ok := t.(interface{ Deadline() (time.Time, bool) }); ok {
		if last, bounded := t.Deadline(); bounded && last.Add(-tidying).Before(end) {
			return last.Add(-tidying)
		}
	}
	return end
}
