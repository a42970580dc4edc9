package httpapi

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unsafe"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// SQSConfig configures the Amazon SQS API. See [Server.SQSHandler].
type SQSConfig struct {
	URL          string // the scheme and host of queue URLs, or "" to use those of each request
	Account      string // the 12 digits that stand for the default spool, or "" for 000000000000
	NoRetryDedup bool   // if set, a send that an SDK retries is stored once per attempt instead of being deduplicated
	// LocalHost, if set, reports whether a host name is local. If [Config.AnyKey] is also set, the server
	// rejects a GET request whose Host header is not local. This prevents DNS rebinding: a website could
	// otherwise point its own name at a development server, which accepts any API key, and send it requests
	// through a visitor's browser.
	LocalHost func(host string) bool
}

// sqsAPI is the part of a server that only SQS requests use.
type sqsAPI struct {
	adapter    sqs.Adapter
	operations map[*sqs.Action]*operation
	localHost  func(string) bool
	collisions prometheus.Counter
}

// opSQSUnknown is the operation of a request whose action is unknown or has not been read yet.
var opSQSUnknown = operation{name: "sqs_unknown", body: bodySQS}

var (
	// sqsScopes maps each kind of action to the scopes that permit it. An API key needs either every scope in
	// the "all" field, or at least one scope in the "orAny" field.
	sqsScopes = [...]struct{ all, orAny Scope }{
		sqs.Send: {all: ScopeSend}, sqs.Receive: {all: ScopeReceive}, sqs.Move: {all: ScopeSend | ScopeReceive}, sqs.Admin: {all: ScopeAdmin},
		sqs.Look:          {ScopeRead, ScopeSend | ScopeReceive}, // The send or receive scope is enough, because producers and workers look up their queues before they start.
		sqs.Setup:         {ScopeAdmin, ScopeSend | ScopeReceive},
		sqs.ConsumerSetup: {ScopeAdmin, ScopeReceive},
	}
	capital = regexp.MustCompile("[A-Z]")
)

func (s *Server) enableSQS(config *SQSConfig) error {
	s.sqs = &sqsAPI{
		adapter:    sqs.Adapter{Broker: s.broker, BaseURL: config.URL, Account: config.Account, MaxMessageBytes: int(s.maxPayloadBytes), RetryDedup: !config.NoRetryDedup},
		operations: make(map[*sqs.Action]*operation),
		localHost:  config.LocalHost,
		collisions: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "spoolraft_sqs_invocation_collisions_total",
			Help: "SQS sends that were stored although an earlier request had the same invocation id, content and attempt number. A client repeats its ids, or a proxy retries.",
		}),
	}
	for _, actions := range [...][]sqs.Action{sqs.Actions, sqs.OtherActions} {
		for i := range actions {
			s.addSQSOperation(&actions[i])
		}
	}
	s.metrics.add(&opSQSUnknown)
	return s.registry.Register(s.sqs.collisions)
}

func (s *Server) addSQSOperation(action *sqs.Action) {
	service, scopes := action.Service.String(), sqsScopes[action.Access]
	op := &operation{
		name:   service + strings.ToLower(capital.ReplaceAllString(action.Name, "_$0")),
		method: http.MethodPost, path: "Amazon" + strings.ToUpper(service) + "." + action.Name,
		scope: scopes.all, orScope: scopes.orAny, body: bodySQS, lane: laneOf(action.Native),
	}
	s.sqs.operations[action] = op
	s.metrics.add(op)
	if strings.HasSuffix(action.Name, "Batch") {
		s.metrics.items.WithLabelValues(op.name, problemUnconfirmed.label())
	}
}

// SQSHandler returns the handler of the Amazon SQS API, which needs a listener of its own. It
// also serves SNS and the action GetCallerIdentity of STS. It is nil unless [Config.SQS] is set.
func (s *Server) SQSHandler() http.Handler {
	if s.sqs == nil {
		return nil
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := s.begin(&opSQSUnknown, w, r)
		c.sqs = &sqs.Call{Protocol: wire.ProtocolOf(r), HTTP: r}
		c.set(wire.HeaderRequestID, c.id)
		c.runAndEnd(c.runSQS)
	})
}

