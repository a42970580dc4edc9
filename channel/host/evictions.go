package host

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

// evictions is a store's latest report about deduplication keys that it dropped before their window ended.
type evictions struct {
	channel.Evictions
	noticed time.Time // when a check last found that Total had grown; zero if never
}

// checkEvictions asks the store whether it has evicted keys. Only one goroutine calls it at a time. If the
// store does not respond, the previous report is kept.
func (c *connection) checkEvictions(ctx context.Context) {
	store, ok := c.store.(channel.EvictingStore)
	if !ok {
		return
	}
	report, err := store.Evictions(ctx)
	if err != nil {
		return
	}
	now := &evictions{Evictions: report}
	// The first check cannot tell when earlier evictions happened. It treats them as recent, unless the
	// store's current settings prevent evictions.
	evicted := report.Possible
	if before := c.evictions.Load(); before != nil {
		// A lower total counts as a change too, because a restart of the store resets its eviction count.
		now.noticed, evicted = before.noticed, report.Total != before.Total
	}
	if evicted && report.Total > 0 {
		now.noticed = time.Now()
	}
	c.evictions.Store(now)
}

// warning returns a warning if the channel's store may evict deduplication keys before their window ends,
// or "" if the store has reported no such risk.
func (x *hosted) warning() string {
	if e := x.evictions(); e != nil {
		return e.Warning
	}
	return ""
}

// evictedRecently reports whether the store may have evicted a key whose deduplication window has not
// ended yet.
func (x *hosted) evictedRecently() bool {
	e := x.evictions()
	return e != nil && !e.noticed.IsZero() && time.Since(e.noticed) < x.config.Deduplication.Window
}

func (x *hosted) evictions() *evictions {
	if x.conn == nil {
		return nil
	}
	return x.conn.evictions.Load()
}
