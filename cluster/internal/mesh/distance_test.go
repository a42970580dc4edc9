package mesh

import (
	"testing"
	"time"
)

func TestGraceFollowsLastingDistanceOnly(t *testing.T) {
	for name, c := range map[string]struct {
		pingsMs []time.Duration
		want    time.Duration
	}{
		"unknown":        {nil, 0},
		"near":           {[]time.Duration{50}, 0},
		"far":            {[]time.Duration{300}, 1250},
		"a pause":        {[]time.Duration{1, 1400, 900, 400}, 0},
		"a longer route": {[]time.Duration{1, 150, 160, 170, 180}, 500},
		"too far":        {[]time.Duration{2000}, 2000},
	} {
		var r roundTrips
		for _, ms := range c.pingsMs {
			r = r.with(ms * time.Millisecond)
		}
		if got := r.grace(); got != c.want*time.Millisecond {
			t.Errorf("%s: the grace is %v, want %d ms", name, got, c.want)
		}
	}
}
