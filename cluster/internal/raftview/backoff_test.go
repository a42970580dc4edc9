package raftview

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
)

// While there is no leader, a request must be retried less and less often, because thousands of requests
// may be waiting at once.
func TestRejectedRequestsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changed lifecycle.Broadcast
		again, asked := Backoff{pause: LeaderRetry}, 0
		for begun := time.Now(); time.Since(begun) < time.Minute; asked++ {
			again.Wait(t.Context(), changed.Wait())
		}
		if asked > 130 {
			t.Errorf("asked %d times in a minute without a leader", asked)
		}
		ring := changed.Wait()
		changed.Fire()
		begun := time.Now()
		again.Wait(t.Context(), ring)
		again.Wait(t.Context(), changed.Wait())
		if took := time.Since(begun); took != LeaderRetry {
			t.Errorf("a leader that was not open yet was asked again after %v", took)
		}
	})
}
