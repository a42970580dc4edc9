package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
)

// problem is an error response. A problem whose details field is nil may be shared between requests, so it
// must not be changed.
type problem struct {
	status            int
	kind              string // "" if the error has no documented kind
	message           string
	details           any    // nil if the error has no details
	retryAfterSeconds int64  // 0 omits Retry-After
	retryAfterMs      int64  // the exact wait; 0 omits Retry-After-Ms
	outcome           string // the metric label, if it differs from kind
	cause             error  // the cause of a 503, which the SQS API names in its own error response

	// sqs is an error in the format of the SQS API. If it is set, the client gets it as the response,
	// and all other fields except kind and outcome are ignored.
	sqs *wire.Error
}

// Error makes a problem an error, so that it can be returned through package channel or stored as the
// error of a batch item.
func (p *problem) Error() string { return p.message }

// label returns the outcome under which metrics count the problem.
func (p *problem) label() string {
	return cmp.Or(p.outcome, p.kind)
}

// These are the fixed error responses. The text of each says what happened, whether the request had any
// effect, and what the client should do.
var (
	problemUnauthorized = &problem{status: 401, kind: "unauthenticated",
		message: "The API key is missing, unknown, revoked or expired. Nothing was changed. Send a valid API key in the header Authorization: Bearer KEY."}
	problemBlocked = &problem{status: 403, kind: "account_blocked",
		message: "This API key is blocked. Nothing was changed. Ask the server's administrator for another API key."}
	problemForeignSpool = &problem{status: 403, outcome: "forbidden",
		message: "This API key is restricted to specific spools and does not permit this request. Nothing was changed. Use an API key with the required access."}
	problemOwnChannel = &problem{status: 403, outcome: "forbidden",
		message: "A channel may not send HTTP requests to its own cluster. Nothing was changed. Use an enqueue or channel_call step, or add this server to --channel-allow on the nodes."}
	problemSuspended = &problem{status: 402, kind: "account_suspended",
		message: "The spool is suspended. Nothing was changed, and its messages are kept. Ask the server's administrator to resume the spool."}

	problemInvalidToken = &problem{status: 400, kind: "invalid_token",
		message: "The lease or handle is missing, malformed, of the wrong type, or from another spool or cluster. Nothing was changed. Send the token exactly as you received it, in a header of the same name."}
	problemDedupDisabled = &problem{status: 400, kind: "dedup_disabled",
		message: "Deduplication is disabled for this queue, so the message was not stored. Set dedupWindowSeconds on the queue, or send without a deduplication key or Idempotency-Key."}

	problemSpoolNotFound = &problem{status: 404, kind: "spool_not_found",
		message: "The spool does not exist, so nothing was changed. Check its name."}
	problemJobNotFound = &problem{status: 404, kind: "job_not_found",
		message: "The queue has no job with this id. Nothing was changed. Check the id; a queue keeps only its last 32 jobs."}
	problemPathNotFound = &problem{status: 404, outcome: "path_not_found",
		message: "This path does not exist. Nothing was changed. Check the path; /openapi.yaml lists all endpoints."}
	problemPathWithoutPrefix = &problem{status: 404, outcome: "path_not_found",
		message: "This path does not exist, but it does with the prefix /v1. Nothing was changed. Add /v1 to the start of the path."}
	problemMethod = &problem{status: 405, outcome: "method_not_allowed",
		message: "This path does not support the request method. Nothing was changed. The Allow header lists the supported methods."}
	problemSlowBody = &problem{status: 408, outcome: "body_timeout",
		message: "The request body did not arrive in time. Nothing was changed. Retry with a faster connection or a smaller body."}

	problemSpoolExists = &problem{status: 409, kind: "spool_exists",
		message: "The spool already exists, and its quotas were not changed. Use PATCH to change them."}
	problemSpoolNotEmpty = &problem{status: 409, kind: "spool_not_empty",
		message: "The spool has queues or topics, so it was not deleted. Delete them first."}
	problemQueueExists = &problem{status: 409, kind: "queue_exists",
		message: "The queue already exists, and its settings were not changed. Use PATCH to change them."}
	problemQueueDeleting = &problem{status: 409, kind: "queue_deleting",
		message: "The queue is being deleted and does not accept this request. Nothing was changed. Wait until the deletion is complete, or use another queue."}
	problemNotFailed = &problem{status: 409, kind: "not_failed",
		message: "This message has not failed, so it cannot be recovered. Nothing was changed. To end a delay or a backoff, use run-now."}
	problemNotDelayed = &problem{status: 409, kind: "not_delayed",
		message: "This message is leased or has failed, so it has no delay to end. Nothing was changed. Use take-back for a leased message, and recover for a failed one."}
	problemJobRunning = &problem{status: 409, kind: "job_running",
		message: "A move or a recovery is running in this queue, and the purge would discard its messages first. Nothing was discarded. Wait for that job, stop it, or purge one tenant."}
	problemJobExists = &problem{status: 409, kind: "job_exists",
		message: "A different job in this queue already has this id. Nothing was changed. Start the job with a new id."}
	problemDedupInFlight = &problem{status: 409, kind: "dedup_in_flight",
		message: "Another send with the same deduplication key is still in progress, so this request stored nothing. Retry shortly to learn the outcome."}
	problemCallForgotten = &problem{status: 409, kind: "call_forgotten",
		message: "The cluster cannot tell whether an earlier attempt of this call was stored, so this request stored nothing. If no earlier attempt has an unknown outcome, start a new call with a new ticket."}
	problemReceiveKeySpent = &problem{status: 409, kind: "receive_key_spent",
		message: "This receive key was already used, and all of its leases have ended. No message was delivered. Receive again with a new key."}
	problemPredecessorFailed = &problem{status: 409, kind: "predecessor_failed",
		message: "An earlier item of the same group was rejected, so this message was not stored. Send it again after the rejected item."}

	problemStaleToken = &problem{status: 410, kind: "stale_token",
		message: "The lease or handle is no longer valid, because the message was settled, its lease expired or its state changed. Nothing was changed. Do not retry with this token."}

	problemNoState         = unavailable(fsm.ErrNoState)
	problemShuttingDown    = unavailable(fsm.ErrShuttingDown)
	problemAbandoned       = unavailable(fsm.NotAppliedError("the client closed its connection while the request waited"))
	problemNoBodyMemory    = unavailable(fsm.NotAppliedError("other requests are using all the memory that this node reserves for request bodies"))
	problemNoItemMemory    = unavailable(fsm.NotAppliedError("other requests are using all the memory that this node reserves for the items of batches"))
	problemNoRequestMemory = unavailable(fsm.NotAppliedError("this API key has more requests in progress than this node has memory for (send fewer at once)"))
	problemNoConnection    = unavailable(fsm.NotAppliedError("this node has reached its limit of connections"))
	problemKeyLookups      = unavailable(fsm.NotAppliedError("this node is checking too many unknown API keys"))

	problemUnconfirmed = &problem{status: 500, kind: "operation_unconfirmed",
		message: "The outcome of this request is unknown: it may have been applied, or may still be. It is safe to retry with the same Spoolraft-Call, the same deduplication key, the same receive key or repeatable=true. Check the current state before you retry any other request."}
)

