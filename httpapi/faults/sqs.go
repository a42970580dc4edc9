package faults

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"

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
	t := target{sqs: true, protocol: call.Protocol.For(call.Request.Service)}
	action := sqs.ActionNamed(call.Request.Service, call.Request.Action)
	if action == nil {
		return t
	}
	t.operation = *operationNamed(action.Native)
	if action.Service == wire.SQS {
		t.spool, t.queue = call.Subject()
	} else {
		t.spool, t.topic = call.TopicSubject()
	}
	invocation := r.Header.Get(wire.HeaderInvocation)
	if t.operation.keyed() {
		t.key = cmp.Or(call.Request.MessageDeduplicationID.Value, invocation)
	} else {
		t.attempts = []attempt{{action.Native, cmp.Or(call.Request.ReceiveRequestAttemptID.Value, call.Request.ReceiptHandle, invocation)}}
	}
	return t
}

// isIn reports whether the request is for the named spool. In an SQS request, t.spool may hold the spool's
// AWS account id instead of its name, because an ARN contains only the account id.
func (t target) isIn(spool string) bool {
	return t.spool == spool || t.sqs && sqs.IsAccountOf(spool, t.spool)
}

// emptyReceive reports whether the response to a receive has no message and no error.
func (t target) emptyReceive(a *heldResponse) bool {
	if t.sqs {
		return a.status == http.StatusOK && !bytes.Contains(a.body.Bytes(), []byte("ReceiptHandle"))
	}
	return a.status == http.StatusNoContent
}

func respondLikeSQS(w http.ResponseWriter, protocol wire.Protocol, e *wire.Error, requestID string) {
	h, e := w.Header(), e.In(protocol)
	body := e.Encode(protocol, h, requestID)
	h.Set(wire.HeaderRequestID, requestID)
	h.Set("Content-Type", protocol.ContentType())
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(e.Status)
	_, _ = w.Write(body)
}
