package propose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
)

// These errors reject a command before it enters any log. The node returns them to the caller without
// retrying, whereas it retries a command that got [fsm.ErrNoLeader] or a [VersionUndecided].
//
// ErrBusy has one exception. A single call can carry more commands than fit in the leader's queue, so if
// only the last commands of a call got ErrBusy, the node submits those again (see [call.again]).
var (
	ErrBusy        error = fsm.NotAppliedError("too many commands are waiting")
	ErrDiskFull    error = fsm.NotAppliedError("a node's disk is nearly full. The cluster's status says which, and what to do")
	errCancelled   error = fsm.NotAppliedError("the request timed out or was cancelled while it waited for the leader")
	errNotAdmitted error = fsm.NotAppliedError("too many commands are waiting ahead of this request")
	ErrClocks      error = fsm.NotAppliedError("the clocks of its nodes disagree")
	ErrCritical    error = fsm.NotAppliedError("a node has almost no memory left. Plain receives and settlements still work, and free memory")
	errUnexplained error = fsm.NotAppliedError("the leader rejected the request without saying why")
)

// VersionUndecided reports that a command needs a log version that the cluster has not upgraded to,
// although no member is known to run an older version. The [Dispatcher] retries the command, because a
// member may soon report its version, or the cluster may soon upgrade.
type VersionUndecided struct{ *fsm.BehindError }

// Unwrap returns the [fsm.BehindError].
func (e VersionUndecided) Unwrap() error { return e.BehindError }

func isUndecided(err error) bool {
	_, ok := errors.AsType[VersionUndecided](err)
	return ok
}

func isBehind(err error) bool {
	_, ok := errors.AsType[*fsm.BehindError](err)
	return ok
}

// Translate converts the error of a Raft proposal into one of this package's errors. No other function
// interprets Raft's errors.
//
// In Raft v1.8.0, three errors of a future prove that its entry was never appended:
//
//   - ErrNotLeader comes from a follower, a candidate or a leader that is stepping down.
//   - ErrLeadershipTransferInProgress comes from a leader during a transfer.
//   - ErrEnqueueTimeout means that Raft never accepted the proposal.
//
// Any other error may occur after the entry has reached the disk or a follower.
func Translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fsm.ErrNoLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrBusy
	default:
		return fmt.Errorf("%w: %w", fsm.ErrUnknown, err)
	}
}

// Unknown returns an [fsm.ErrUnknown] with a reason.
func Unknown(why string) error { return fmt.Errorf("%w: %s", fsm.ErrUnknown, why) }

// outcomeCode is the wire encoding of a command's outcome.
type outcomeCode uint8

const (
	outcomeResult    outcomeCode = 0
	outcomeNotLeader outcomeCode = 1 // The command is in no log, and may be retried.
	outcomeRefused   outcomeCode = 2 // The command is in no log.
	outcomeUnknown   outcomeCode = 3
	// The code outcomeFirstCause+i means the same as outcomeRefused, with the cause refusalCauses[i].
	outcomeFirstCause outcomeCode = 4
)

// refusalCauses lists the errors that a leader can report as the cause of a refusal.
// The order of the list is part of the peer protocol.
var refusalCauses = [...]error{ErrBusy, ErrDiskFull, ErrClocks, ErrCritical}

func codeOf(err error) outcomeCode {
	switch {
	case err == nil:
		return outcomeResult
	case err == fsm.ErrNoLeader, errors.Is(err, fsm.ErrClosed), isBehind(err):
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
		return fsm.ErrNoLeader
	case outcomeRefused:
		return errUnexplained
	}
	if i := int(c) - int(outcomeFirstCause); i >= 0 && i < len(refusalCauses) {
		return refusalCauses[i]
	}
	return Unknown("the leader does not know the outcome")
}

// Cancelled returns the error for a request whose context ended before it could change
// anything.
func Cancelled(ctx context.Context) error {
	return fmt.Errorf("%w: %w", errCancelled, context.Cause(ctx))
}

// unknownOutcome returns the error for a request whose context ended while it could still take
// effect.
func unknownOutcome(ctx context.Context) error {
	return fmt.Errorf("%w: %w", fsm.ErrUnknown, context.Cause(ctx))
}