// runSQS serves a request of the SQS API. It first makes the checks that need no body, so that a
// request without valid credentials costs little.
func (c *request) runSQS() *problem {
	sqsCall := c.sqs
	if sqsCall.Protocol == wire.JSON {
		c.identifySQS(wire.SQS, wire.Target(c.r))
	}
	if c.r.Method != http.MethodPost && c.r.Method != http.MethodGet {
		c.set("Allow", "GET, POST")
		return problemMethod
	}
	signature, p := c.identifySQSCaller()
	// The body, which names the action, has not been decoded yet. Take the service (SQS, SNS or STS) from the
	// signature instead, so that even an early error has the format that the client expects.
	protocol := sqsCall.Protocol
	sqsCall.Protocol = protocol.For(wire.ServiceNamed(signature.Service))
	if p != nil {
		return p
	}
	c.chargeTo(ownerOf(sqsCall.Caller.Digest))
	if signature.secret != nil { // The signature can be verified only after the body is read. Until then, charge the body separately, so that a forged request cannot use up the memory of the API key that it names.
		c.bodyMemory.Owner = c.unverified(c.bodyMemory.Owner)
	}
	if p := c.readBody(); p != nil {
		return p
	}
	body := unsafe.Slice(unsafe.StringData(c.payload), len(c.payload)) // The slice is never written to.
	if p := c.verifySQSCaller(&signature, body); p != nil {
		return p
	}
	malformed := sqsCall.Request.Decode(protocol, c.r, body, sqs.OnlyInSQS)
	service := sqsCall.Request.Service
	if sqsCall.Protocol = protocol.For(service); protocol != wire.JSON {
		c.identifySQS(service, sqsCall.Request.Action)
	}
	if p := signature.checkService(service); p != nil {
		return p
	}
	switch name := sqsCall.Request.Action; {
	case sqsCall.Action != nil:
	case name != "":
		return problemOfSQS(wire.InvalidAction.Errorf("The action %s is not valid for this endpoint. Nothing was changed.", wire.Quote(name)))
	case malformed == nil || sqsCall.Protocol == wire.JSON:
		return problemOfSQS(errNoSQSAction)
	}
	if malformed != nil {
		return problemOfSQS(malformed)
	}
	if p := c.authorizeSQS(); p != nil {
		return p
	}
	return c.performSQS()
}

var (
	errNoSQSAction = wire.UnknownOperation.Errorf("The request names no action. This port serves the Amazon SQS API: use an AWS SDK, or send the parameter Action.")
	errNotJoined   = wire.ServiceUnavailable.Errorf("The SQS and SNS APIs are unavailable until this node has joined its cluster. The request was not applied.")
)

// identifySQS sets the operation, and starts its span.
func (c *request) identifySQS(service wire.Service, name string) {
	if c.sqs.Action = sqs.ActionNamed(service, name); c.sqs.Action != nil {
		c.op = c.s.sqs.operations[c.sqs.Action]
		c.startSpan()
	}
}

func (c *request) performSQS() *problem {
	if !c.loadSealer() {
		return problemOfSQS(errNotJoined)
	}
	sqsCall := c.sqs
	sqsCall.Sealer, sqsCall.Trace = c.sealer, c.senderTrace()
	sqsCall.Memory = (*resultMemory)(c)
	sqsCall.Guard = (*guard)(c)
	err := c.s.sqs.adapter.Run(c.commandContext(), sqsCall)
	c.recordSQS(&sqsCall.Report)
	c.keepOnly(0)
	switch {
	case err != nil:
		return problemOfSQS(err)
	case sqsCall.Receive != nil:
		return c.receiveSQS(sqsCall.Receive)
	}
	_ = c.respondSQS()
	return nil
}

