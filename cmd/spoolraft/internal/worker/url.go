package worker

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/push"
)

// settleFailover is how long a settlement waits for a silent node before it tries the next one.
const settleFailover = 2 * time.Second

// postTo returns the handler of "spoolraft work --url". The first stop signal ends signaled, and the second
// ends aborted.
func (w *Worker) postTo(signaled, aborted context.Context, service *push.Service, api *client.Client) func(context.Context, *client.Delivery) error {
	settler := api.WithRetries(client.DefaultRetryFor, settleFailover, w.NoteRetry)
	return client.WithResult(func(ctx context.Context, d *client.Delivery) ([]byte, error) {
		posting, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(aborted, cancel)()
		w.started.Add(1)
		settle, err := service.Post(posting, signaled, d)
		switch {
		case settle.Result != nil:
			return *settle.Result, nil
		case settle.Op == client.OpFail:
			return nil, client.Permanent(err)
		case err == nil, ctx.Err() != nil, settle.Op == client.OpNack && settle.Delay == 0:
			return nil, err
		case aborted.Err() != nil:
			return nil, releaseDelivery(ctx, api, d)
		}
		if failure := settleFailure(ctx, settler, settle); failure != nil {
			w.noteOutage(failure)
			return nil, err
		}
		if settle.Op == client.OpNack {
			w.noteFailure(d, err)
		} else if w.serviceOutages.Allow(outageLogEvery) {
			w.log.Warn("the service is failing, so messages return to the queue without using a retry", "id", d.ID, "error", err.Error())
		}
		return nil, client.ErrSettled
	})
}

// settleFailure settles a message whose request has failed. It postpones the message instead of releasing it, which keeps the
// reason and does not restart its retention.
func settleFailure(ctx context.Context, api *client.Client, s client.Settle) error {
	if s.Op == client.OpRelease {
		return api.Postpone(ctx, s.Lease, s.Delay, s.Reason)
	}
	return api.Settle(ctx, s)
}
