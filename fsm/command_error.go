package fsm

import (
	"errors"
	"fmt"
	"strings"
)

// These errors describe a proposal that produced no [Result]. Every failure of consensus
// matches exactly one of them.
var (
	// ErrNotApplied means that the command has had no effect and never will. Either it entered no log, or the
	// machine refused each of its entries with [CodeStalePermit] or [CodeCatchingUp]. A node proposes a command again
	// only while this holds, so a command can be in the log several times, but takes effect at most once.
	ErrNotApplied = errors.New("not applied")
	// ErrUnknown means that the command may have been applied, or may still be.
	ErrUnknown = errors.New("outcome unknown")
	// ErrClosed means that this node is shutting down. It gives the same guarantee as [ErrNotApplied].
	ErrClosed = errors.New("closed")
)

// NotAppliedError is an [ErrNotApplied] with a cause that may be shown to clients. The cause is a
// clause that can follow "because".
type NotAppliedError string

func (e NotAppliedError) Error() string { return ErrNotApplied.Error() + ": " + string(e) }

// Unwrap returns [ErrNotApplied].
func (e NotAppliedError) Unwrap() error { return ErrNotApplied }

// Causes that both the cluster and the APIs report.
const (
	ErrNoLeader     NotAppliedError = "no leader is known to this node"
	ErrNoState      NotAppliedError = "this node has not received the cluster's state yet"
	ErrShuttingDown NotAppliedError = "this node is shutting down"
)

// CauseOf returns what a client may be told about a request that was not applied.
func CauseOf(err error) string {
	if cause, ok := errors.AsType[NotAppliedError](err); ok {
		return string(cause)
	}
	if behind, ok := errors.AsType[*BehindError](err); ok && len(behind.Nodes) > 0 {
		return "an earlier version runs on " + strings.Join(behind.Nodes, ", ")
	} else if ok {
		return "it has not finished an upgrade that this request needs"
	}
	if errors.Is(err, ErrClosed) {
		return string(ErrShuttingDown)
	}
	return "this node cannot process the request right now"
}

// BehindError is an [ErrNotApplied] for a command or query that some nodes do not support, because they
// run an earlier version. If Nodes is empty, all nodes support the required log version, and the cluster
// is about to switch to it.
type BehindError struct{ Nodes []string }

func (e *BehindError) Error() string {
	if len(e.Nodes) == 0 {
		return fmt.Sprintf("%v: the cluster has not adopted its version yet", ErrNotApplied)
	}
	return fmt.Sprintf("%v: an earlier version runs on %s", ErrNotApplied, strings.Join(e.Nodes, ", "))
}

// Unwrap returns [ErrNotApplied].
func (e *BehindError) Unwrap() error { return ErrNotApplied }
