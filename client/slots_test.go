package client

import (
	"math/rand/v2"
	"slices"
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
		var receives []demand
		var waiting, running, acking, reserved, mostWaiting int
		for range 5000 {
			switch step := random.IntN(4); {
			case step == 0:
				if d := s.beginReceive(); d.count > 0 {
					receives = append(receives, d)
					reserved += d.count
				}
			case step == 1 && len(receives) > 0:
				i := random.IntN(len(receives))
				d := receives[i]
				receives = slices.Delete(receives, i, i+1)
				messages := d.count
				if clusterGivesAhead {
					messages += d.ahead
				}
				messages = min(messages, random.IntN(4*messages))
				s.endReceive(d, messages, false)
				reserved -= d.count
				running += min(messages, d.count)
				waiting += max(messages-d.count, 0)
			case step == 2 && running > 0:
				s.finish(jobTime, nil)
				running--
				acking++
			case step == 3 && acking > 0:
				s.settled(1)
				acking--
			}
			for waiting > 0 && s.takeHandler() {
				waiting--
				running++
				if waiting == 0 {
					s.endWaiting(true)
				}
			}
			if running+reserved > handlers {
				t.Fatalf("seed %d: of %d handlers, %d are busy and %d reserved", seed, handlers, running, reserved)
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
