package health

import (
	"testing"
	"time"
)

func TestOnlyLastingSlownessCounts(t *testing.T) {
	for name, c := range map[string]struct {
		slow func(second int) bool
		want bool
	}{
		"always":            {func(int) bool { return true }, true},
		"every ten seconds": {func(s int) bool { return s%10 == 0 }, true},
		"two hiccups":       {func(s int) bool { return s == 50 || s == 70 }, false},
		"a short spell":     {func(s int) bool { return s >= 50 && s < 65 }, false},
	} {
		var m Meter
		counted := false
		for second := range 120 {
			now := time.Unix(int64(second), 0)
			if m.Record(now, ms, 0); c.slow(second) {
				m.Record(now, 900*ms, 0)
			}
			counted = counted || !(Report{}).LeastWriteTime(m.Lasting(now), 0, 0).Harmless()
		}
		if counted != c.want {
			t.Errorf("%s: counted is %v", name, counted)
		}
	}
}

func TestLoadIsNoSlowness(t *testing.T) {
	if got := (Report{}).LeastWriteTime(200*ms, 200*ms, 20*ms); !got.Harmless() {
		t.Errorf("with a busy CPU, %v", got)
	}
	var m Meter
	now := time.Unix(0, 0)
	m.Record(now, 0, 10*minBytesPerSecond)
	if loaded, idle := m.Distance(now, 200*ms, ms), m.Distance(now.Add(time.Minute), 200*ms, ms); loaded != ms || idle != 200*ms {
		t.Errorf("the distance is %v under load, and %v without", loaded, idle)
	}
}