var problemClusterUnconfirmed = &problem{status: 500, kind: "operation_unconfirmed",
	message: "The outcome of this cluster change is unknown: it may have been applied, or may still be. Check GET /v1/cluster before you retry."}

// clusterRefusals maps each kind of [ClusterRefusal] to its HTTP status. The response text comes from the
// refusal itself, because that text names the affected nodes.
var clusterRefusals = map[string]int{
	"node_not_found":   404,
	"not_a_voter":      409,
	"node_unreachable": 409,
	"node_behind":      409,
	"no_majority_left": 409,
	"last_voter":       409,
	"no_successor":     409,
}

func problemOfRefusal(r *ClusterRefusal) *problem {
	status := clusterRefusals[r.Kind]
	if status == 0 {
		return problemClusterUnconfirmed
	}
	return &problem{status: status, kind: r.Kind, details: map[string]any{"node": r.Node}, message: r.Message}
}

var problemCrossOrigin = &problem{status: 403, kind: "cross_origin",
	message: "A browser sent this delivery from another site, so it was not processed. Send it from a server, or from a page on this site."}

// problemOfDelivery returns the response to a failed channel delivery.
func problemOfDelivery(err error) *problem {
	var r *channel.Refusal
	if !errors.As(err, &r) {
		if p, ok := errors.AsType[*problem](err); ok { // One of this package's own checks failed.
			return p
		}
		return problemUnconfirmed
	}
	return &problem{status: r.Status, kind: r.Kind, message: r.Message, retryAfterSeconds: int64((r.RetryAfter + time.Second - 1) / time.Second)}
}

func problemInvalidConfig(e *channel.ConfigError) *problem {
	return &problem{status: 400, kind: "invalid_config", details: map[string]any{"path": e.Path},
		message: "The configuration was not saved: " + e.Error() + ". Correct it and send it again."}
}

