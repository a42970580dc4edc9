package cli

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestRateNotations(t *testing.T) {
	for text, want := range map[string]rateFlag{
		"14/s": {IntervalMicros: 72_858, Burst: 1}, "1000/s": {IntervalMicros: 1063, Burst: 41},
		"600/m": {IntervalMicros: 100_034, Burst: 1}, "1/h": {IntervalMicros: 3600e6, Burst: 1},
		"100 / s burst 500": {IntervalMicros: 10_000, Burst: 500}, "600/m burst 50": {IntervalMicros: 100_000, Burst: 50},
		"0.5/s": {IntervalMicros: 2_040_000, Burst: 1}, "1000:50": {IntervalMicros: 1000, Burst: 50},
		"0/s": {}, "100": {}, "100/d": {}, "0.5/h": {}, "5/s burst 0": {}, "9999999/s": {}, "": {},
	} {
		var got rateFlag
		if err := got.Set(text); got != want || (err != nil) != (want == rateFlag{}) {
			t.Errorf("%q: %+v (%v), want %+v", text, got, err, want)
		}
	}
}

// deliveryTimes returns when a state machine grants each of n messages to a consumer that comes back after the wait that
// it is told, and after a further delay.
func deliveryTimes(limit rateFlag, n int, delayMs func() int64) (times []int64) {
	m := fsm.New()
	nowMs := int64(1_700_000_000_000)
	do := func(c fsm.Command) fsm.Result {
		c.Spool = fsm.DefaultSpool
		c.Queue = "q"
		return m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}})[0]
	}
	do(fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
	do(fsm.AdoptRules(fsm.LastVersion, false))
	bucket := fsm.RateLimit{IntervalMicros: uint64(limit.IntervalMicros), Burst: uint64(limit.Burst)}
	do(fsm.Command{Op: fsm.OpCreateQueue, Patch: fsm.Patch{Set: fsm.FieldRecvRateLimit | fsm.FieldLeaseTimeout, To: fsm.Settings{RecvRateLimit: bucket}}})
	for range n {
		do(fsm.Command{Op: fsm.OpSend})
	}
	for range 2 * n {
		got := do(fsm.Command{Op: fsm.OpReceiveMany, Count: fsm.MaxReceiveCount, MaxBytes: fsm.MaxPayloadBytes})
		for range got.Deliveries {
			times = append(times, nowMs)
		}
		if len(times) == n {
			break
		}
		if got.RetryAfterMs > 0 {
			nowMs += got.RetryAfterMs + delayMs()
		}
	}
	return times
}

func TestARateIsACeilingThatConsumersNearlyReach(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for unit, period := range periodMicros {
		periodMs := int64(period / 1000)
		for _, count := range []int{1, 2, 14, 24, 25, 100, 1000, 1499, 1500, 10_000, 1 + random.IntN(50), 1 + random.IntN(3000)} {
			var limit rateFlag
			if err := limit.Set(fmt.Sprintf("%d/%s", count, unit)); err != nil {
				t.Fatal(err)
			}
			for name, delayMs := range map[string]func() int64{
				"prompt": func() int64 { return 0 },
				"late":   func() int64 { return random.Int64N(5) },
			} {
				times := deliveryTimes(limit, 2*count+1, delayMs)
				for i := count; i < len(times); i++ {
					if tookMs := times[i] - times[i-count]; tookMs < periodMs || tookMs > periodMs*11/10 {
						t.Fatalf("at %d/%s, a %s consumer got %d messages in %d ms", count, unit, name, count+1, tookMs)
					}
				}
				if len(times) != 2*count+1 {
					t.Fatalf("at %d/%s, a %s consumer got only %d messages", count, unit, name, len(times))
				}
			}
		}
	}
}
