package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
)

// These errors reject a command before it enters any log. A command that got errNotLeader or a
// [versionUndecided] may be retried. The other errors are final.
var (
	errNotLeader   error = fsm.ErrNoLeader
	errBusy        error = fsm.NotAppliedError("too many commands are waiting")
	errDiskFull    error = fsm.NotAppliedError("the leader's disk is nearly full")
	errCancelled   error = fsm.NotAppliedError("the request timed out or was cancelled while it waited for the leader")
	errClocks      error = fsm.NotAppliedError("the clocks of its nodes disagree")
	errCritical    error = fsm.NotAppliedError("a node has almost no memory left. Plain receives and settlements still work, and free memory")
	errUnexplained error = fsm.NotAppliedError("the leader rejected the request without saying why")
)

// versionUndecided is an [fsm.BehindError] for which no member is known to run an older version.
// It may end in a moment, when a member reports its version or the cluster adopts one.
type versionUndecided struct{ *fsm.BehindError }

func (e versionUndecided) Unwrap() error { return e.BehindError }

func isUndecided(err error) bool {
	_, ok := errors.AsType[versionUndecided](err)
	return ok
}

func isBehind(err error) bool {
	_, ok := errors.AsType[*fsm.BehindError](err)
	return ok
}

// translate converts the error of a Raft proposal into one of this package's errors. No other
// function interprets Raft's errors.
//
// In Raft v1.8.0, a future returns three errors only before its entry is appended. ErrNotLeader
// comes from followers, candidates and a leader that is stepping down.
// ErrLeadershipTransferInProgress comes from a leader during a transfer. ErrEnqueueTimeout
// means that Raft never accepted the proposal. Any other error may occur after the entry has
// reached the disk or a follower.
func translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errNotLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return errBusy
	default:
		return fmt.Errorf("%w: %w", fsm.ErrUnknown, err)
	}
}

// explain returns the error of a request's last attempt. For errNotLeader it adds the actual cause,
// because this node may well know a leader.
func (n *Node) explain(err error) error {
	leader := n.raft.leaderID()
	if err != errNotLeader || leader == "" {
		return err
	}
	cause := "is not accepting requests"
	switch v, up := n.mesh.view(leader); {
	case leader != n.self && !up:
		cause = "cannot be reached from this node"
	case v.Full, leader == n.self && n.capacity.disk.full.Load():
		cause = "has a full disk and is transferring leadership"
	case leader != n.self:
	case !n.raft.serving():
		cause = "is still taking over or transferring leadership"
	case !n.clock.steady.trusted():
		cause = "has not compared its clock with a quorum yet"
	default:
		cause = "gets no confirmation from a quorum"
	}
	return leaderError{fsm.NotAppliedError("the leader, " + leader.Node() + ", " + cause)}
}

// leaderError is an errNotLeader with a more exact cause.
type leaderError struct{ fsm.NotAppliedError }

func (e leaderError) Unwrap() []error { return []error{e.NotAppliedError, errNotLeader} }

// unknown returns an [fsm.ErrUnknown] with a reason.
func unknown(why string) error { return fmt.Errorf("%w: %s", fsm.ErrUnknown, why) }

// outcomeCode is the wire encoding of a command's outcome.
type outcomeCode uint8

const (
	outcomeResult    outcomeCode = 0
	outcomeNotLeader outcomeCode = 1 // The command is in no log, and may be retried.
	outcomeRefused   outcomeCode = 2 // The command is in no log.
	outcomeUnknown   outcomeCode = 3
	// outcomeFirstCause and the codes after it are outcomeRefused with one of refusalCauses.
	outcomeFirstCause outcomeCode = 4
)

// refusalCauses lists the errors that a leader reports to followers that know
// [explainedRefusals]. Their order is part of the peer protocol.
var refusalCauses = [...]error{errBusy, errDiskFull, errClocks, errCritical}

const explainedRefusals fsm.Version = 28

func codeOf(err error) outcomeCode {
	switch {
	case err == nil:
		return outcomeResult
	case err == errNotLeader, errors.Is(err, fsm.ErrClosed), isBehind(err):
		return outcomeNotLeader
	case errors.Is(err, fsm.ErrNotApplied):
		if i := slices.IndexFunc(refusalCauses[:], func(cause error) bool { return errors.Is(err, cause) }); i >= 0 {
			return outcomeFirstCause + outcomeCode(i)
		}
		return outcomeRefused
	default:
		return outcomeUnknown
	}
}

func (c outcomeCode) err() error {
	switch c {
	case outcomeResult:
		return nil
	case outcomeNotLeader:
		return errNotLeader
	case outcomeRefused:
		return errUnexplained
	}
	if i := int(c) - int(outcomeFirstCause); i >= 0 && i < len(refusalCauses) {
		return refusalCauses[i]
	}
	return unknown("the leader does not know the outcome")
}

// cancelled returns the error for a request whose context ended before it could change
// anything.
func cancelled(ctx context.Context) error {
	return fmt.Errorf("%w: %w", errCancelled, context.Cause(ctx))
}

// unknownOutcome returns the error for a request whose context ended while it could still take
// effect.
func unknownOutcome(ctx context.Context) error {
	return fmt.Errorf("%w: %w", fsm.ErrUnknown, context.Cause(ctx))
}
