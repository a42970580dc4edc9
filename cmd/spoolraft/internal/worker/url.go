package worker

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/push"
)

const (
	// settleFailover is how long a settlement waits for a silent node before it tries the next one.
	settleFailover = 2 * time.Second
	// upgradeCheckEvery is how often the worker tries again a request that an older cluster has rejected.
	upgradeCheckEvery = time.Minute
)

// postTo returns the handler of "spoolraft work --url". The first stop signal ends signaled, and the second
// ends aborted.
func (w *Worker) postTo(signaled, aborted context.Context, service *push.Service, api *client.Client) func(context.Context, *client.Delivery) error {
	settler := &postSettler{api: api.WithRetries(client.DefaultRetryFor, settleFailover, w.NoteRetry)}
	return func(ctx context.Context, d *client.Delivery) error {
		posting, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(aborted, cancel)()
		w.started.Add(1)
		settle, err := service.Post(posting, signaled, d)
		switch {
		case settle.Op == client.OpFail:
			return client.Permanent(err)
		case err == nil, ctx.Err() != nil, settle.Op == client.OpNack && settle.Delay == 0:
			return err
		case aborted.Err() != nil:
			return releaseDelivery(ctx, api, d)
		}
		if failure := settler.settle(ctx, settle); failure != nil {
			w.noteOutage(failure)
			return err
		}
		if settle.Op == client.OpNack {
			w.noteFailure(d, err)
		} else if w.serviceOutages.Allow(outageLogEvery) {
			w.log.Warn("the service is failing, so messages return to the queue without using a retry", "id", d.ID, "error", err.Error())
		}
		return client.ErrSettled
	}
}

// postSettler settles the messages whose requests have failed.
type postSettler struct {
	api          *client.Client
	plainUntilMs atomic.Int64 // until then, the cluster is taken to be too old for [client.Client.Postpone]
	spares       atomic.Bool  // whether the cluster is known to have the feature "sparing"
	askAtMs      atomic.Int64 // when to ask for that feature again
}

// clusterSpares reports whether the cluster dead-letters a postponed message at the end of its retention.
func (p *postSettler) clusterSpares(ctx context.Context) bool {
	if !p.spares.Load() && time.Now().UnixMilli() >= p.askAtMs.Load() {
		if features, _ := p.api.Features(ctx); slices.Contains(features, "sparing") { // Without an answer, assume an older cluster.
			p.spares.Store(true)
		}
		p.askAtMs.Store(time.Now().Add(upgradeCheckEvery).UnixMilli())
	}
	return p.spares.Load()
}

func (p *postSettler) settle(ctx context.Context, s push.Settlement) error {
	if s.Op != client.OpRelease {
		return p.api.Settle(ctx, s.Settle)
	}
	// An older cluster would delete a bad message before it has used its retries. A release restarts its retention.
	mayExpire := s.Busy || p.clusterSpares(ctx)
	if mayExpire && time.Now().UnixMilli() >= p.plainUntilMs.Load() {
		err := p.api.Postpone(ctx, s.Lease, s.Delay, s.Reason)
		if !errors.Is(err, client.Refused) || errors.Is(err, client.StaleToken) {
			return err
		}
		p.plainUntilMs.Store(time.Now().Add(upgradeCheckEvery).UnixMilli())
	}
	return p.api.Release(ctx, s.Lease, s.Delay)
}
