package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"
	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// brokerTimeout limits the time that the Broker may take for a command or a read. The wait of a
// long poll does not count toward it.
const brokerTimeout = 10 * time.Second

// request is the state of one HTTP request. It is pooled, so nothing may refer to it after
// [request.end].
type request struct {
	s     *Server
	op    *operation
	ec    echo.Context
	w     http.ResponseWriter
	r     *http.Request
	start time.Time
	id    string
	span  trace.Span // nil if the request is not traced
	sqs   *sqs.Call  // nil unless the request is for the SQS API

	key       *apikey.Key // nil until the request's API key has been found
	digest    apikey.Digest
	scopes    Scope          // the scopes that the request needs
	keysSeen  apikey.Sources // what this node knew when it looked for the key
	withdrawn *problem       // set if the leader has found that the key no longer permits the request

	authorizedQueue uint64 // the number of the last queue that [request.authorizeToken] has accepted
	auditTrail

	spanDeferred bool // see [request.startSpan]
	failedItems  int  // counted only if the request is traced
	settlements  int  // in the body of a receive

	stopWatching func() // set while a long poll watches its API key

	spool    string
	queue    string // from the path, or the target of an ack-and-send
	topic    string // from the path, or the target of an ack-and-send
	node     string // the name of a cluster node
	document string // the name of a channel, a connector or a schedule, or the id of an API key or a job

	sealer       fsm.Sealer
	hasSealer    bool
	token        fsm.Token
	send         input.Send // a send's options; also holds the delay of a nack or similar, or the deduplication key to search for
	hasDelay     bool
	reason       string
	receiveKey   fsm.Fingerprint // zero if there is none
	waitedMs     uint32          // how long a long poll has been open; 0 while the log cannot carry that
	job          *fsm.JobOrder   // for the audit log
	query        queryValues
	payload      string // the body, whether it is a payload or JSON
	maxBodyBytes int64  // the channel's body limit if the request is a delivery to a channel, and otherwise 0
	bodyRead     bool   // whether the whole body has been read

	bodyMemory, responseMemory budget.Reservation
	itemMemory                 budget.Reservation // see [decodeItems]
	hold                       *budget.Hold       // the rest of the request's memory
	admission                  *budget.Admission  // see [request.newAdmission]

	wrote     bool
	status    int
	problem   *problem
	outcome   string // the outcome for metrics, if there is no problem
	messageID fsm.MessageID
	items     int // the number of items in a batch
	bytesIn   int64
	bytesOut  int64

	// values holds the values of the response headers in a single allocation. It is not pooled,
	// because the header map can outlive the request.
	values     *[8]string
	valueCount int
}

// serve handles one request, from its validation to its entry in the access log.
func (s *Server) serve(op *operation, ec echo.Context) error {
	c := s.begin(op, ec.Response().Writer, ec.Request())
	c.ec = ec
	c.startSpan()
	c.set(headerRequestID, c.id)
	c.announceLeader()
	c.runAndEnd(c.run)
	return nil
}

// begin returns the state for a new request. The caller must then call [request.runAndEnd] on it.
func (s *Server) begin(op *operation, w http.ResponseWriter, r *http.Request) *request {
	c := s.requests.Get().(*request)
	*c = request{s: s, op: op, w: w, r: r, start: time.Now(), id: s.nextRequestID(), outcome: outcomeOK, values: new([8]string), hold: conns.HoldOf(r)}
	c.bodyMemory.Pool, c.responseMemory.Pool = s.bodies, s.responses
	c.itemMemory.Pool = s.items
	c.admission = c.newAdmission(c.start)
	w.Header()[echo.HeaderCacheControl] = noStore
	s.metrics.inFlight.Inc()
	return c
}

// runAndEnd calls the given function, and writes an error response if the function returns a problem. It
// then ends the request.
func (c *request) runAndEnd(run func() *problem) {
	defer c.end()
	if p := run(); p != nil && c.withdrawn != nil && p.isUnapplied() {
		c.reject(c.withdrawn)
	} else if p != nil {
		c.reject(p)
	}
}

// noStore keeps proxies from caching responses, which could reveal one API key's data to
// another client.
var noStore = []string{"no-store"}

