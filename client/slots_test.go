package client

import (
	"math/rand/v2"
	"testing"
	"time"
)

// A consumer receives, starts, finishes and settles messages in a random order.
func TestAConsumerHoldsOnlyWhatItsHandlersFinishSoon(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		handlers, prefetch := 1+random.IntN(20), random.IntN(4) > 0
		jobTime := time.Microsecond << random.IntN(20)
		clusterGivesAhead := random.IntN(4) > 0
		allowed := 0
		if prefetch && clusterGivesAhead {
			allowed = min(handlers*int(prefetchFor/jobTime), maxBatchItems)
		}
		s := newSlots(handlers, prefetch)
		s.batch.set(maxBatchItems)
		var waiting, running, acking, mostWaiting int
		for range 5000 {
			switch step := random.IntN(3); {
			case step == 0 && waiting == 0:
				d := s.demand()
				if d.count <= 0 {
					continue
				}
				if d.count > handlers-running || d.count+d.ahead > maxBatchItems {
					t.Fatalf("seed %d: with %d of %d handlers busy, the demand is %+v", seed, running, handlers, d)
				}
				waiting = d.count
				if clusterGivesAhead {
					waiting += d.ahead
				}
				s.hold(d, waiting)
			case step == 1 && running > 0:
				s.finish(jobTime)
				running--
				acking++
			case step == 2 && acking > 0:
				s.settled()
				acking--
			}
			for waiting > 0 && s.takeHandler() {
				waiting--
				running++
			}
			mostWaiting = max(mostWaiting, waiting)
			if held := waiting + running + acking; waiting > allowed || held > handlers+2*allowed {
				t.Fatalf("seed %d: %d handlers of %v hold %d messages, of which %d wait", seed, handlers, jobTime, held, waiting)
			}
		}
		if allowed > 0 && mostWaiting == 0 {
			t.Errorf("seed %d: handlers of %v got nothing ahead", seed, jobTime)
		}
	}
}
