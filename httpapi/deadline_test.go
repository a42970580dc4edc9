package httpapi

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadlinesAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d deadlines
		first := d.next()
		time.Sleep(deadlineStep - time.Nanosecond)
		last := d.next()
		if last != first {
			t.Error("two within a step have deadlines of their own")
		}
		if at, _ := last.Deadline(); time.Until(at) < brokerTimeout {
			t.Errorf("the last to share a deadline has only %v", time.Until(at))
		}
		time.Sleep(time.Nanosecond)
		if d.next() == first {
			t.Error("a deadline is shared for longer than a step")
		}
		time.Sleep(brokerTimeout)
		synctest.Wait()
		if first.Err() == nil {
			t.Error("a deadline has passed, and its context goes on")
		}
	})
}