// run validates the request, with the checks in their documented order, and then runs the operation.
func (c *request) run() *problem {
	op := c.op
	if op.public && conns.IsSpare(c.r) {
		c.set(echo.HeaderConnection, "close")
	}
	if op.public || op.ownChecks || op.method == "" {
		return op.run(c)
	}
	if p := c.authorize(op.scope); p != nil {
		return p
	}
	if p := c.readSubject(); p != nil {
		return p
	}
	if p := c.readInput(); p != nil {
		return p
	}
	return op.run(c)
}

// checkUnscoped authenticates and validates a request that needs no scope. Any valid API key may send such
// a request, even a key that is restricted to some spools.
func (c *request) checkUnscoped() *problem {
	if p := c.authorize(0); p != nil {
		return p
	}
	return c.readInput()
}

// readInput validates and stores the headers, the query and the body.
func (c *request) readInput() *problem {
	if p := c.readHeaders(); p != nil {
		return p
	}
	if p := c.readQuery(); p != nil {
		return p
	}
	if p := c.authorizeInput(); p != nil {
		return p
	}
	if p := c.readBody(); p != nil {
		return p
	}
	return c.authorizeAfterBody()
}

// readSubject validates the names in the path, and checks that the spool can be used.
func (c *request) readSubject() *problem {
	if c.op.cluster || c.op.documentKind != 0 {
		if p := c.authorizeSpool(); p != nil {
			return p
		}
		switch {
		case c.op.cluster:
			return c.readNode()
		case c.op.documentKind == fsm.APIKeyDocument:
			return c.readKeyID()
		}
		return c.readDocumentName()
	}
	if p := c.readPath(); p != nil {
		return p
	}
	if p := c.authorizeSpool(); p != nil || c.op.spools {
		return p
	}
	return problemOfCode(c.s.broker.SpoolState(c.spool), "")
}

// end recovers from a panic, records the request in the metrics and the log, and returns the request to
// the pool.
func (c *request) end() {
	if v := recover(); v != nil {
		c.logPanic(v)
		if !c.wrote {
			// The outcome is unknown, because the request may have been applied before the panic.
			c.reject(problemUnconfirmed)
		}
	}
	if c.key != nil {
		c.s.keys.RecordUse(c.key, c.start) // Any earlier, the record would make this request's own permit stale.
	}
	if c.stopWatching != nil {
		c.stopWatching()
	}
	c.s.metrics.inFlight.Dec()
	duration := time.Since(c.start)
	c.s.metrics.observe(c, duration)
	if c.problem != nil {
		c.startDeferredSpan()
	}
	c.s.logAccess(c, duration)
	c.s.logAudit(c)
	c.endSpan()
	c.bodyMemory.Set(0)
	c.itemMemory.Set(0)
	c.responseMemory.Set(0)
	s := c.s
	*c = request{}
	s.requests.Put(c)
}

// logPanic logs the stack of a panic. It logs the panic's value only if that is a runtime
// error, because any other value could contain part of a message.
func (c *request) logPanic(v any) {
	cause := fmt.Sprintf("%T", v)
	if err, ok := v.(runtime.Error); ok {
		cause = err.Error()
	}
	c.s.logger.Error("a handler panicked", "requestId", c.id, "operation", c.op.name, "cause", cause, "stack", string(debug.Stack()))
}

// readPath validates the names in the path, which may be percent-encoded.
func (c *request) readPath() *problem {
	for i, text := range c.ec.ParamValues() {
		var p *problem
		switch what := c.ec.ParamNames()[i]; what {
		case "spool":
			c.spool, p = c.readName(what, text)
		case "queue":
			c.queue, p = c.readName(what, text)
		case "topic":
			c.topic, p = checkTopicName("topic name in the path", c.unescaped(text))
		case "schedule":
			if c.document = c.unescaped(text); !fsm.ValidScheduleName(c.document) {
				return badRequest("The schedule name in the path must have 1 to %d characters from A-Z a-z 0-9 _ : -", fsm.MaxScheduleNameBytes)
			}
		default:
			c.document, p = c.readName(what, text)
		}
		if p != nil {
			return p
		}
	}
	return nil
}

func checkTopicName(what, text string) (string, *problem) {
	if !fsm.ValidTopicName(text) {
		return "", badRequest("The %s must have 1 to %d characters from A-Z a-z 0-9 _ : -", what, fsm.MaxTopicNameBytes)
	}
	return text, nil
}

