package imports

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// windowLookupTimeout is short, because a node has just been silent, and all may be.
const windowLookupTimeout = 5 * time.Second

// sendOrRepeat sends messages, and repeats the failed ones once if a request timed out. The client cannot do that,
// because its default timeout outlasts its retries. A shorter timeout would fail on a slow cluster, and longer retries
// could outlast the deduplication window. The repeat therefore keeps to the first half of the actual window, which
// leaves the other half for a request in flight.
func (im *importer) sendOrRepeat(ctx context.Context, messages []client.Message) ([]client.Result, error) {
	began := time.Now()
	results, err := im.sendBatch(ctx, messages)
	mayRepeat := im.RepeatsTimeouts && slices.ContainsFunc(results, timedOut) && !slices.ContainsFunc(messages, lacksKey)
	if !mayRepeat {
		return results, err
	}
	ctx, cancel := context.WithDeadline(ctx, began.Add(im.dedupWindow(ctx)/2))
	defer cancel()
	if ctx.Err() == nil {
		im.repeatFailed(ctx, messages, results)
	}
	return results, nil
}

func timedOut(r client.Result) bool {
	return errors.Is(r.Err, client.Unknown) && errors.Is(r.Err, context.DeadlineExceeded)
}

func lacksKey(m client.Message) bool { return m.Key+m.KeyHash == "" }

// dedupWindow returns the target's deduplication window, or 0 if it cannot be read, as without the read scope.
func (im *importer) dedupWindow(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, windowLookupTimeout)
	defer cancel()
	if im.to.IsTopic {
		topic, err := im.api.Topic(ctx, im.to.Name)
		if err != nil {
			return 0
		}
		return time.Duration(topic.Settings.DedupWindowSeconds) * time.Second
	}
	queue, err := im.api.Queue(ctx, im.to.Name)
	if err != nil {
		return 0
	}
	return time.Duration(queue.Settings.DedupWindowSeconds) * time.Second
}

// repeatFailed sends the failed messages again, and updates their results.
func (im *importer) repeatFailed(ctx context.Context, messages []client.Message, results []client.Result) {
	var failed []client.Message
	var positions []int
	for i, result := range results {
		if result.Err != nil {
			failed = append(failed, messages[i])
			positions = append(positions, i)
		}
	}
	im.report.clearProgress()
	term.Notef(im.report.stderr, "sending again with the same keys, because a request timed out")
	repeated, _ := im.sendBatch(ctx, failed) // Each result has its own error.
	for n, result := range repeated {
		earlier := &results[positions[n]]
		staysUnknown := result.Err != nil && errors.Is(earlier.Err, client.Unknown)
		if !staysUnknown {
			*earlier = result
		}
	}
}
