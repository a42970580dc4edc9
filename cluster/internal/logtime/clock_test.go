package logtime

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAgreement(t *testing.T) {
	t.Parallel()
	const limit = 5 * time.Second
	s := func(seconds ...int) (offsets []time.Duration) {
		for _, n := range seconds {
			offsets = append(offsets, time.Duration(n)*time.Second)
		}
		return offsets
	}
	for _, x := range []struct {
		offsets []time.Duration
		quorum  int
		before  int
		want    int
		ok      bool
	}{
		{s(0, 1, -1), 2, 0, 0, true},
		{s(0, 3600, 3601), 2, 0, 3600, true}, // This node's clock is wrong.
		{s(0, 3600), 2, 0, 0, false},         // One of two clocks is wrong.
		{s(0, 3600), 2, 3600, 0, false},      // The offset that was agreed before does not decide which of the two is right.
		{s(0, 4), 2, 5, 4, true},
		{s(0, 10, 20), 2, 0, 0, false},
		{s(0, 1, 60, 61), 3, 0, 0, false},     // The clocks agree only in pairs, and a quorum needs three.
		{s(0, 4, 8, 12, 16), 2, 13, 12, true}, // Several pairs of clocks agree. The offset closest to the previously agreed one wins.
		{s(0, 1, 2, 3600, 7200), 3, 0, 1, true},
	} {
		got, ok := agreement(x.offsets, x.quorum, limit, time.Duration(x.before)*time.Second)
		if ok != x.ok || ok && got != time.Duration(x.want)*time.Second {
			t.Errorf("%v, quorum %d, before %d s: %v, %v", x.offsets, x.quorum, x.before, got, ok)
		}
	}
}

func TestLogTimeIsTrustedOnlyAfterAQuorumHasAgreed(t *testing.T) {
	t.Parallel()
	c := NewClock(time.Now, time.Minute)
	compare := func(offsets ...time.Duration) error {
		own := c.timeOfDay()
		readings := []clockReading{{wall: own}}
		for _, offset := range offsets {
			readings = append(readings, clockReading{wall: own.Add(offset)})
		}
		_, err := c.compare(own, readings, 2)
		return err
	}
	if err := compare(); err != ErrClocksUnknown || c.Trusted() {
		t.Errorf("with one of three clocks, the result is %v, and trust is %v", err, c.Trusted())
	}
	if err := compare(time.Hour); err == nil || c.Dispute() == nil || c.Trusted() {
		t.Errorf("with two clocks that disagree, the result is %v, and trust is %v", err, c.Trusted())
	}
	if err := compare(time.Hour, time.Hour); err != nil || !c.Trusted() || time.Until(c.Now()) < time.Hour/2 {
		t.Errorf("log time %v does not follow the two other clocks: %v", c.Now(), err)
	}
}

// This limits how much a change of leader can shorten a lease or a deduplication window.
func TestLogTimeStaysWithinTheLimitOfTheAgreedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 5 * time.Second
		for skew, want := range map[time.Duration]time.Duration{limit: limit, -limit: -limit, limit + 1: 0, -limit - 1: 0} {
			c := NewClock(func() time.Time { return time.Now().Add(skew) }, limit)
			_, err := c.compare(c.timeOfDay(), []clockReading{{wall: c.timeOfDay()}, {wall: time.Now()}, {wall: time.Now()}}, 2)
			if got := time.Until(c.Now()); got != want || err != nil {
				t.Errorf("with a clock that is off by %v, log time is off by %v, want %v (error: %v)", skew, got, want, err)
			}
		}
	})
}
