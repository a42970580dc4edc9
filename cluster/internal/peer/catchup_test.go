package peer

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

func TestTheWindowGrowsWithDistanceButNotWithAQueue(t *testing.T) {
	const roundTrip = 300 * time.Millisecond
	c := &catchUp{t: &Transport{config: TransportConfig{RoundTrip: func(member.ID) time.Duration { return roundTrip }}}, window: 1}
	for _, phase := range []struct {
		responseTime time.Duration
		want         int
	}{{roundTrip + maxQueueing, maxWindow}, {roundTrip + 2*maxQueueing, 1}} {
		for range 2 * maxWindow {
			c.adjustWindow(phase.responseTime)
		}
		if c.window != phase.want {
			t.Errorf("responses after %v lead to a window of %d, want %d", phase.responseTime, c.window, phase.want)
		}
	}
}
