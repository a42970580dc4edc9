package channel

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// repeatTime is how long after its first attempt a delivery may repeat a command with an unknown outcome.
	// It covers an election, and ends before GitHub stops waiting for the response.
	repeatTime  = 8 * time.Second
	repeatPause = 20 * time.Millisecond
	// maxRepeats keeps a command that fails quickly every time from filling the log.
	maxRepeats = 4
)

// appendAtOnce reserves the deduplication key, appends the message to its queue and records the key as
// processed, all in one log entry. It ignores the on_backend_error setting, which can let a delivery
// proceed while the store of keys is unavailable. Proceeding would be pointless here: the store and the
// queue are in the same replicated state, so the queue would be unavailable too.
func (ch *Channel) appendAtOnce(ctx context.Context, store atomicStore, c Claim, l *load) error {
	if !ch.slots.take() {
		return overloaded()
	}
	defer ch.slots.give()
	to := ch.config.Steps[0].Enqueue
	m, err := ch.message(to, l)
	if err != nil {
		return err
	}
	if confirmed := ch.others.Confirmed; confirmed != nil {
		c.storesVersion = confirmed()
	}
	ctx, span := ch.startSend(ctx, to)
	decision, err := ch.claimAndAppend(ctx, store, c, m)
	endSpan(span, err)
	var step *StepError
	switch {
	case errors.As(err, &step):
		return failed(step)
	case errors.Is(err, errRemoved):
		return NotFound()
	case errors.Is(err, errStoreChanged):
		return storeDown(err)
	case errors.Is(err, fsm.ErrNotApplied), errors.Is(err, fsm.ErrClosed):
		ch.storeFailed(err)
		return storeDown(err)
	case err != nil:
		ch.storeFailed(err)
		return unconfirmed(err)
	}
	if refusal := ch.refusalOf(c, decision); refusal != nil {
		return refusal
	}
	ch.observe(EventSettled)
	return nil
}

// claimAndAppend repeats the store's command while its outcome is unknown, as after the leader's death, because
// the sender may never retry. The key makes that safe within its window.
//
// A repeat that is refused says nothing about the first attempt, so the outcome then stays unknown.
func (ch *Channel) claimAndAppend(ctx context.Context, store atomicStore, c Claim, m Message) (Decision, error) {
	begun, terms := time.Now(), ch.terms()
	d, first := store.ClaimAndAppend(ctx, c, terms, m)
	if !errors.Is(first, fsm.ErrUnknown) {
		return d, first
	}
	ctx, cancel := context.WithDeadline(ctx, begun.Add(min(repeatTime, terms.Window/2)))
	defer cancel()
	for n := 0; n < maxRepeats && sleep.For(ctx, repeatPause); n++ {
		d, err := store.ClaimAndAppend(ctx, c, terms, m)
		switch {
		case err == nil && d.Holder == c.Owner:
			return Decision{Verdict: Claimed}, nil
		case err == nil:
			return d, nil
		case isWithdrawn(err):
			return ch.outcomeBeforeWithdrawal(ctx, c, first, err)
		}
	}
	return Decision{}, first
}

// outcomeBeforeWithdrawal learns whether a delivery was stored before its permit became stale. No attempt with
// that permit can be applied any more, so the key's owner is the final answer. Starting again without it could
// store the message under a second key.
func (ch *Channel) outcomeBeforeWithdrawal(ctx context.Context, c Claim, unknown, withdrawn error) (Decision, error) {
	a, err := ch.env.Read(permit.Without(ctx), fsm.Query{Kind: fsm.QueryClaim, Name: c.Channel, Key: c.Key})
	switch {
	case err != nil, a.Code != fsm.CodeOK:
		return Decision{}, unknown
	case a.Claim != nil && a.Claim.Owner == c.Owner:
		return Decision{Verdict: Claimed}, nil
	}
	return Decision{}, withdrawn
}
