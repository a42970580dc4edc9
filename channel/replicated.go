package channel

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// Proposer commits commands to the replicated log. Each error wraps exactly one of
// [fsm.ErrNotApplied], [fsm.ErrUnknown] and [fsm.ErrClosed].
type Proposer interface {
	Do(ctx context.Context, c *fsm.Command) (fsm.Result, error)
}

// ReplicatedStore is a [Store] that keeps a channel's claims on deduplication keys in the cluster's
// replicated state.
type ReplicatedStore struct{ proposer Proposer }

// NewReplicatedStore returns a store that sends its commands through p.
func NewReplicatedStore(p Proposer) *ReplicatedStore { return &ReplicatedStore{p} }

func command(op fsm.Op, c Claim, window time.Duration) *fsm.Command {
	return &fsm.Command{
		Op: op, Name: c.Channel, Key: c.Key, Owner: c.Owner, WindowSeconds: uint32(window / time.Second),
		MaxKeys: math.MaxUint32, // no quota; only the memory of the nodes limits the keys
	}
}

// Claim implements [Store].
func (s *ReplicatedStore) Claim(ctx context.Context, c Claim, t Terms) (Decision, error) {
	cmd := command(fsm.OpClaim, c, t.Window)
	cmd.LapseMs = uint32(t.Lapse.Milliseconds())
	r, err := s.proposer.Do(ctx, cmd)
	if err != nil {
		return Decision{}, err
	}
	return decide(r)
}

// fullNodeError reports that a node has no room for another key.
type fullNodeError struct{ node *fsm.FullNode }

func (e fullNodeError) Error() string { return fmt.Sprintf("%v: %v", e.node, errNoCapacity) }

func (fullNodeError) Unwrap() error { return errNoCapacity }

// decide converts the state machine's result for a claim to a decision.
func decide(r fsm.Result) (Decision, error) {
	switch r.Code {
	case fsm.CodeOK:
		return Decision{Verdict: Claimed}, nil
	case fsm.CodeDuplicate:
		return Decision{Verdict: Duplicate, Holder: r.Holder}, nil
	case fsm.CodeClaimInFlight:
		return Decision{Verdict: InFlight, RetryAfter: time.Duration(r.RetryAfterMs) * time.Millisecond, Holder: r.Holder}, nil
	case fsm.CodeDocumentNotFound:
		return Decision{}, errRemoved
	}
	if full := r.FullNode(); full != nil {
		return Decision{}, fullNodeError{full}
	}
	return Decision{}, fmt.Errorf("the claim was rejected with code %d: %w", r.Code, fsm.ErrNotApplied)
}

// Settle implements [Store].
func (s *ReplicatedStore) Settle(ctx context.Context, c Claim, window time.Duration) error {
	cmd := command(fsm.OpSettleClaim, c, window)
	cmd.SettledAs = c.SettledAs
	return s.end(ctx, cmd)
}

// Release implements [Store].
func (s *ReplicatedStore) Release(ctx context.Context, c Claim) error {
	return s.end(ctx, command(fsm.OpReleaseClaim, c, 0))
}

// end proposes a command that marks a claimed key as processed or frees it. It returns ErrClaimLost if the
// state machine rejects the command, for example because the channel has been deleted.
func (s *ReplicatedStore) end(ctx context.Context, cmd *fsm.Command) error {
	r, err := s.proposer.Do(ctx, cmd)
	switch {
	case err != nil:
		return err
	case r.Code != fsm.CodeOK:
		return ErrClaimLost
	}
	return nil
}

// ClaimAndAppend implements [atomicStore], in one log entry.
func (s *ReplicatedStore) ClaimAndAppend(ctx context.Context, c Claim, t Terms, m Message) (Decision, error) {
	cmd := command(fsm.OpClaimAndSend, c, t.Window)
	cmd.Trace, cmd.StoresVersion = traceOf(ctx), c.storesVersion
	m.fill(cmd)
	r, err := s.proposer.Do(ctx, cmd)
	if err != nil {
		return Decision{}, err
	}
	switch r.Code {
	case fsm.CodeOK, fsm.CodeDuplicate, fsm.CodeClaimInFlight, fsm.CodeDocumentNotFound:
		return decide(r)
	case fsm.CodeVersionConflict:
		return Decision{}, errStoreChanged
	default:
		return Decision{}, &StepError{Err: refusedMessage(&r, m)}
	}
}

// Append returns a function for [Env.Append] that sends messages through p.
func Append(p Proposer) func(ctx context.Context, m Message) error {
	return func(ctx context.Context, m Message) error {
		cmd := &fsm.Command{Op: fsm.OpSend, Trace: traceOf(ctx)}
		m.fill(cmd)
		r, err := p.Do(ctx, cmd)
		switch {
		case err != nil:
			return unsentMessage(err)
		case r.Code != fsm.CodeOK:
			return refusedMessage(&r, m)
		}
		return nil
	}
}

// unsentMessage returns the error with which a channel's step fails if the cluster did not confirm the
// command that stores a message.
func unsentMessage(err error) error {
	if errors.Is(err, fsm.ErrUnknown) {
		return temporaryf("it is unknown whether the message was stored")
	}
	if isWithdrawn(err) {
		return temporaryError{err}
	}
	return temporaryf("the cluster cannot accept messages right now")
}

// refusedMessage returns the step error for a message that a queue or topic rejected. An error
// about the state of the target or its spool counts as temporary, because an operator can correct it.
func refusedMessage(r *fsm.Result, m Message) error {
	switch r.Code {
	case fsm.CodeQueueNotFound, fsm.CodeTopicNotFound, fsm.CodeSpoolNotFound:
		return temporaryf("%s does not exist in spool %s", m.target(), m.Spool)
	case fsm.CodeNoSubscription:
		return temporaryf("topic %s has no active subscription, or it has requireMatch and no active subscription matches the message", m.Topic)
	case fsm.CodeCopiesTooLarge:
		return fmt.Errorf("the copies for the subscriptions of topic %s are larger than %d bytes together", m.Topic, r.Max)
	case fsm.CodeQueueDeleting:
		return temporaryf("queue %s is being deleted", m.Queue)
	case fsm.CodeSpoolFull:
		if full := r.FullNode(); full != nil {
			return temporaryf("%v", full)
		}
		return temporaryf("spool %s is full", m.Spool)
	case fsm.CodeSpoolSuspended:
		return temporaryf("spool %s is suspended", m.Spool)
	default:
		return fmt.Errorf("%s rejected the message (code %d)", m.target(), r.Code)
	}
}
