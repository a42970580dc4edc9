package fsm_test

import (
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestTheEstimateForAChannelsKeysCoversTheHeap(t *testing.T) {
	const n = 50_000
	l := newLoad(t)
	l.apply(put("in", "{}"))
	heap := l.growth(func() {
		l.each(n, func(i int) fsm.Command {
			c := by(alice, fsm.OpClaim)
			c.Key, c.MaxKeys = fsm.FingerprintOf(strconv.Itoa(i)), n
			return c
		})
	})
	if estimate := float64(l.m.KeyBytes()); heap > estimate {
		t.Errorf("a key takes %.0f bytes, but the estimate is %.0f", heap/n, estimate/n)
	}
}