// recordSQS copies what the SQS adapter reported about the request into the request's logs and metrics.
func (c *request) recordSQS(r *sqs.Report) {
	c.spool, c.queue, c.messageID, c.document, c.job, c.items = r.Spool, r.Queue, r.MessageID, r.JobID, r.Job, len(r.Items)
	c.topic = r.Topic
	for _, outcome := range r.Items {
		c.traceItems(outcome, 1)
		c.s.metrics.items.WithLabelValues(c.op.name, outcome).Inc()
	}
	if r.Duplicates > 0 {
		c.s.metrics.dedupHits.Add(float64(r.Duplicates))
		if r.Items == nil {
			c.outcome = outcomeDuplicate
		}
	}
	if r.Collisions > 0 {
		c.s.sqs.collisions.Add(float64(r.Collisions))
	}
}

// receiveSQS performs a ReceiveMessage in the same way as a /v1 receive.
func (c *request) receiveSQS(planned *sqs.PlannedReceive) *problem {
	command := &planned.Command
	command.MaxBytes, command.AddressHash = uint32(c.s.maxDeliveredBytes), c.addressHash()
	c.receiveKey, c.query.waitSeconds = command.ReceiveKey, int(planned.Wait/time.Second)
	maxBytes := max(c.s.maxPayloadBytes, min(int64(command.Count)*c.s.maxPayloadBytes, c.s.maxDeliveredBytes))
	return c.receiveWith(maxBytes, func(ctx context.Context) (fsm.Result, error) {
		attempt := *command
		attempt.WaitedMs = c.waitedMs
		return c.s.broker.ReceiveWith(ctx, &attempt)
	}, func(r *fsm.Result) error {
		for i := range r.Deliveries {
			c.linkTo(r.Deliveries[i].Trace)
		}
		if !c.sqs.WriteMessages(r.Deliveries, func(bytes int) bool { return c.reserveEncoded(int64(bytes), maxBytes) }) {
			return c.rejectGranted()
		}
		c.items = len(r.Deliveries)
		if err := c.respondSQS(); err != nil {
			return err
		}
		c.s.metrics.items.WithLabelValues(c.op.name, outcomeOK).Add(float64(c.items))
		return c.flush()
	})
}

// setSQSMessageID puts the message's SQS MessageId in a header of the response to an inspect request. It
// does nothing unless this node serves SQS.
func (c *request) setSQSMessageID(a *fsm.QueryResult) {
	if c.s.sqs != nil {
		c.set(headerSQSMessageID, StableID(a))
	}
}

func (c *request) respondSQS() error {
	return c.respondBody(http.StatusOK, c.sqs.Protocol.ContentType(), input.AsString(c.sqs.Response.End(c.id)))
}

// rejectSQS writes a problem in the protocol of the request.
func (c *request) rejectSQS(p *problem) {
	e := p.sqs
	if e == nil {
		e = sqsErrorOf(p)
	}
	protocol := c.sqs.Protocol
	e = e.In(protocol)
	_ = c.respondBody(e.Status, protocol.ContentType(), input.AsString(e.Encode(protocol, c.w.Header(), c.id)))
}

// problemOfSQS wraps an SQS error in a problem. It returns nil if there is no error.
func problemOfSQS(e *wire.Error) *problem {
	if e == nil {
		return nil
	}
	return &problem{kind: e.Code, outcome: e.Outcome, sqs: e}
}

// sqsErrorOf converts an error response of the /v1 API to an SQS error. Such responses come from the
// request checks that both APIs share.
func sqsErrorOf(p *problem) *wire.Error {
	kind := wire.MalformedRequest
	switch p.status {
	case http.StatusInternalServerError:
		return wire.ErrUnconfirmed
	case http.StatusServiceUnavailable:
		return wire.Unavailable(fsm.CauseOf(p.cause))
	case http.StatusUnauthorized:
		return errUnknownCredentials
	case http.StatusForbidden:
		kind = wire.AccessDenied
	case http.StatusMethodNotAllowed:
		kind = wire.MethodNotAllowed
	case http.StatusRequestTimeout:
		kind = wire.RequestTimeout
	case http.StatusRequestEntityTooLarge:
		kind = wire.RequestTooLarge
	}
	return &wire.Error{Kind: kind, Message: p.message}
}
