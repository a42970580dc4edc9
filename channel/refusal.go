package channel

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"
)

// Refusal describes why a delivery (an incoming event of a channel) did not succeed. Its message is shown
// to the client, and never contains the deduplication key or an address. If the status is 503, 507 or
// below 500, the channel's steps did not run and never will for this delivery. With any other status, some
// of them may have run.
type Refusal struct {
	Status     int
	Kind       string
	Message    string
	RetryAfter time.Duration // 0 if the response has no Retry-After
	Cause      error         // details for the operator; nil if the message is complete
}

func (r *Refusal) Error() string { return r.Kind + ": " + r.Message }

func (r *Refusal) Unwrap() error { return r.Cause }

// These are the kinds of refusals.
const (
	KindBadKey       = "invalid_dedup_key"
	KindBadSignature = "invalid_signature"
	KindDuplicate    = "duplicate"
	KindInFlight     = "in_flight"
	KindTooLarge     = "payload_too_large"
	KindRateLimited  = "rate_limited"
	KindUnconfirmed  = "operation_unconfirmed"
	KindStepFailed   = "step_failed"
	KindStoreDown    = "dedup_unavailable"
	KindOverloaded   = "overloaded"
	KindTimeout      = "timeout"
	KindNotFound     = "channel_not_found"
	KindQuarantined  = "channel_quarantined"
	KindKeyReused    = "key_reused"
	KindFinalStatus  = "final_status"
)

// StepError reports that a step of a channel's workflow failed.
type StepError struct {
	Step int // the index of the step, from 0
	Err  error
}

func (e *StepError) Error() string { return fmt.Sprintf("step %d: %v", e.Step+1, e.Err) }

func (e *StepError) Unwrap() error { return e.Err }

// temporaryError marks a step failure that is temporary and not the fault of the delivery, such as an
// unreachable server or a full spool.
type temporaryError struct{ error }

func (e temporaryError) Unwrap() error { return e.error }

func temporaryf(format string, args ...any) error { return temporaryError{fmt.Errorf(format, args...)} }

// isTemporary reports whether an error is temporary and not caused by the event that the channel is
// processing. If a workflow step passed the event to another channel, isTemporary also examines that
// channel's error.
func isTemporary(err error) bool {
	var p temporaryError
	var r *Refusal
	return errors.As(err, &p) || errors.Is(err, context.Canceled) || // a cancellation means that the node is shutting down
		errors.As(err, &r) && (r.Status == 429 || r.Status == 503 || r.Kind == KindUnconfirmed || r.Kind == KindNotFound || isTemporary(r.Cause))
}

// public returns the error's text without the details that only an operator should see.
func (e *StepError) public() string {
	// The text of a url.Error names the server, which clients must not see.
	if _, ok := errors.AsType[*url.Error](e.Err); ok {
		return "the server did not respond"
	}
	return e.Err.Error()
}

// defaultRetryAfter is the Retry-After of a refusal if it is unknown how long the cause will last.
const defaultRetryAfter = time.Second

// NotFound returns the refusal for a channel that does not exist.
func NotFound() *Refusal {
	return &Refusal{
		Status: 404, Kind: KindNotFound,
		Message: "The channel does not exist. Nothing was processed. Check its name, or create it first.",
	}
}

// duplicate returns the refusal for a key whose delivery has already completed. Its status is 409, or 200
// if the channel verifies webhook signatures. Webhook senders treat 409 as a failure, and retry until they
// disable the endpoint.
func (ch *Channel) duplicate() *Refusal {
	status := 409
	if ch.config.Signature != nil {
		status = 200
	}
	return &Refusal{
		Status: status, Kind: KindDuplicate,
		Message: "A delivery with this key was already processed, so this one changed nothing. Do not send it again.",
	}
}

func keyReused() *Refusal {
	return &Refusal{
		Status: 422, Kind: KindKeyReused,
		Message: "This key was already used with a different body. Nothing was processed. Use a new key for a new request.",
	}
}

