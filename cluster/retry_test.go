package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// Rejected requests must back off, because thousands of them may be waiting for the next
// leader.
func TestRejectedRequestsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changed broadcast
		again, asked := retry{pause: leaderRetry}, 0
		for begun := time.Now(); time.Since(begun) < time.Minute; asked++ {
			again.wait(t.Context(), changed.wait())
		}
		if asked > 130 {
			t.Errorf("asked %d times in a minute without a leader", asked)
		}
		ring := changed.wait()
		changed.fire()
		begun := time.Now()
		again.wait(t.Context(), ring)
		again.wait(t.Context(), changed.wait())
		if took := time.Since(begun); took != leaderRetry {
			t.Errorf("a leader that was not open yet was asked again after %v", took)
		}
	})
}
