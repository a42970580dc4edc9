package client

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Outcome says whether a failed request took effect. It implements error, so that
// errors.Is(err, client.Unknown) works.
type Outcome string

// The possible outcomes of a failed request.
const (
	// Failed means that nothing changed, because the request reached no server or was
	// read-only.
	Failed Outcome = "failed"
	// Refused means that the server rejected the request. The change did not happen and never
	// will.
	Refused Outcome = "refused"
	// Unknown means that the change may have happened, or may still happen.
	Unknown Outcome = "unknown outcome"
)

// Error returns the outcome as text.
func (o Outcome) Error() string { return string(o) }

// Kind is the machine-readable reason why a request was rejected. It implements error, so that
// errors.Is(err, client.StaleToken) works.
type Kind string

// Error returns the kind as the API spells it.
func (k Kind) Error() string { return string(k) }

// The error kinds. docs/reference/errors.md explains each of them.
const (
	AccountBlocked       Kind = "account_blocked"
	AccountSuspended     Kind = "account_suspended"
	CallForgotten        Kind = "call_forgotten"
	DedupClaimed         Kind = "dedup_claimed"
	DedupDisabled        Kind = "dedup_disabled"
	DedupInFlight        Kind = "dedup_in_flight"
	InvalidSignature     Kind = "invalid_signature"
	InvalidToken         Kind = "invalid_token"
	JobExists            Kind = "job_exists"
	JobRunning           Kind = "job_running"
	JobLimit             Kind = "job_limit"
	JobNotFound          Kind = "job_not_found"
	NoLeader             Kind = "no_leader"
	NodeFull             Kind = "node_full"
	NotDelayed           Kind = "not_delayed"
	NotFailed            Kind = "not_failed"
	OperationUnconfirmed Kind = "operation_unconfirmed"
	PayloadTooLarge      Kind = "payload_too_large"
	PredecessorFailed    Kind = "predecessor_failed"
	QueueBusy            Kind = "queue_busy"
	QueueDeleting        Kind = "queue_deleting"
	QueueExists          Kind = "queue_exists"
	QueueLimit           Kind = "queue_limit"
	QueueNotFound        Kind = "queue_not_found"
	QueueReplaced        Kind = "queue_replaced"
	RateLimited          Kind = "rate_limited"
	ReceiveKeySpent      Kind = "receive_key_spent"
	RetentionLimit       Kind = "retention_limit"
	SpoolExists          Kind = "spool_exists"
	SpoolFull            Kind = "spool_full"
	SpoolLimit           Kind = "spool_limit"
	SpoolNotEmpty        Kind = "spool_not_empty"
	SpoolNotFound        Kind = "spool_not_found"
	StaleToken           Kind = "stale_token"
	Unauthenticated      Kind = "unauthenticated"
	UnknownHeader        Kind = "unknown_header"
	UpgradePending       Kind = "upgrade_pending"
	WouldLose            Kind = "would_lose"

	// These kinds concern results.
	MessageNotFound  Kind = "message_not_found"
	ResultUnreadable Kind = "result_unreadable"
	ResultsDisabled  Kind = "results_disabled"

	// These kinds concern schedules.
	ScheduleLimit    Kind = "schedule_limit"
	ScheduleNotFound Kind = "schedule_not_found"

	// These kinds concern topics.
	NoSubscription       Kind = "no_subscription"
	SubscriptionLimit    Kind = "subscription_limit"
	SubscriptionNotFound Kind = "subscription_not_found"
	TopicExists          Kind = "topic_exists"
	TopicLimit           Kind = "topic_limit"
	TopicNotFound        Kind = "topic_not_found"
	TopicReplaced        Kind = "topic_replaced"
	UnreadablePayload    Kind = "unreadable_payload"

	// These kinds concern API keys, channels and connectors.
	ChannelLimit      Kind = "channel_limit"
	ChannelNotFound   Kind = "channel_not_found"
	ConnectorLimit    Kind = "connector_limit"
	ConnectorNotFound Kind = "connector_not_found"
	InvalidConfig     Kind = "invalid_config"
	KeyLimit          Kind = "key_limit"
	KeyNameTaken      Kind = "key_name_taken"
	KeyNotFound       Kind = "key_not_found"
	SQSKeysDisabled   Kind = "sqs_keys_disabled"

	// These kinds concern membership and leadership changes.
	LastVoter       Kind = "last_voter"
	NoMajorityLeft  Kind = "no_majority_left"
	NoSuccessor     Kind = "no_successor"
	NodeBehind      Kind = "node_behind"
	NodeNotFound    Kind = "node_not_found"
	NodeUnreachable Kind = "node_unreachable"
	NotAVoter       Kind = "not_a_voter"
)

