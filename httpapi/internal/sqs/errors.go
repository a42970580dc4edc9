package sqs

import (
	"errors"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
)

var (
	errNoQueue      = wire.QueueDoesNotExist.Errorf("The specified queue does not exist. Nothing was changed. Create it first, or check its name and its spool or account.")
	errForeignSpool = wire.AccessDenied.Errorf("This API key is restricted to other spools. Nothing was changed. Use an API key with the required access.")
	errBadHandle    = wire.ReceiptHandleIsInvalid.Errorf("The receipt handle is malformed, or belongs to another queue. Nothing was changed. Send it exactly as you received it.")
	errNoTask       = wire.ResourceNotFound.Errorf("The task does not exist or is no longer running. Nothing was changed.")
	errConflict     = wire.ServiceUnavailable.Errorf("Other requests keep changing this queue. The request was not applied. Retry it.")
	errBadToken     = invalid("The NextToken is not one that a previous response returned")

	errNoTopic        = wire.NotFound.Errorf("Topic does not exist. Nothing was changed. Create it first, or check its name and its spool or account.")
	errNoSpool        = wire.NotFound.Errorf("The spool does not exist. Nothing was changed. Create it first, or check the account in the ARN.")
	errNoSubscription = wire.SubscriptionNotFound.Errorf("Subscription does not exist. Nothing was changed. List the topic's subscriptions to find their ARNs.")
	errTopicConflict  = wire.ServiceUnavailable.Errorf("Other requests keep changing this topic. The request was not applied. Retry it.")
)

func errNeedsAdmin(missing string) *wire.Error {
	return wire.AccessDenied.Errorf("The %s does not exist, and this API key lacks the scope admin to create it. Nothing was changed. Create it beforehand with another API key.", missing)
}

// invalid returns an InvalidParameterValue error. The parameter fact is a format string that describes the
// mistake in one sentence, without the final period.
func invalid(fact string, args ...any) *wire.Error {
	return wire.InvalidParameterValue.Errorf(fact+". Nothing was changed.", args...)
}

// errExists reports a conflict with an existing topic or subscription. SNS has one code for most errors, so
// frameworks recognize this one by Amazon's words, and then update the object.
func errExists(object, part, name, remedy string) *wire.Error {
	return invalid("Invalid parameter: %s Reason: %s already exists with different %s. To change %s, use %s", part, object, strings.ToLower(part), wire.Quote(name), remedy)
}

func missing(parameter string) *wire.Error {
	return wire.MissingParameter.Errorf("The request must contain the parameter %s. Nothing was changed.", parameter)
}

// checkRange checks an optional number.
func checkRange(parameter string, n wire.Optional[int], least, most int) *wire.Error {
	if n.Set && (n.Value < least || n.Value > most) {
		return invalid("Value %d for parameter %s is invalid: it must be from %d to %d", n.Value, parameter, least, most)
	}
	return nil
}

// ErrorOf translates the outcome of a command. It returns nil if the command succeeded.
func ErrorOf(r *fsm.Result, err error) *wire.Error {
	switch {
	case errors.Is(err, fsm.ErrNotApplied), errors.Is(err, fsm.ErrClosed):
		return wire.Unavailable(fsm.CauseOf(err))
	case err != nil:
		return wire.ErrUnconfirmed
	}
	switch r.Code {
	case fsm.CodeOK, fsm.CodeDuplicate, fsm.CodeEmpty:
		return nil
	case fsm.CodeQueueNotFound, fsm.CodeSpoolNotFound, fsm.CodeQueueDeleting:
		return errNoQueue
	case fsm.CodeTopicNotFound:
		return errNoTopic
	case fsm.CodeTopicLimit:
		return wire.TopicLimitExceeded.Errorf("The cluster has reached its limit of %d topics, so the topic was not created. Delete one that is no longer needed.", r.Max)
	case fsm.CodeSubscriptionLimit:
		return wire.SubscriptionLimitExceeded.Errorf("The topic has reached its limit of %d subscriptions, so the queue was not subscribed. Remove one that is no longer needed.", r.Max)
	case fsm.CodeNoSubscription:
		return invalid("No queue would get the message. The topic was not created through SNS and has no active subscription, or it has the setting requireMatch and no active subscription matches")
	case fsm.CodeCopiesTooLarge:
		return invalid("The copies of the message together exceed %d bytes; reduce its size or the number of matching subscriptions", r.Max)
	case fsm.CodeSpoolSuspended:
		return wire.AccessDenied.Errorf("The spool is suspended. Nothing was changed, and its messages are kept. Ask the server's administrator to resume the spool.")
	case fsm.CodeSpoolFull:
		return errorOfFull(r)
	case fsm.CodeQueueLimit:
		return wire.OverLimit.Errorf("The spool has reached its quota of %d queues, so the queue was not created. Delete one, or raise the quota.", r.Max)
	case fsm.CodeJobLimit:
		return wire.OverLimit.Errorf("The queue already has %d running jobs, so the task was not started. Wait for one to finish, or stop one.", r.Max)
	case fsm.CodeRetentionLimit:
		return wire.InvalidAttributeValue.Errorf("The spool allows a MessageRetentionPeriod of at most %d seconds. Nothing was changed.", r.Max)
	case fsm.CodeTargetNotFound:
		return invalid("The dead-letter or destination queue does not exist")
	case fsm.CodeCoalescingNeedsTarget:
		return invalid("The queue coalesces its messages, so it must keep a RedrivePolicy")
	case fsm.CodeJobNotFound:
		return errNoTask
	case fsm.CodeDedupDisabled:
		return invalid("This FIFO queue or topic has no deduplication window; set its dedupWindowSeconds through the native API")
	case fsm.CodeReceiveKeySpent:
		return invalid("The ReceiveRequestAttemptId was already used, and its messages were deleted or are visible again; receive with a new id")
	case fsm.CodeInvalidToken:
		return errBadHandle
	case fsm.CodeInvalidCommand:
		return invalid("A value in the request is out of range")
	case fsm.CodeNotInitialised:
		return wire.Unavailable(string(fsm.ErrNoState))
	case fsm.CodeDedupInFlight:
		return wire.Unavailable("another send with the same deduplication id is still in progress")
	default:
		return wire.ErrUnconfirmed // A node of a later version returned a code that this one does not know.
	}
}

// nodeFull is the kind of error for a send that is rejected because a node has no room for it. It looks
// like RequestThrottled to clients, but has its own outcome label in metrics.
var nodeFull = &wire.Kind{Shape: wire.RequestThrottled.Shape, Code: wire.RequestThrottled.Code, Status: wire.RequestThrottled.Status, Outcome: "node_full"}

func errorOfFull(r *fsm.Result) *wire.Error {
	if full := r.FullNode(); full != nil {
		return nodeFull.Errorf("%s%s", full.Advice(), diskspace.OldDataSentence(r.Max))
	}
	if r.Quota == fsm.QuotaDedupKeys {
		return wire.RequestThrottled.Errorf("The spool has reached its quota of %d deduplication keys, so the message was not stored. "+
			"Sends to standard queues use keys too. Wait for keys to expire or raise the quota, and then retry.", r.Max)
	}
	unit := map[fsm.QuotaKind]string{fsm.QuotaMessages: "messages", fsm.QuotaDataBytes: "bytes"}[r.Quota]
	return wire.RequestThrottled.Errorf("The spool has reached its quota of %d %s, so the message was not stored. Consume messages or raise the quota, and then retry.", r.Max, unit)
}
