package faults

import (
	"bytes"
	"cmp"
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// WrapSQS is [Injector.Wrap] for the handler of the SQS API. A fault rule selects an SQS action by the
// name of the corresponding operation in the native /v1 API.
func (i *Injector) WrapSQS(api http.Handler, ports ...*Port) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !i.hasRules() {
			api.ServeHTTP(w, r)
			return
		}
		body := readAhead(w, r)
		t := sqsTargetOf(r, body)
		if i.SQSAccount != "" && t.spool == i.SQSAccount {
			t.spool = fsm.DefaultSpool
		}
		if t.operation.stores() {
			i.pendingSends.Add(1)
			defer i.pendingSends.Add(-1)
		}
		i.serveTarget(api, ports, w, r, t, body)
	})
}

// sqsTargetOf extracts from an SQS request the details that fault rules match. To recognize retries, it
// uses the deduplication id or the receive attempt id, or else the SDK's invocation id.
func sqsTargetOf(r *http.Request, body []byte) target {
	call := sqs.Call{HTTP: r, Protocol: wire.ProtocolOf(r)}
	_ = call.Request.Decode(call.Protocol, r, body, sqs.OnlyInSQS) // If decoding fails, the API handler reports the error later.
	call.Protocol = call.Protocol.For(call.Request.Service)
	t := target{sqs: &call}
	action := sqs.ActionNamed(call.Request.Service, call.Request.Action)
	if action == nil {
		return t
	}
	call.Action, t.operation = action, *operationNamed(action.Native)
	if action.Service == wire.SQS {
		t.spool, t.queue = call.Subject()
	} else {
		t.spool, t.topic = call.TopicSubject()
	}
	invocation := r.Header.Get(wire.HeaderInvocation)
	if t.operation.forOneMessage() != "" {
		t.key = cmp.Or(call.Request.MessageDeduplicationID.Value, invocation)
		t.messages = []attempt{{key: t.key}}
	} else {
		t.attempts = []attempt{{action.Native, cmp.Or(call.Request.ReceiveRequestAttemptID.Value, call.Request.ReceiptHandle, invocation)}}
	}
	return t
}

// isIn reports whether the request is for the named spool. In an SQS request, t.spool may hold the spool's
// AWS account id instead of its name, because an ARN contains only the account id.
func (t target) isIn(spool string) bool {
	return t.spool == spool || t.sqs != nil && sqs.IsAccountOf(spool, t.spool)
}

// emptyReceive reports whether the response to a receive has no message and no error.
func (t target) emptyReceive(a *heldResponse) bool {
	if t.sqs != nil {
		return a.status == http.StatusOK && !bytes.Contains(a.body.Bytes(), []byte("ReceiptHandle"))
	}
	return a.status == http.StatusNoContent
}

// sqsErrors has the errors of the SQS API, by fault. That API has no equivalent of 409 and 429.
var sqsErrors = map[string]*wire.Error{
	fault402: sqs.ErrorOf(&fsm.Result{Code: fsm.CodeSpoolSuspended}, nil),
	fault500: wire.ErrUnconfirmed,
	fault503: wire.Unavailable(noLeader),
	fault507: sqs.ErrorOf(&fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaMessages, Max: pretendedQuota}, nil),
}

// failSQS responds to an SQS or SNS request with the rule's error.
func (i *Injector) failSQS(w http.ResponseWriter, r *rule, t target, requestID string) {
	call, e := t.sqs, sqsErrors[r.Fault]
	call.Queue, call.Topic = t.queue, t.topic
	w.Header().Set(wire.HeaderRequestID, requestID)
	if r.failsItems() && t.operation.stores() && call.FailEntries(e, !i.SQSNoRetryDedup) {
		respondWith(w, http.StatusOK, call.Protocol.ContentType(), call.Response.End(requestID))
		return
	}
	e = e.In(call.Protocol)
	respondWith(w, e.Status, call.Protocol.ContentType(), e.Encode(call.Protocol, w.Header(), requestID))
}