// Error describes a failed request. Every request that fails returns this type.
type Error struct {
	Outcome    Outcome
	Status     int    // the HTTP status; 0 if no response arrived
	Kind       Kind   // empty if the response has no kind
	Message    string // a human-readable description
	Details    Details
	RetryAfter time.Duration // 0 if the server did not suggest a delay

	cause       error // the underlying error, if no response arrived
	final       bool  // whether retrying is pointless, because the request or the address is invalid
	unconnected bool  // whether the attempt got no connection
	foreign     bool  // whether the response came from something other than a node

	repeatable bool   // whether the request asked the server to remember its result, so that a retry gets the same one
	lease      string // for DedupClaimed: the lease that was not acked
	ticket     string // for CallForgotten: the ticket for a new call, if the node has one
}

// Details holds the additional fields of certain error kinds.
type Details struct {
	Header     string `json:"header"`     // for UnknownHeader: the rejected header
	Queue      string `json:"queue"`      // for QueueNotFound: the missing queue; for UnreadablePayload: the one whose filter cannot read it
	Topic      string `json:"topic"`      // for TopicNotFound: the missing topic
	UID        string `json:"uid"`        // for QueueReplaced and TopicReplaced: the current uid
	ID         string `json:"id"`         // for DedupClaimed: the message that has the key
	Limit      string `json:"limit"`      // the exceeded limit: messages, dataBytes or dedupKeys for SpoolFull, and memory or disk for NodeFull
	Max        int64  `json:"max"`        // for SpoolFull and count limits: the value of the limit
	MaxSeconds int64  `json:"maxSeconds"` // for RetentionLimit: the longest retention allowed
	Node       string `json:"node"`       // for NodeFull and cluster changes: the node concerned
	Path       string `json:"path"`       // for InvalidConfig: the location of the mistake in the document
	Loss       string `json:"loss"`       // for WouldLose: what the change does, as in [Losses]
}

// Error returns the message, followed by the kind if there is one.
func (e *Error) Error() string {
	if e.Kind == "" {
		return e.Message
	}
	return fmt.Sprintf("%s (%s)", e.Message, e.Kind)
}

// Is reports whether the target is the error's kind or its outcome.
func (e *Error) Is(target error) bool {
	return target == e.Outcome || e.Kind != "" && target == e.Kind
}

// Unwrap returns the underlying error if no response arrived, and nil otherwise.
func (e *Error) Unwrap() error { return e.cause }

// retriable reports whether the failure is temporary, so that a retry may succeed.
func (e *Error) retriable() bool {
	switch {
	case e.final:
		return false
	case e.Status == 0, e.foreign:
		return true
	case e.Status == http.StatusTooManyRequests, e.Status == http.StatusRequestTimeout, e.Kind == DedupInFlight, e.Kind == QueueBusy:
		return true
	default:
		return e.Status >= 500 && e.Status != http.StatusInsufficientStorage
	}
}

// tooLargeForProxy reports whether a proxy refused the request for its size. A node's 413 has a kind.
func (e *Error) tooLargeForProxy() bool {
	return e != nil && e.Status == http.StatusRequestEntityTooLarge && e.Kind == ""
}

// invalid returns the error for a request that the client cannot send.
func invalid(err error) *Error {
	return &Error{Outcome: Failed, cause: err, final: true, Message: fmt.Sprintf("The request is invalid and was not sent: %s.", reason(err))}
}

