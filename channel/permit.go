package channel

import (
	"context"
	"errors"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
)

// LoadedFrom tells the channel the version of the document that holds its configuration. A delivery then
// starts no step once the cluster has replaced that version, and stops once the cluster has deleted the channel
// or retired the delivery's secret, even if this node has not learned of that. Call it before the first
// delivery, and only if [Env.Read] is set.
func (ch *Channel) LoadedFrom(version uint64) {
	ch.permit = fsm.PermitOf(fsm.ChannelDocument, ch.name, version)
}

// pass is a delivery's permission to run one channel. It implements [permit.Holder].
type pass struct {
	ch      *Channel
	permit  fsm.Permit
	request *Delivery // nil for a record or a call from another channel, which are not authenticated
	arrived time.Time

	load          *load
	effectsBefore int  // the load's effects when it entered the channel
	outdated      bool // the channel was replaced before any of its steps had an effect
}

func (ch *Channel) newPass(l *load, request *Delivery) *pass {
	return &pass{ch: ch, permit: ch.permit, request: request, arrived: ch.env.Now(), load: l, effectsBefore: l.effects}
}

// in returns a context in which the cluster does only what the channel's current configuration allows.
func (p *pass) in(ctx context.Context) context.Context {
	if p.permit == (fsm.Permit{}) {
		return ctx
	}
	return permit.With(ctx, p)
}

func (p *pass) Permit() fsm.Permit { return p.permit }

// Renew ends a delivery that meets a change before its first effect, so that it can start again. After that
// effect, the delivery goes on with the steps that it began with, if the current configuration would
// authenticate it too.
func (p *pass) Renew(ctx context.Context) error {
	begun := p.load.effects > p.effectsBefore
	a, err := p.ch.env.Read(ctx, fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument, Name: p.ch.name})
	switch {
	case err != nil && begun:
		return err
	case err != nil:
		return p.outdate()
	case len(a.Documents) == 0:
		return permit.Withdrawn{Refusal: NotFound()}
	}
	current := a.Documents[0]
	renewed := fsm.PermitOf(fsm.ChannelDocument, p.ch.name, current.Version)
	if err := p.authenticate(current.Document); err != nil {
		return permit.Withdrawn{Refusal: err}
	}
	if renewed != p.permit && !begun {
		return p.outdate()
	}
	p.permit = renewed
	return nil
}

// outdate refuses the delivery. The cause tells an ingress that its successor will read the record.
func (p *pass) outdate() error {
	p.outdated = true
	return permit.Withdrawn{Refusal: &Refusal{
		Status: 503, Kind: KindQuarantined, RetryAfter: defaultRetryAfter, Cause: ErrReplaced,
		Message: "The channel has changed, and this node has not loaded its new configuration yet. Nothing was processed. Retry after the time in Retry-After.",
	}}
}

// authenticate checks the delivery's signature, or its lack of one, against a configuration.
func (p *pass) authenticate(document string) error {
	d := p.request
	if d == nil {
		return nil
	}
	config, err := Parse([]byte(document))
	if err != nil || config.Signature.Missing() != nil {
		return cannotAuthenticate()
	}
	if config.Signature == nil {
		if d.Webhook {
			return badSignature("The channel no longer accepts a signature in place of an API key")
		}
		return nil
	}
	got, err := config.Signature.read(d.Header, p.arrived)
	if err == nil {
		_, err = config.Signature.check(got, d.Body)
	}
	return err
}

func cannotAuthenticate() *Refusal {
	return &Refusal{
		Status: 503, Kind: KindQuarantined, RetryAfter: defaultRetryAfter,
		Message: "The channel has changed, and this node cannot load its new configuration. Nothing was processed. Check the channel's status, and retry after the time in Retry-After.",
	}
}

func isWithdrawn(err error) bool { return errors.Is(err, permit.ErrWithdrawn) }

// refusalIfWithdrawn replaces the error of a delivery that lost its permission before any step had run. The
// client then gets the same response as from a node that already knew.
func (l *load) refusalIfWithdrawn(err error) error {
	if w, ok := errors.AsType[permit.Withdrawn](err); ok && l.effects == 0 {
		return w.Refusal
	}
	return err
}