// unescaped decodes a name from the path. It leaves a malformed escape unchanged, which makes
// the name invalid.
func (c *request) unescaped(text string) string {
	if c.r.URL.RawPath != "" {
		if decoded, err := url.PathUnescape(text); err == nil {
			return decoded
		}
	}
	return text
}

func (c *request) readName(what, text string) (string, *problem) {
	text = c.unescaped(text)
	if base, ok := strings.CutSuffix(text, ".fifo"); ok && fsm.ValidName(base+":fifo") && (what == "queue" || what == "topic") {
		return "", badRequest("The %s name in the path cannot contain a period: outside the SQS and SNS APIs, %s is named %s:fifo", what, text, base)
	}
	if !fsm.ValidName(text) {
		return "", badRequest("The %s name in the path must have 1 to %d characters from A-Z a-z 0-9 _ : -", what, fsm.MaxNameBytes)
	}
	return text, nil
}

// loadSealer fetches the [fsm.Sealer], which creates and verifies lease and handle tokens, and reports
// whether this node has one yet. A handler must call it before it proposes a command whose response
// carries a token.
func (c *request) loadSealer() bool {
	c.sealer, c.hasSealer = c.s.broker.Sealer()
	return c.hasSealer
}

// do proposes a command, and returns a problem if it failed or was rejected.
func (c *request) do(command *fsm.Command) (fsm.Result, *problem) {
	if p := c.review(command); p != nil {
		return fsm.Result{}, p
	}
	result, err := c.s.broker.Do(c.commandContext(), command)
	if err != nil {
		return result, problemOfError(err)
	}
	if p := problemOfDocument(result.Code, c.op.documentKind, result.Max); p != nil {
		return result, p
	}
	if result.Code == fsm.CodeTargetNotFound {
		return result, problemQueueNotFound(targetOf(command))
	}
	return result, c.problemOf(&result)
}

// problemOf converts the result of a command for the request's queue or topic to an error response. It
// returns nil if the command succeeded.
func (c *request) problemOf(r *fsm.Result) *problem {
	if c.topic != "" {
		if p := problemOfTopic(r, c.topic); p != nil {
			return p
		}
	}
	return problemOfResult(r, c.queue)
}

// targetOf returns the queue to which the command directs messages: the destination of a bulk job, or else
// the dead-letter queue in the command's subscription or settings.
func targetOf(command *fsm.Command) string {
	if command.Subscription != nil {
		return command.Subscription.DeadLetterQueue
	}
	if command.JobOrder != nil {
		return command.To
	}
	return command.Patch.To.DeadLetterQueue
}

// read runs a query. If the request allows a stale read, the query uses this node's local state. If the
// Broker cannot serve the read, the response is always 503, because a read changes nothing and is safe to
// retry. A client's disconnect cancels the read only if the query has a regular expression.
func (c *request) read(q fsm.Query) (fsm.QueryResult, *problem) {
	parent := context.Background()
	if q.Match != "" {
		// Matching names against a regular expression can take seconds, so this query is canceled if the client
		// disconnects.
		parent = c.r.Context()
	}
	q.Spool = c.spool
	q.Reach = c.key.Reach
	if p := c.reserveResult(q); p != nil {
		return fsm.QueryResult{}, p
	}
	timeout := brokerTimeout
	if q.Kind == fsm.QueryInspect {
		timeout += transferSteps(c.s.maxPayloadBytes) * transferStep
	}
	ctx, cancel := context.WithTimeout(c.permitted(parent), timeout)
	defer cancel()
	read := c.s.broker.Read
	if c.query.stale {
		read = c.s.broker.ReadStale
	}
	if mayBeFarBehind := c.query.stale && c.s.broker.Ready() != nil; mayBeFarBehind {
		if p := c.confirmKey(); p != nil {
			return fsm.QueryResult{}, p
		}
	}
	result, err := read(ctx, q)
	if p := problemOfBehind(err); p != nil {
		return result, p
	}
	if err != nil {
		return result, unreadable(err)
	}
	if p := problemOfDocument(result.Code, c.op.documentKind, 0); p != nil {
		return result, p
	}
	if result.Code == fsm.CodeTopicNotFound {
		return result, problemTopicNotFound(c.topic)
	}
	p := problemOfCode(result.Code, c.queue)
	if c.query.stale && p == nil {
		c.set(headerAppliedIndex, strconv.FormatUint(result.AppliedIndex, 10))
	}
	return result, p
}