// responseError converts an unsuccessful response to an error.
func responseError(a *response, change bool) *Error {
	var body struct {
		Kind    Kind
		Message string
		Details Details
	}
	e := &Error{Outcome: outcomeOf(a.status, change), Status: a.status, RetryAfter: retryAfter(a.header)}
	decoded := json.Unmarshal(a.body, &body) == nil
	if a.status == http.StatusRequestEntityTooLarge && body.Kind == "" {
		e.Message = "A proxy refused the request as too large (413), so nothing changed. Raise its limit on request bodies, or send less."
		return e
	}
	// A node's error has a JSON body with a message, and a node's 503 always has Retry-After. Any other
	// response comes from a gateway. The difference matters for a 503: from a node it means that nothing
	// changed, but a gateway may already have forwarded the request.
	if !decoded || body.Message == "" || a.status == http.StatusServiceUnavailable && e.RetryAfter == 0 {
		e = foreign(a, change)
		e.RetryAfter = retryAfter(a.header)
		return e
	}
	e.Kind, e.Message, e.Details = body.Kind, body.Message, body.Details
	e.ticket = a.header.Get(headerTicket)
	return e
}

// outcomeOf returns the outcome that a node's error status implies. The argument change says
// whether the request could modify state.
func outcomeOf(status int, change bool) Outcome {
	switch {
	case status >= 400 && status < 500, status == http.StatusServiceUnavailable, status == http.StatusInsufficientStorage:
		return Refused
	case change:
		return Unknown
	default:
		return Failed
	}
}

// retryAfter returns the delay that the server asks for. It prefers the header with millisecond
// precision.
func retryAfter(h http.Header) time.Duration {
	if ms, err := strconv.Atoi(h.Get("Retry-After-Ms")); err == nil && ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	seconds, err := strconv.Atoi(h.Get("Retry-After"))
	if err != nil || seconds < 0 {
		return 0
	}
	return time.Duration(seconds) * time.Second
}

// maxForeignBytes limits how much of an unrecognized response an error message quotes.
const maxForeignBytes = 200

// foreign returns the error for a response that did not come from a node, such as a proxy's error page.
// Such a response does not reveal whether a node applied the request. The exception is a 429, which shows
// that no node did, because proxies check rate limits before they forward a request.
func foreign(a *response, change bool) *Error {
	e := &Error{Outcome: Failed, Status: a.status, foreign: true, Message: "The response did not come from spoolraft."}
	if a.status > 299 {
		e.Message = fmt.Sprintf("The server responded with %d %s.", a.status, http.StatusText(a.status))
	}
	if a.status >= http.StatusBadGateway && a.status <= http.StatusGatewayTimeout {
		e.Message += " That error comes from a proxy, so the node behind it may be down."
	}
	if text := strings.Join(strings.Fields(string(a.body[:min(len(a.body), maxForeignBytes)])), " "); text != "" {
		e.Message += " Response body: " + strconv.Quote(text) + "."
	}
	switch {
	case a.status == http.StatusTooManyRequests:
		e.Outcome = Refused
	case change:
		e.Outcome = Unknown
	}
	return e
}

// lost returns the error for a request that got no response. If no connection was made, the
// server cannot have seen the request.
func lost(err error, connected, change bool) *Error {
	e := &Error{Outcome: Failed, cause: err, Message: fmt.Sprintf("The connection was lost before the response arrived: %s.", reason(err))}
	switch {
	case !connected:
		e.unconnected = true
		e.Message = fmt.Sprintf("The server could not be reached, so nothing happened: %s.", reason(err))
		if errors.As(err, new(*tls.CertificateVerificationError)) {
			e.Message = fmt.Sprintf("The server's certificate was rejected, so nothing happened: %s.", reason(err))
		}
		if errors.As(err, &x509.UnknownAuthorityError{}) {
			e.Message += " To trust its CA, set SSL_CERT_FILE to the CA certificate file."
		}
	case change:
		e.Outcome = Unknown
	}
	return e
}