// documentWords are the names of the document kinds in error responses.
var documentWords = map[fsm.DocumentKind]string{fsm.ChannelDocument: "channel", fsm.ConnectorDocument: "connector", fsm.ScheduleDocument: "schedule"}

// problemOfDocument returns the response to an error code that is specific to channel and connector
// documents. It returns nil for any other code.
func problemOfDocument(code fsm.Code, kind fsm.DocumentKind, limit uint64) *problem {
	what := documentWords[kind]
	switch code {
	case fsm.CodeDocumentNotFound:
		return &problem{status: 404, kind: what + "_not_found",
			message: "The " + what + " does not exist, so nothing was changed. Create it first, or check its name."}
	case fsm.CodeDocumentLimit:
		return &problem{status: 403, kind: what + "_limit", details: map[string]any{"max": limit},
			message: fmt.Sprintf("The cluster has reached its limit of %d %ss, so this one was not created. Delete one that is no longer needed.", limit, what)}
	default:
		return nil
	}
}

// badRequest returns a 400 without a kind. The format describes the mistake in one sentence,
// without the full stop.
func badRequest(format string, args ...any) *problem {
	return &problem{status: 400, outcome: "bad_request",
		message: fmt.Sprintf(format, args...) + ". Nothing was changed; correct the request and send it again."}
}

// problemOfInput converts an error from package input or batch to a 400 response. It returns nil if
// err is nil, and err itself if that is already a problem.
func problemOfInput(err error) *problem {
	if p, ok := err.(*problem); ok || err == nil {
		return p
	}
	return badRequest("%v", err)
}

var problemKeyNotFound = &problem{status: 404, kind: "key_not_found",
	message: "The cluster has no API key with this id. Nothing was changed. GET /v1/keys lists the stored keys. To revoke a key that is in a key file, edit that file."}

var problemNoSQSKeys = &problem{status: 404, kind: "sqs_keys_disabled",
	message: "This node has no master keys, so it cannot issue AWS credentials. Start the nodes with --sqs-keys, or use the API key as AWS_SESSION_TOKEN."}

func problemKeyLimit(limit uint64) *problem {
	return &problem{status: 403, kind: "key_limit", details: map[string]any{"max": limit},
		message: fmt.Sprintf("The cluster has reached its limit of %d API keys, so this one was not created. Revoke one that is no longer used.", limit)}
}

// problemOfKeys returns the response to an error of the key store, or nil for nil.
func problemOfKeys(err error) *problem {
	switch err {
	case nil:
		return nil
	case apikey.ErrUnknown:
		return problemUnauthorized
	case apikey.ErrNotStored:
		return problemKeyNotFound
	case apikey.ErrBusy:
		return problemKeyLookups
	}
	if write, ok := err.(apikey.WriteError); ok {
		return problemOfError(write.Err)
	}
	return unavailable(err)
}

var problemNoPayloads = &problem{status: 403, outcome: "forbidden",
	message: "This API key lacks the scope receive, and also the scope peek, which can only read payloads. Nothing was changed. Use an API key with one of them."}

func problemScope(need Scope) *problem {
	return &problem{status: 403, outcome: "forbidden",
		message: "This API key lacks the scope " + need.String() + ", which this request requires. Nothing was changed. Use an API key with that scope."}
}

func problemQueueNotFound(queue string) *problem {
	return &problem{status: 404, kind: "queue_not_found", details: map[string]any{"queue": queue},
		message: "The queue " + queue + " does not exist in this spool, so nothing was changed. Create it first, or check its name."}
}

// problemQueueReplaced returns a 412 with the uid of the current queue.
func problemQueueReplaced(current *fsm.QueueInfo) *problem {
	return &problem{status: 412, kind: "queue_replaced", details: map[string]any{"uid": current.UID},
		message: "The queue that the uid or asOf refers to was deleted, and a new queue now has its name. Nothing was changed."}
}

func problemRetention(maxSeconds uint64) *problem {
	return &problem{status: 403, kind: "retention_limit", details: map[string]any{"maxSeconds": maxSeconds},
		message: fmt.Sprintf("The spool allows a retention of at most %d seconds, so nothing was changed. Lower retentionSeconds or resultRetentionSeconds.", maxSeconds)}
}

func problemQueueLimit(limit uint64) *problem {
	return &problem{status: 403, kind: "queue_limit", details: map[string]any{"max": limit},
		message: fmt.Sprintf("The spool has reached its quota of %d queues, so the queue was not created. Delete one that is no longer needed, or raise the quota.", limit)}
}

