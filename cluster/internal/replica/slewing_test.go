package replica

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSlewedTimeMeetsTheClockUnderLoad(t *testing.T) {
	for _, commit := range []time.Duration{300 * time.Microsecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var s slewing
			begun := time.Now()
			stampMs := begun.UnixMilli() + 10_000
			s.note(stampMs, begun)
			for _, wantMs := range []int64{7_000, 4_000, 0} {
				for time.Since(begun).Milliseconds() < 2*(10_000-wantMs) {
					stampMs = max(stampMs, s.logTimeMs(time.Now().UnixMilli()))
					time.Sleep(commit)
					s.note(stampMs, time.Now())
				}
				clockMs := time.Now().UnixMilli()
				if aheadMs := s.logTimeMs(clockMs) - clockMs; aheadMs < wantMs-1 || aheadMs > wantMs+1 {
					t.Errorf("with commits of %v, log time is %d ms ahead after %v", commit, aheadMs, time.Since(begun))
				}
			}
		})
	}
}

// A restarted leader continues from the last entry. If this node then took over with its own slewed time, that
// leader's keys would expire early.
func TestAFollowerFallsBackToTheLeadersSlewedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s slewing
		stampMs := time.Now().Add(8 * time.Hour).UnixMilli()
		s.note(stampMs, time.Now())
		time.Sleep(time.Hour)
		s.note(stampMs, time.Now())
		if stepMs := s.logTimeMs(time.Now().UnixMilli()) - stampMs; stepMs > slewMarginMs {
			t.Errorf("log time would step by %d ms", stepMs)
		}
	})
}
