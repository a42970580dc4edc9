package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAWaitEndsAtTheDeadlineOrWhenTheClientHasLeft(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		leaves, granted, want time.Duration
	}{
		"it is granted":                      {never, 3 * time.Second, 3 * time.Second},
		"the deadline passes":                {never, never, 4 * time.Second},
		"the client leaves":                  {2 * time.Second, 3 * time.Second, 2 * time.Second},
		"the client leaves at once":          {0, 3 * time.Second, time.Second},
		"a half-closed client is not denied": {0, time.Second / 2, time.Second / 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := NewPool(100)
			first := Reservation{Pool: p}
			first.Set(100)
			left := make(chan struct{})
			time.AfterFunc(c.leaves, func() { close(left) })
			time.AfterFunc(c.granted, func() { first.Set(0) })
			begun := time.Now()
			by := Deadline{At: begun.Add(4 * time.Second), Left: left, LeftFrom: begun.Add(time.Second)}
			granted := (&Reservation{Pool: p}).Grow(10, 10, by)
			if took := time.Since(begun); took != c.want || granted != (took == c.granted) || by.Passed() == granted {
				t.Errorf("%s: the wait took %v, want %v; granted: %v; passed: %v", name, took, c.want, granted, by.Passed())
			}
		})
	}
}
