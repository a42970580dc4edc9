package httpapi

import (
	"context"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
	"github.com/spoolraft/spoolraft/internal/history"
)

// Broker is the cluster node that executes the handlers' commands and queries. Each error that it returns
// matches exactly one of [fsm.ErrNotApplied], [fsm.ErrUnknown] and [fsm.ErrClosed], and may be wrapped.
type Broker interface {
	permit.Confirmer
	schedule.Clock
	schedule.DryRunner

	// Do proposes one command and waits for its result.
	Do(ctx context.Context, c *fsm.Command) (fsm.Result, error)
	// DoAll proposes commands together and waits for all of them. They are applied in order,
	// and each has its own outcome. If no outcome is an error, the caller may reuse the slice.
	DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome
	// Receive leases the queue's next deliverable message. The code is fsm.CodeEmpty if there is none. If
	// ctx has ended by the time the lease is granted, Receive releases the lease.
	Receive(ctx context.Context, spool, queue string) (fsm.Result, error)
	// ReceiveMany is like Receive for up to count messages. Their payloads total at most
	// maxBytes, but the first message is delivered whatever its size.
	ReceiveMany(ctx context.Context, spool, queue string, count, maxBytes uint32) (fsm.Result, error)
	// ReceiveWith is like Receive, but takes a complete [fsm.OpReceive] or [fsm.OpReceiveMany] command. Like
	// Receive, it releases the new leases if ctx has ended. The exception is a command with an idempotency key
	// ([fsm.Command.ReceiveKey]), because the client's retry with the same key gets those leases. The caller must not
	// reuse c.
	ReceiveWith(ctx context.Context, c *fsm.Command) (fsm.Result, error)
	// ExpectsMessage reports whether a receive would find a message in this node's own state, which may be out
	// of date.
	ExpectsMessage(spool, queue string) bool
	// QueueSettings returns the settings of a queue from this node's own state, or the zero value if it has no such queue.
	QueueSettings(spool, queue string) fsm.Settings
	// QueueName returns the name of the queue with a number from this node's own state, or "" if it has no such queue.
	QueueName(spool string, number uint64) string
	// Rules returns the log version that the cluster has adopted, according to this node's own state.
	Rules() fsm.Version
	// Probe asks the leader about a receive without leasing anything. If the receive would fail or find nothing,
	// final is true, and the other results are those of the receive.
	Probe(ctx context.Context, receive fsm.Command) (r fsm.Result, final bool, err error)
	// Await registers a long poll. It calls wake, possibly more than once, when a Receive on the queue may
	// find a message. Waiters are woken in the order in which they registered. The caller must call leave when
	// it stops waiting. After a wake-up, the caller must try its Receive before it calls leave, because
	// leaving may wake another waiter for the same message.
	Await(spool, queue string, wake func()) (leave func())
	// AwaitKey is like Await, but also calls wake when another receive with the same idempotency key leases
	// messages.
	AwaitKey(spool, queue string, key fsm.Fingerprint, wake func()) (leave func())
	// CatchUp waits until this node's own state has every change that was acknowledged before the call.
	CatchUp(ctx context.Context) error
	// Watch returns the statuses of messages in this node's own state. Until the caller calls leave, it calls wake when
	// one of them may have ended, and when the leader changes.
	Watch(spool string, refs []fsm.Ref, wake func()) (statuses []fsm.Status, leave func())
	// LoadOutput reads the result or the progress of a status.
	LoadOutput(s *fsm.Status) error
	// EmptySpool deletes the contents of a suspended spool.
	EmptySpool(ctx context.Context, spool string) error
	// Read runs a linearizable query.
	Read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error)
	// ReadStale runs a query on this node's own state, which may be out of date.
	ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error)
	// History returns past statistics of a spool and its queues.
	History(ctx context.Context, q history.Query) (history.Result, error)
	// Documents returns the configuration documents of a kind, such as API keys or channels, from this node's
	// own state, which may be out of date. The returned Go channel is closed as soon as one of the documents
	// may have changed.
	Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{})
	// Uninformed waits until all nodes know of the latest changes to API keys and channels, and returns those
	// that may not.
	Uninformed(ctx context.Context) []string
	// Sealer returns the [fsm.Sealer] that protects the message tokens given to clients. It reports false
	// until this node has the cluster's secret.
	Sealer() (fsm.Sealer, bool)
	// SpoolState returns fsm.CodeOK, or the reason why a spool cannot be used. fsm.CodeOK may be stale, but
	// any other code is up to date.
	SpoolState(spool string) fsm.Code
	// Ticket returns a ticket from this node's own state. It reports false until the node has replayed enough of its log.
	Ticket() (fsm.Ticket, bool)
	// Ready returns nil if a leader is known and this node has caught up. Otherwise the error
	// explains why in plain words, and contains no addresses.
	Ready() error
	// Leads reports whether this node serves writes without forwarding them. It is called for every request, so
	// it must not block.
	Leads() bool
}
