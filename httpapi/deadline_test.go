package httpapi

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestDeadlinesAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d deadlines
		first := d.next(0)
		time.Sleep(deadlineStep - time.Nanosecond)
		last := d.next(0)
		if last != first {
			t.Error("two within a step have deadlines of their own")
		}
		if at, _ := last.Deadline(); time.Until(at) < brokerTimeout {
			t.Errorf("the last to share a deadline has only %v", time.Until(at))
		}
		time.Sleep(time.Nanosecond)
		if d.next(0) == first {
			t.Error("a deadline is shared for longer than a step")
		}
		time.Sleep(brokerTimeout)
		synctest.Wait()
		if first.Err() == nil {
			t.Error("a deadline has passed, and its context goes on")
		}
	})
}

func TestOnlyLargeBodiesGetMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(Server)
		for bytes, want := range map[int64]time.Duration{defaultMaxPayloadBytes: 11 * time.Second, 8 << 20: 31 * time.Second, maxBatchBytes: 91 * time.Second} {
			at, _ := (&request{op: new(operation), s: s, bytesIn: bytes}).commandContext().Deadline()
			if got := time.Until(at); got != want || bodyTimeout+got > writeTimeout {
				t.Errorf("a body of %d bytes gets %v, want %v and time to write the response", bytes, got, want)
			}
		}
	})
}

func TestOnlyARaisedPayloadLimitGivesAReceiveMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &request{op: new(operation), s: new(Server)}
		for bytes, want := range map[int64]time.Duration{1: 11 * time.Second, maxDeliveredBytes + defaultMaxPayloadBytes: 11 * time.Second, 32 << 20: 31 * time.Second} {
			if at, _ := c.receiveContext(bytes).Deadline(); time.Until(at) != want {
				t.Errorf("a receive of %d bytes gets %v, want %v", bytes, time.Until(at), want)
			}
		}
	})
}

func TestAPublishBatchGetsTimeForItsCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for topic, want := range map[string]time.Duration{"": 11 * time.Second, "t": 71 * time.Second} {
			items := slices.Repeat([]fsm.Command{{Op: fsm.OpSend, Topic: topic}}, 1000)
			for _, commands := range [][]fsm.Command{items, {fsm.SendInOrder(items)}} {
				if at, _ := (&request{op: new(operation), s: new(Server)}).batchContext(commands).Deadline(); time.Until(at) != want {
					t.Errorf("%d commands for the topic %q get %v, want %v", len(commands), topic, time.Until(at), want)
				}
			}
		}
	})
}
