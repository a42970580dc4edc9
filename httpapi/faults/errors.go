package faults

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

// apiError is an error response of the native API.
type apiError struct {
	Kind    string `json:"kind,omitempty"`
	Message string `json:"message"`
	Details any    `json:"details,omitempty"`

	status            int
	retryAfterSeconds int64
}

const (
	noLeader = "no leader is known to this node"
	// pretendedQuota is the number of messages at which an injected 507 says that the spool is full.
	pretendedQuota = 1000
)

// apiErrors has copies of the API's errors, by fault. Tests compare them with the responses of a real cluster.
var apiErrors = map[string]apiError{
	fault402: {status: http.StatusPaymentRequired, Kind: "account_suspended",
		Message: "The spool is suspended. Nothing was changed, and its messages are kept. Ask the server's administrator to resume the spool."},
	fault409: {status: http.StatusConflict, Kind: "dedup_in_flight",
		Message: "Another send with the same deduplication key is still in progress, so this request stored nothing. Retry shortly to learn the outcome."},
	fault429: {status: http.StatusTooManyRequests, Kind: "rate_limited", retryAfterSeconds: 1,
		Message: "A rate limit was reached, so nothing was changed. Retry after the time in Retry-After."},
	fault500: {status: http.StatusInternalServerError, Kind: "operation_unconfirmed",
		Message: "The outcome of this request is unknown: it may have been applied, or may still be. It is safe to retry with the same Spoolraft-Call, the same deduplication key, the same receive key or repeatable=true. Check the current state before you retry any other request."},
	fault503: {status: http.StatusServiceUnavailable, Kind: "no_leader", retryAfterSeconds: 1,
		Message: "The cluster is unavailable because " + noLeader + ". The request was not applied and never will be. Retry after the time in Retry-After."},
	fault507: {status: http.StatusInsufficientStorage, Kind: "spool_full", Details: map[string]any{"limit": "messages", "max": pretendedQuota},
		Message: "The spool has reached its quota of " + strconv.Itoa(pretendedQuota) + " messages, so the message was not stored. Consume messages, keep results for less time, wait for expiries or raise the quota, and then retry."},
}

// failNative responds to a request of the native API with the rule's error.
func failNative(w http.ResponseWriter, r *rule, t target, requestID string) {
	e := apiErrors[r.Fault]
	if r.Fault == fault507 && t.topic != "" {
		e.Message = "The publish would exceed the spool's quota of " + strconv.Itoa(pretendedQuota) + " messages, so no copy was stored. " +
			"Look for a subscriber with a backlog, and consume its messages, shorten its retention or raise the quota, and then retry."
	}
	encoding := batch.ForContentType(t.contentType)
	if items := t.countItems(); items > 0 && r.failsItems() {
		failure := &batch.Failure{Kind: e.Kind, Message: e.Message, Details: e.Details, RetryAfterSeconds: e.retryAfterSeconds}
		results := slices.Repeat([]batch.Result{{Status: e.status, Failure: failure}}, items)
		w.Header().Set(headerRequestID, requestID)
		respondWith(w, http.StatusOK, encoding.MediaType(), encoding.EncodeResults(results))
		return
	}
	switch {
	case r.Fault == fault503 && t.operation.read:
		e.Message = "The cluster cannot serve this read because " + noLeader + ". Nothing was changed. Retry after the time in Retry-After."
	case r.Fault == fault429 && t.operation.set() == setReceives:
		e.Message = "The queue has reached its receive rate limit, so no message was delivered. Retry after the time in Retry-After."
		w.Header().Set("Retry-After-Ms", strconv.FormatInt(1000*e.retryAfterSeconds, 10))
	}
	if e.retryAfterSeconds > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt(e.retryAfterSeconds, 10))
	}
	body, _ := json.Marshal(e) // It always encodes.
	w.Header().Set(headerRequestID, requestID)
	respondWith(w, e.status, "application/json", append(body, '\n'))
}

// failsItems reports whether a batch gets the rule's error in each item, as it would from a real cluster.
func (r *rule) failsItems() bool { return r.PerItem || r.Fault == fault409 || r.Fault == fault507 }

// countItems returns the number of outcomes in the response to a batch. It is 0 for a malformed batch, and for
// any other request.
func (t target) countItems() int {
	switch {
	case t.operation.sendsBatch():
		items, _ := t.sends()
		return len(items)
	case t.operation.name == "settle_batch":
		return len(t.attempts)
	}
	return 0
}