// rejectedBefore returns the refusal for a repeated key whose first delivery ended with a status that a
// step lists in final_statuses. The refusal has that same status.
func rejectedBefore(status int) *Refusal {
	return &Refusal{
		Status: status, Kind: KindFinalStatus,
		Message: fmt.Sprintf("An earlier delivery with this key ended with the final status %d. This one was not processed. Use a new key for a new attempt.", status),
	}
}

// longestInFlight caps the Retry-After for a deduplication key that another delivery holds. Waiting until
// that hold expires would take too long, because the other delivery usually ends much sooner.
const longestInFlight = 2 * time.Second

func inFlight(wait time.Duration) *Refusal {
	return &Refusal{
		Status: 409, Kind: KindInFlight, RetryAfter: min(max(wait, time.Millisecond), longestInFlight),
		Message: "Another delivery with this key is still running and may fail. This one was not processed. Retry it to learn the outcome.",
	}
}

func badKey(what string) *Refusal {
	return &Refusal{
		Status: 400, Kind: KindBadKey,
		Message: "The idempotency key header " + what + ". Nothing was processed. Send one value of 1 to 256 bytes.",
	}
}

func badSignature(what string) *Refusal {
	return &Refusal{
		Status: 401, Kind: KindBadSignature,
		Message: what + ". Nothing was processed. Check that the sender and the channel use the same secret and signature form, and that nothing alters the body in transit.",
	}
}

func storeDown(cause error) *Refusal {
	why := "The channel's key store is unavailable"
	if full, ok := errors.AsType[fullNodeError](cause); ok && full.node.KeysOf != "" {
		why = "The channel's key store is full: " + full.node.String()
	} else if errors.Is(cause, errNoCapacity) {
		why = "The channel's key store has no room for another key until others expire"
	}
	return &Refusal{
		Status: 503, Kind: KindStoreDown, RetryAfter: defaultRetryAfter, Cause: cause,
		Message: why + ". Nothing was processed. Retry with the same key after the time in Retry-After.",
	}
}

func unconfirmed(cause error) *Refusal {
	return &Refusal{
		Status: 500, Kind: KindUnconfirmed, Cause: cause,
		Message: "The outcome of this delivery is unknown: it may have been processed, or may still be. Retry with the same key to learn the outcome.",
	}
}

func overloaded() *Refusal {
	return &Refusal{
		Status: 503, Kind: KindOverloaded, RetryAfter: defaultRetryAfter,
		Message: "The channel has reached its concurrency limit. Nothing was processed. Retry after the time in Retry-After.",
	}
}

func outOfMemory() *Refusal {
	return &Refusal{
		Status: 503, Kind: KindOverloaded, RetryAfter: defaultRetryAfter,
		Message: "This node has no memory for another call to the channel's server. Nothing was processed. Retry after the time in Retry-After, and send fewer at once.",
	}
}

func rateLimited(wait time.Duration) *Refusal {
	return &Refusal{
		Status: 429, Kind: KindRateLimited, RetryAfter: wait,
		Message: "The channel has reached its rate limit. Nothing was processed. Retry after the time in Retry-After.",
	}
}

func tooLarge(maxBytes int) *Refusal {
	return &Refusal{
		Status: 413, Kind: KindTooLarge,
		Message: fmt.Sprintf("The body exceeds this channel's limit of %d bytes. Nothing was processed. Send a smaller body.", maxBytes),
	}
}

func timedOut(at *StepError) *Refusal {
	return &Refusal{
		Status: 504, Kind: KindTimeout, Cause: at,
		Message: "The channel's steps exceeded its timeout and were canceled. The step that was running may have done its work. Retry with the same key.",
	}
}

func failed(err *StepError) *Refusal {
	return &Refusal{
		Status: 502, Kind: KindStepFailed, Cause: err,
		Message: fmt.Sprintf("Step %d of the channel failed: %s. Any earlier steps were carried out. Retry with the same key.", err.Step+1, err.public()),
	}
}
