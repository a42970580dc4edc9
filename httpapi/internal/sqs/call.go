package sqs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"net/http"
	"strings"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// Broker is the part of a node that the adapter uses. Package httpapi documents the methods.
type Broker interface {
	Do(ctx context.Context, c *fsm.Command) (fsm.Result, error)
	DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome
	Read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error)
	ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error)
}

// Adapter runs the actions of the AWS APIs, such as SendMessage. It is safe for concurrent use.
type Adapter struct {
	Broker          Broker
	BaseURL         string // the prefix of queue URLs, or "" to use the scheme and host of each request
	Account         string // the account of the default spool, or "" for 000000000000, which is accepted in any case
	MaxMessageBytes int    // the node's limit on message size, which applies in addition to each queue's limit
	RetryDedup      bool   // whether a send that an SDK retries is stored only once

	metadata metadataCache
	spools   sync.Map // maps AWS account ids to spool names; entries never go stale, because the id is a hash of the name
}

// Memory limits the memory of a call.
type Memory interface {
	// Reserve waits until there is memory for the answer to a query.
	Reserve(q fsm.Query) error
}

// Guard keeps a call within the limit of its API key. Its errors wrap [fsm.ErrNotApplied].
type Guard interface {
	// Permits returns an error unless the caller may use a queue and a topic. Either may be empty.
	Permits(queue, topic string) error
	// Review returns an error if a command must not be proposed.
	Review(command *fsm.Command) error
}

// Caller is the API key of a request.
type Caller struct {
	Digest [sha256.Size]byte
	Name   string
	Spools []string   // the spools that the key may use, or nil for all spools
	Reach  *fsm.Reach // the queues and topics that it may use in them
	Admin  bool       // whether the key has the admin scope
}

// Call is one authenticated request.
type Call struct {
	Action   *Action
	Protocol wire.Protocol
	Request  wire.Request
	HTTP     *http.Request
	Caller   Caller
	Region   string // the region in the signature, or "" if the request has none
	Trace    fsm.TraceContext
	Sealer   fsm.Sealer
	Guard    Guard
	Memory   Memory // nil if there is no limit

	Response wire.Response
	Receive  *PlannedReceive // set by ReceiveMessage, which only validates the request; the caller of [Adapter.Run] performs the receive
	Report

	adapter  *Adapter
	account  string // see [Adapter.Account]
	givenARN string // the ARN by which the request names its topic, if any
	ctx      context.Context

	outdated       bool // whether a send was refused because the metadata had changed
	distrustsLocal bool // whether sends must be planned from a linearizable read
}

// Report is what logs and metrics record about a call. It uses the names of the native API.
type Report struct {
	Spool      string
	Queue      string
	Topic      string
	MessageID  fsm.MessageID
	JobID      string
	Job        *fsm.JobOrder
	Items      []string // the outcome of each batch entry
	Duplicates int      // the number of sends that repeated an earlier send
	// Collisions is the number of sends that were stored although their deduplication key was in use, because
	// they were not retries. See [fsm.Result.Collision].
	Collisions int
	proposed   bool // whether [Call.do] has proposed a command
}

// FoundExisting reports whether a successful call asked for a queue, topic or subscription as it was
// already. Frameworks make such calls to look up a URL or an ARN, some of them before each message.
func (c *Call) FoundExisting() bool {
	a := c.Action
	return a != nil && !c.proposed && (a.Access == Setup || a.Access == ConsumerSetup)
}

// These are the values in Report.Items for the batch entries that succeeded.
const (
	outcomeOK        = "ok"
	outcomeDuplicate = "duplicate"
)

// Run performs the call's action and writes its result into c.Response.
func (a *Adapter) Run(ctx context.Context, c *Call) *wire.Error {
	c.adapter, c.account, c.ctx = a, a.Account, ctx
	err := c.locate()
	// These names are substrings of the request body, so they keep the body in memory. Trace spans and
	// long-poll registrations can hold the names after the request ends. Cloning the names lets the garbage
	// collector free the body.
	c.Spool, c.Queue, c.Topic = strings.Clone(c.Spool), strings.Clone(c.Queue), strings.Clone(c.Topic)
	if err == nil {
		c.Response.Begin(c.Protocol, c.Action.Name, c.Action.result)
		err = c.Action.run(c)
	}
	if c.Action.subject == byResourceARN {
		return asTaggedResource(err)
	}
	return err
}

// fifo reports whether the call is for a FIFO topic or, if it has no topic, a FIFO queue.
func (c *Call) fifo() bool { return isFIFO(cmp.Or(c.Topic, c.Queue)) }

// errorOf is like [ErrorOf], but returns errNoSpool if the spool of an SNS action is missing. ErrorOf
// would report a missing queue, which does not fit an SNS action.
func (c *Call) errorOf(r *fsm.Result, err error) *wire.Error {
	if err == nil && r.Code == fsm.CodeSpoolNotFound && c.Action.Service == wire.SNS {
		return errNoSpool
	}
	return ErrorOf(r, err)
}

// do proposes a command for the call's queue or topic. If the state machine rejects the command, do
// returns the result as well as the error.
func (c *Call) do(command *fsm.Command) (fsm.Result, *wire.Error) {
	command.Spool, command.Queue, command.Topic = c.Spool, c.Queue, c.Topic
	c.proposed = true
	if err := c.Guard.Review(command); err != nil {
		return fsm.Result{}, wire.Unavailable(fsm.CauseOf(err))
	}
	result, err := c.adapter.Broker.Do(c.ctx, command)
	return result, c.errorOf(&result, err)
}

// read runs a linearizable query in the call's spool.
func (c *Call) read(q fsm.Query) (fsm.QueryResult, *wire.Error) { return c.readIn(c.Spool, q) }

func (c *Call) readIn(spool string, q fsm.Query) (fsm.QueryResult, *wire.Error) {
	q.Spool = spool
	q.Reach = c.Caller.Reach
	if c.Memory != nil {
		if err := c.Memory.Reserve(q); err != nil {
			return fsm.QueryResult{}, wire.Unavailable(fsm.CauseOf(err))
		}
	}
	result, err := c.adapter.Broker.Read(c.ctx, q)
	if err != nil {
		return result, wire.Unavailable(fsm.CauseOf(err))
	}
	return result, c.errorOf(&fsm.Result{Code: result.Code}, nil)
}
