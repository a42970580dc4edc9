// Package await lets tests wait for an observable condition instead of sleeping for a fixed
// time.
package await

import (
	"testing"
	"time"
)

const (
	timeout          = 3 * time.Minute // generous, because the machine may be heavily loaded
	cleanupTime      = time.Minute
	pollInterval     = 2 * time.Millisecond  // the first polling interval of Until
	slowPollInterval = 20 * time.Millisecond // the polling interval of UntilState, and of Until in a long wait
)

// Until waits until ok returns true, and fails the test if that takes too long.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for begun, end := time.Now(), deadline(t); !ok(); time.Sleep(min(pollInterval+time.Since(begun)/20, slowPollInterval)) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for: %s", what)
		}
	}
}

// UntilState is like Until, but polls less often, which suits conditions that make requests. On
// a timeout, it reports the last state that try returned.
func UntilState[State any](t testing.TB, what string, try func() (done bool, state State)) {
	t.Helper()
	for end := deadline(t); ; time.Sleep(slowPollInterval) {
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
// the failure and clean up before the test binary times out. In the virtual time of testing/synctest,
// the binary's timeout does not apply.
func deadline(t testing.TB) (end time.Time) {
	end = time.Now().Add(timeout)
	defer func() { _ = recover() }() // Deadline panics in virtual time, and nothing else reveals that a test runs in it.
	if t, ok := t.(interface{ Deadline() (time.Time, bool) }); ok {
		if last, bounded := t.Deadline(); bounded && last.Add(-cleanupTime).Before(end) {
			return last.Add(-cleanupTime)
		}
	}
	return end
}
