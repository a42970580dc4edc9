package sleep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, step := range []struct {
			pause, endsAt time.Duration
			active        bool
		}{{time.Second, time.Second, true}, {time.Hour, 3 * time.Second, false}, {0, 3 * time.Second, false}} {
			if active := For(ctx, step.pause); active != step.active || time.Since(start) != step.endsAt {
				t.Errorf("%+v: got %v at %v", step, active, time.Since(start))
			}
		}
	})
}