func problemSpoolLimit(limit uint64) *problem {
	return &problem{status: 403, kind: "spool_limit", details: map[string]any{"max": limit},
		message: fmt.Sprintf("The cluster has reached its limit of %d spools, so the spool was not created. Delete one that is no longer needed.", limit)}
}

func problemJobLimit(limit uint64) *problem {
	return &problem{status: 403, kind: "job_limit", details: map[string]any{"max": limit},
		message: fmt.Sprintf("The queue already has %d running jobs, so this one was not started. Wait for one to finish, or stop one.", limit)}
}

func problemDedupClaimed(id fsm.MessageID) *problem {
	text := format.ID(id)
	return &problem{status: 409, kind: "dedup_claimed", details: map[string]any{"id": text},
		message: "The deduplication key was already used for message " + text + ", so nothing was stored and the lease was not acked. If that is the message you meant to send, ack the lease separately."}
}

func problemTooLarge(what string, limit int64) *problem {
	return &problem{status: 413, kind: "payload_too_large",
		message: fmt.Sprintf("The %s is larger than the limit of %d bytes. Nothing was changed. Reduce its size.", what, limit)}
}

func problemRateLimited(retryAfterMs int64) *problem {
	return &problem{status: 429, kind: "rate_limited", retryAfterSeconds: max(1, (retryAfterMs+999)/1000), retryAfterMs: retryAfterMs,
		message: "The queue has reached its receive rate limit, so no message was delivered. Retry after the time in Retry-After."}
}

// quotaNames are the names of a spool's quotas in responses.
var quotaNames = [...]string{fsm.QuotaMessages: "messages", fsm.QuotaDataBytes: "dataBytes", fsm.QuotaDedupKeys: "dedupKeys"}

// quotaName returns the name of a quota in responses, or "" for a quota that a later version introduced.
func quotaName(quota fsm.QuotaKind) string {
	if int(quota) < len(quotaNames) {
		return quotaNames[quota]
	}
	return ""
}

func problemSpoolFull(quota fsm.QuotaKind, limit uint64) *problem {
	name := quotaName(quota)
	return &problem{status: 507, kind: "spool_full", details: map[string]any{"limit": name, "max": limit},
		message: fmt.Sprintf("The spool has reached its quota of %d %s, so the message was not stored. Consume messages, keep results for less time, wait for expiries or raise the quota, and then retry.", limit, name)}
}

// problemNodeFull returns the response for a node that has too little memory or disk space.
func problemNodeFull(full *fsm.FullNode, oldBytes uint64) *problem {
	details := map[string]any{"node": full.Name, "limit": full.On}
	if full.KeysOf != "" {
		details["keysOf"] = full.KeysOf
	}
	if full.Holder != "" {
		details["holder"], details["holds"] = full.Holder, full.Holds
	}
	return &problem{status: 507, kind: "node_full", details: details, message: full.Advice() + diskspace.OldDataSentence(oldBytes)}
}

// upgradeSeconds is the Retry-After of a request that must wait for an operator to upgrade
// nodes. It is long, so that clients with a shorter retry period give up immediately and report
// the cause.
const upgradeSeconds = 60

// problemOfBehind returns the response to a request that needs a later version than some nodes
// run. It returns nil for any other error.
func problemOfBehind(err error) *problem {
	var behind *fsm.BehindError
	if !errors.As(err, &behind) {
		return nil
	}
	if len(behind.Nodes) == 0 {
		return unavailable(err)
	}
	if hold, held := errors.AsType[fsm.NotAppliedError](err); held {
		return upgradePending("The cluster does not support this request yet, because " + string(hold) + ". The request was not applied and never will be. Retry it afterwards.")
	}
	return upgradePending("This request uses a feature that not all nodes support yet. It was not applied and never will be. Upgrade " +
		strings.Join(behind.Nodes, ", ") + ", or restart them if they are down, and then retry.")
}

func upgradePending(message string) *problem {
	return &problem{status: 503, kind: "upgrade_pending", outcome: outcomeUnavailable, retryAfterSeconds: upgradeSeconds, message: message}
}

const (
	outcomeUnavailable = "unavailable"
	kindNoLeader       = "no_leader"
)

// unavailable is the response to a request that was not applied. It names the error's cause.
func unavailable(err error) *problem {
	cause := fsm.CauseOf(err)
	p := &problem{status: 503, outcome: outcomeUnavailable, retryAfterSeconds: 1, cause: fsm.NotAppliedError(cause),
		message: "The cluster is unavailable because " + cause + ". The request was not applied and never will be. Retry after the time in Retry-After."}
	if errors.Is(err, fsm.ErrNoLeader) {
		p.kind = kindNoLeader
	}
	return p
}

