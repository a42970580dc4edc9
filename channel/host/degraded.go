package host

import (
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

// failureLasts is how long a channel's store of deduplication keys counts as failing after an error. The
// period ends sooner if a delivery succeeds in claiming a key.
const failureLasts = time.Minute

// failure is the latest error of a channel's store.
type failure struct {
	err error
	at  time.Time
}

// observe counts something that happened to a deduplication key of the named channel, such as a claim or a
// release. It also tracks whether the channel's key store is failing.
func (h *Host) observe(name string, e channel.Event, err error) {
	h.metrics.observe(name, e)
	x := h.table.Load().channels[name]
	switch {
	case x == nil:
	case err != nil:
		x.failure.Store(&failure{err, time.Now()})
	case e == channel.EventClaimed && x.failure.Load() != nil:
		x.failure.Store(nil)
	}
}

// degraded returns the reason why a loaded channel cannot deduplicate deliveries as configured,
// or "" if it can.
func (x *hosted) degraded() (reason, detail string) {
	if x.channel == nil || x.conn == nil {
		return "", ""
	}
	if reason, detail := x.previousFailure(); reason != "" && x.conn.lastError.Load() == nil {
		return reason, detail
	}
	if f := x.failure.Load(); f != nil && time.Since(f.at) < failureLasts {
		detail = describe(f.err)
	} else if lastError := x.conn.lastError.Load(); lastError != nil {
		detail = describe(*lastError)
	}
	switch {
	case detail != "" && x.channel.Unchecked():
		return "its key store is failing: deliveries are not checked for duplicates", detail
	case detail != "":
		return "its key store is failing: deliveries with a key are rejected", detail
	case x.problem.reason != "":
		return x.problem.reason + ": keys are kept in this node's memory, and earlier keys are not checked", x.problem.detail
	case x.evictedRecently():
		return "its key store has evicted keys: some duplicates may not be detected",
			"an eviction was last noticed at " + x.evictions().noticed.UTC().Format(time.RFC3339)
	}
	return "", ""
}

// logDegraded logs whenever a channel becomes degraded, recovers or gets a warning.
func (h *Host) logDegraded() {
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	type health struct{ reason, warning string }
	var before map[string]health
	for {
		select {
		case <-tick.C:
		case <-h.stop:
			return
		}
		now := map[string]health{}
		for name, x := range h.table.Load().channels {
			log := h.config.Logger.With("channel", name)
			reason, detail := x.degraded()
			is, was := health{reason, x.warning()}, before[name]
			now[name] = is
			switch {
			case is.reason == was.reason:
			case is.reason != "":
				log.Error("a channel is degraded: "+reason, "detail", detail)
			case x.channel != nil:
				log.Info("a channel's key store works again")
			}
			if is.warning != "" && is.warning != was.warning {
				log.Warn("a channel's keys are at risk", "warning", is.warning)
			}
		}
		before = now
	}
}
