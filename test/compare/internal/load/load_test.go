package load

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// These tests run on synctest's clock, so their times are exact.

func taking(d time.Duration) Client {
	return func(string, []byte) error {
		time.Sleep(d)
		return nil
	}
}

func TestClosedLoop(t *testing.T) {
	for name, limit := range map[string]int{"whole duration": 0, "ended by the limit": 400} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const each = 10 * time.Millisecond
				start := time.Now()
				got := Run(t.Context(), Plan{Size: 10, Warmup: time.Second, Duration: 5 * time.Second, Limit: limit}, []Client{taking(each), taking(each)})
				// Unless Limit ends the run early, it lasts 6 s including the warmup. Each of the two clients completes
				// 600 operations of 10 ms, and starts one more at the last instant. That makes 1202.
				want := Result{Succeeded: 1202, Duration: 5 * time.Second, PerSecond: 200, Slowest: 1, P50: each, P99: each}
				if limit > 0 {
					want.Succeeded, want.Duration = limit, time.Second
				}
				if got != want {
					t.Errorf("got %+v, want %+v", got, want)
				}
				if early := time.Since(start) == 2*time.Second; early != (limit > 0) {
					t.Errorf("the run took %v", time.Since(start))
				}
			})
		})
	}
}

func TestSlowestSecondShowsStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		got := Run(t.Context(), Plan{Warmup: time.Second, Duration: 3125 * time.Millisecond}, []Client{func(string, []byte) error {
			if calls++; calls == 450 {
				time.Sleep(625 * time.Millisecond)
			}
			time.Sleep(5 * time.Millisecond)
			return nil
		}})
		// The final eighth of a second has even fewer operations, but does not count.
		if got.PerSecond != 160 || got.Slowest != 75.0/160 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestOpenLoopChargesStallToDelayedOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := map[string]bool{}
		got := Run(t.Context(), Plan{Size: 1, Duration: time.Second, Rate: 128}, []Client{func(key string, _ []byte) error {
			if keys[key] = true; len(keys) == 1 {
				time.Sleep(2 * time.Second)
			}
			return nil
		}})
		if got.PerSecond != 128 || got.P50 != 1500*time.Millisecond || len(keys) < 128 {
			t.Errorf("got %+v with %d keys", got, len(keys))
		}
	})
}

func TestFailuresAreNotThroughput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rejected := errors.New("rejected")
		got := Run(t.Context(), Plan{Size: 1, Duration: time.Second, Limit: 5}, []Client{func(string, []byte) error { return rejected }})
		if want := (Result{Failures: 5, Failure: rejected}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// In this test, the first send after the fault still succeeds. This imitates a send that the old leader
// had already committed.
func TestLongestGapRepeatsKeyUntilRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const outage = 3 * time.Second
		from := time.Now().Add(time.Second + 20*time.Millisecond)
		var failed string
		got, err := LongestGap(t.Context(), Plan{Warmup: time.Second + time.Millisecond}, []Client{func(key string, _ []byte) error {
			if failed != "" && key != failed {
				t.Errorf("the key %s failed, and was followed by %s", failed, key)
			}
			if since := time.Since(from); since >= 0 && since < outage {
				failed = key
				return errors.New("no leader")
			}
			failed = ""
			return nil
		}}, func() error { return nil })
		if got != outage+sendInterval || err != nil {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

func TestLongestGapNeedsEveryClientToRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rejected := errors.New("rejected")
		clients := []Client{taking(0), func(string, []byte) error { return rejected }}
		if _, err := LongestGap(t.Context(), Plan{}, clients, func() error { return nil }); !errors.Is(err, rejected) {
			t.Errorf("got %v", err)
		}
	})
}
