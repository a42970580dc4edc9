// Package permit carries a request's permission from the API that checked it to the node that proposes the
// request's commands and runs its queries. It travels in the context, so that no handler can forget it.
//
// An API checks a request against its own node's copy of the API keys and channels, which may be out of date.
// The node therefore attaches an [fsm.Permit] to everything that it does for the request. If the state machine
// finds the permit stale, the node asks the request's [Holder] to check again, and repeats the refused part.
package permit

import (
	"context"

	"github.com/spoolraft/spoolraft/fsm"
)

// Holder is a request that was allowed under stored documents. Only the request's own goroutine uses it.
type Holder interface {
	// Permit lists the documents under which the request was last allowed.
	Permit() fsm.Permit
	// Renew checks the request against the leader's documents, and updates the permit. The error is a
	// [Withdrawn], or that of a failed read.
	Renew(ctx context.Context) error
}

// ErrWithdrawn is the cause that a [Withdrawn] shows to clients.
const ErrWithdrawn fsm.NotAppliedError = "its API key or channel no longer permits this request"

// Withdrawn reports that a command or query was refused because its request is no longer allowed. It wraps
// [ErrWithdrawn].
type Withdrawn struct {
	Refusal error // what the holder's API responds to a request that it does not allow
}

func (Withdrawn) Error() string { return string(ErrWithdrawn) }

// Unwrap returns [ErrWithdrawn].
func (Withdrawn) Unwrap() error { return ErrWithdrawn }

type contextKey struct{}

// With returns a context for work that needs the permission of h, and also any that ctx carries.
func With(ctx context.Context, h Holder) context.Context {
	if outer := Of(ctx); outer != nil {
		h = both{outer, h}
	}
	return context.WithValue(ctx, contextKey{}, h)
}

// Without returns a context for work that must go on even if the request is no longer allowed, such as
// releasing what the request holds.
func Without(ctx context.Context) context.Context { return context.WithValue(ctx, contextKey{}, nil) }

// Of returns the holder of a context, or nil.
func Of(ctx context.Context) Holder {
	h, _ := ctx.Value(contextKey{}).(Holder)
	return h
}

// Renew renews the permit of a context that has a holder.
func Renew(ctx context.Context) error { return Of(ctx).Renew(Without(ctx)) }

type both [2]Holder

func (b both) Permit() fsm.Permit { return b[0].Permit().And(b[1].Permit()) }

func (b both) Renew(ctx context.Context) error {
	if err := b[0].Renew(ctx); err != nil {
		return err
	}
	return b[1].Renew(ctx)
}

// Confirmer is a node that can check a permit for work that needs neither the log nor the leader.
type Confirmer interface {
	// ConfirmPermit returns a [Withdrawn] if the leader can be reached, and finds that the request of ctx is no
	// longer allowed. Otherwise it returns nil, because such work stays available at a node that is cut off.
	ConfirmPermit(ctx context.Context) error
}
