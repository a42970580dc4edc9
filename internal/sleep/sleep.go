// Package sleep provides a pause that a context can interrupt.
package sleep

import (
	"context"
	"time"
)

// For waits until d has passed or ctx has ended. It reports whether ctx is still active.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
