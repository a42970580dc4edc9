package faulttest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// storeWait is how long a held send gets to fill the quota. One that has only duplicates never does.
const storeWait = 2 * time.Second

// partialBatches is the second run of the case "items". A real quota lets each of the first nine requests store one
// message, so its other items fail. A lasting quota would fail the next SQS batch as a whole, and the producer's exit
// would then hide the items that it had ignored.
var partialBatches = producerCase{
	name: caseItems, kind: partial, mayGiveUp: true, steps: slices.Repeat([]step{{holdsResponse: true}}, 9),
	loses:   "A batch that is stored in part counts as a success. Check each item, or the list Failed of SQS and SNS, also after a retry.",
	repeats: "A batch that is stored in part is sent again as a whole. Retry only the failed items, or keep their keys.",
}

// addPartialBatches takes the passed first run of the case "items", and returns the weaker result of both runs.
func (t *Producer) addPartialBatches(ctx context.Context, first Result) (second Result, err error) {
	if t.cluster != nil {
		second, err = t.runCase(ctx, partialBatches)
	} else {
		second, err = t.runInOwnSpool(ctx, partialBatches)
	}
	switch {
	case err != nil:
		return second, err
	case second.Injected == 0:
		first.Reason = "No batch could fail in part. With --api, the key must be able to create a spool, and the producer must use SPOOLER_SPOOL."
		first.Outcome, first.Passed = outcomeLeftOut, false
	case !second.Passed:
		return second, nil
	case second.Differs():
		first.Reason = strings.TrimSpace(fmt.Sprintf("%s At a real quota, it stored %d lines and reported the failure.", first.Reason, second.Stored))
	}
	return first, nil
}

// runInOwnSpool runs a case whose quota would affect the user's other queues. The result is zero if the cluster
// refuses the spool.
func (t *Producer) runInOwnSpool(ctx context.Context, c producerCase) (result Result, err error) {
	own, target := *t, *t.Target
	own.Target, target.Spool = &target, "faults-test-"+rand.Text()
	if target.Admin, err = target.AdminOf(target.Spool); err != nil {
		return result, err
	}
	cleaning, cancel := exit.Outlive(ctx, cleanUpFor)
	defer cancel()
	if _, err = target.Admin.CreateSpool(cleaning, target.Spool, client.SpoolSettings{}); errors.Is(err, client.Refused) {
		return result, nil
	} else if err != nil {
		return result, err
	}
	result, err = own.runCase(ctx, c)
	if failed := removeSpool(cleaning, target.Admin, target.Spool); failed != nil {
		t.Warn(fmt.Sprintf("the spool %s could not be removed: %v", target.Spool, failed))
	}
	return result, err
}

// removeSpool also removes the queues that the producer has created.
func removeSpool(ctx context.Context, admin *client.Client, spool string) error {
	if _, err := admin.UpdateSpool(ctx, spool, client.SpoolSettings{Suspended: new(true)}); err != nil {
		return err
	}
	return admin.DeleteSuspendedSpool(ctx, spool)
}

func (r *producerRun) setQuota(ctx context.Context, messages int64) error {
	r.quota = messages
	return awaitCluster(ctx, func() error {
		_, err := r.Target.Admin.UpdateSpool(ctx, r.Target.Spool, client.SpoolSettings{MaxMessages: &messages})
		return err
	})
}

// leaveRoomForOne waits until the current quota is used up, and then allows one more message.
func (r *producerRun) leaveRoomForOne(ctx context.Context) error {
	for until := time.Now().Add(storeWait); ; time.Sleep(watchPause) {
		spool, err := r.Target.Admin.Spool(ctx, r.Target.Spool)
		if err != nil {
			return err
		}
		if spool.Usage.Messages >= r.quota || time.Now().After(until) {
			return r.setQuota(ctx, spool.Usage.Messages+1)
		}
	}
}

// moveQuota prepares the quota for the next send, before the producer gets the response to the held one.
func (r *producerRun) moveQuota(ctx context.Context, now placed) error {
	r.metQuota = true
	err := r.leaveRoomForOne(ctx)
	if isLast := len(r.script.steps) == 1; err == nil && isLast {
		err = r.setQuota(ctx, 0)
	}
	return cmp.Or(err, r.script.advance(ctx, now))
}
