package checker

import (
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// channelLapse is the minimum time for which a deduplication key stays reserved (claimed) after a node has
// started to process it in a channel, even if that node dies. A reservation lasts for the channel's
// timeout plus a margin. Processing starts before the timeout ends, so at least the margin is left at that
// moment. channelLapse equals that margin.
const channelLapse = int64(10 * time.Second)

// channelKey holds the operations on one deduplication key of a channel.
type channelKey struct {
	key      string
	requests []*history.Op          // the deliveries, sorted by start time
	runs     []*history.Op          // the channel's requests to the harness's backend, each of which processes the key; sorted by start time
	attempts map[string]*history.Op // deliveries by payload
}

// checkChannels checks how a channel deduplicates incoming events by their keys. It verifies that a
// completed key is not processed again, that a rejected event is not processed, that no key is processed
// twice at the same time, and that only processed keys are reported as completed.
//
// It is not a violation in itself if a key is processed successfully twice. A node can die after the
// backend that the channel calls has reported success, but before the node has recorded the key as
// completed. The cluster then never learns of the first success.
func checkChannels(x *index, r *report) {
	keys := channelKeys(x.h)
	r.Checked = len(keys)
	for _, k := range keys {
		checkDone(r, k)
		for i, run := range k.runs {
			if a := k.attempts[run.Payload]; a != nil && a.Outcome == history.Refused {
				r.add("ran-though-refused", fmt.Sprintf("a delivery of %s got status %d but was processed", k.key, a.Status), a, run)
			}
			checkNoOverlap(x, r, k, run, k.runs[i+1:])
		}
	}
}

func channelKeys(h *history.History) (keys []*channelKey) {
	byKey := map[string]*channelKey{}
	for _, o := range h.Ops {
		if o.Kind != history.Deliver && o.Kind != history.Step {
			continue
		}
		k := byKey[o.Key]
		if k == nil {
			k = &channelKey{key: o.Key, attempts: map[string]*history.Op{}}
			byKey[o.Key] = k
			keys = append(keys, k)
		}
		if o.Kind == history.Step {
			k.runs = append(k.runs, o)
			continue
		}
		k.requests = append(k.requests, o)
		k.attempts[o.Payload] = o
	}
	return keys
}

// checkDone finds the first response in which the channel reports the deduplication key k as processed. It
// verifies that the channel's backend processed the key before that response and never after it.
func checkDone(r *report, k *channelKey) {
	var done *history.Op
	for _, o := range k.requests {
		if (o.Outcome == history.OK || o.ErrorKind == "duplicate") && (done == nil || o.End < done.End) {
			done = o
		}
	}
	if done == nil {
		return
	}
	if !slices.ContainsFunc(k.runs, func(run *history.Op) bool { return run.Outcome == history.OK && run.Start < done.End }) {
		r.add("done-without-a-run", fmt.Sprintf("%s was reported as processed, but its backend never processed it", k.key), done)
	}
	for _, run := range k.runs {
		if run.Start > done.End {
			r.add("ran-again", fmt.Sprintf("%s was reported as processed and was then processed again", k.key), done, run)
		}
	}
}

// checkNoOverlap verifies that a channel does not process one deduplication key twice at the same time.
// The parameter run is one request from the channel to the harness's backend, and later holds the
// subsequent ones for the same key. None of those may start while run is in progress, unless run's
// exclusive hold on the key may have expired (see channelLapse). The check is skipped if the backend sent
// no response to run, because the channel may have given up on that request before the backend recorded
// its end.
func checkNoOverlap(x *index, r *report, k *channelKey, run *history.Op, later []*history.Op) {
	if run.Status == 0 {
		return
	}
	for _, other := range later {
		if other.Start < run.End && other.Start < run.Start+channelLapse-x.tolerance {
			r.add("ran-beside", fmt.Sprintf("%s was processed twice at the same time", k.key), run, other)
		}
	}
}