// unreadable is the response to a read that failed. Like [unavailable], it names the error's cause.
func unreadable(err error) *problem {
	p := unavailable(err)
	p.message = "The cluster cannot serve this read because " + fsm.CauseOf(err) + ". Nothing was changed. Retry after the time in Retry-After."
	return p
}

// problemOfError returns the response to a failed proposal. It is a 503 only if the error gives the
// guarantee of [fsm.ErrNotApplied].
func problemOfError(err error) *problem {
	if p := problemOfBehind(err); p != nil {
		return p
	}
	if errors.Is(err, fsm.ErrNotApplied) || errors.Is(err, fsm.ErrClosed) {
		return unavailable(err)
	}
	return problemUnconfirmed
}

// problemOfResult returns the response to a rejected command, or nil if the command succeeded.
func problemOfResult(r *fsm.Result, queue string) *problem {
	switch r.Code {
	case fsm.CodeRateLimited:
		return problemRateLimited(r.RetryAfterMs)
	case fsm.CodeSpoolFull:
		if full := r.FullNode(); full != nil {
			return problemNodeFull(full, r.Max)
		}
		return problemSpoolFull(r.Quota, r.Max)
	case fsm.CodeRetentionLimit:
		return problemRetention(r.Max)
	case fsm.CodeQueueLimit:
		return problemQueueLimit(r.Max)
	case fsm.CodeSpoolLimit:
		return problemSpoolLimit(r.Max)
	case fsm.CodeJobLimit:
		return problemJobLimit(r.Max)
	case fsm.CodeDedupClaimed:
		return problemDedupClaimed(r.ID)
	case fsm.CodeQueueReplaced:
		return problemQueueReplaced(r.Queue)
	default:
		return problemOfCode(r.Code, queue)
	}
}

// problemOfCode is like [problemOfResult], for the codes whose response needs no other field of the
// result.
func problemOfCode(code fsm.Code, queue string) *problem {
	switch code {
	case fsm.CodeOK, fsm.CodeDuplicate, fsm.CodeEmpty:
		return nil
	case fsm.CodeQueueNotFound:
		return problemQueueNotFound(queue)
	case fsm.CodeSpoolNotFound:
		return problemSpoolNotFound
	case fsm.CodeSpoolSuspended:
		return problemSuspended
	case fsm.CodeSpoolExists:
		return problemSpoolExists
	case fsm.CodeSpoolNotEmpty:
		return problemSpoolNotEmpty
	case fsm.CodeQueueExists:
		return problemQueueExists
	case fsm.CodeQueueDeleting:
		return problemQueueDeleting
	case fsm.CodeJobNotFound:
		return problemJobNotFound
	case fsm.CodeJobRunning:
		return problemJobRunning
	case fsm.CodeJobExists:
		return problemJobExists
	case fsm.CodeNotFailed:
		return problemNotFailed
	case fsm.CodeNotDelayed:
		return problemNotDelayed
	case fsm.CodeDedupDisabled:
		return problemDedupDisabled
	case fsm.CodeDedupInFlight:
		return problemDedupInFlight
	case fsm.CodeCallForgotten:
		return problemCallForgotten
	case fsm.CodeReceiveKeySpent:
		return problemReceiveKeySpent
	case fsm.CodePredecessorFailed:
		return problemPredecessorFailed
	case fsm.CodeNoDeadLetterQueue:
		return problemOfInput(errNoDeadLetterQueue)
	case fsm.CodeCoalescingNeedsTarget:
		return problemOfInput(errCoalescingNeedsTarget)
	case fsm.CodeCoalescingFixed:
		return problemOfInput(errCoalescingFixed)
	case fsm.CodeResultsDisabled:
		return problemNoResults("The queue keeps no results, so nothing was changed")
	case fsm.CodeGroupNeedsTenant:
		return badRequest("The acked message has a tenant and results are kept, so a next stage with a group must name a tenant too. " +
			"Name the same one, so that deleting it removes the result")
	case fsm.CodeStaleToken:
		return problemStaleToken
	case fsm.CodeInvalidToken:
		return problemInvalidToken
	case fsm.CodeInvalidCommand:
		return badRequest("A value in the request is out of range")
	case fsm.CodeNotInitialised:
		return problemNoState
	default:
		// The result code must come from a later version, so this node cannot tell whether anything was changed.
		return problemUnconfirmed
	}
}
