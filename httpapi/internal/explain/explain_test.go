package explain

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestARateLimitIsStatedAsItIsSet(t *testing.T) {
	for micros, want := range map[uint64]string{
		0:         "The limit has just changed.",
		10_000:    "delivers 100 a second.",
		600_000:   "delivers 1.67 a second.",
		1_500_000: "one every 1.5s,",
		3600e6:    "one every 1h,",
	} {
		var q fsm.QueueStats
		q.Settings.RecvRateLimit.IntervalMicros = micros
		if got := Finding(&fsm.Finding{Cause: fsm.CauseRateLimit, Count: 1}, &q, 0).Detail; !strings.Contains(got, want) {
			t.Errorf("an interval of %d microseconds gives %q, want %q", micros, got, want)
		}
	}
}
