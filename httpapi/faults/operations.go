package faults

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

// operation is an API operation that a fault rule can name.
type operation struct {
	name   string
	method string
	path   string // a segment of the form :x matches any value
	read   bool   // whether the operation changes nothing
	queue  bool   // whether the operation names a queue, in the path or in a header
	topic  bool   // whether the operation names a topic, in the path or in a header
}

// stores reports whether the operation stores messages.
func (o *operation) stores() bool {
	switch o.name {
	case "send", "send_and_wait", "send_batch", "ack_and_send", "ack_and_send_batch", "publish", "publish_batch", "deliver":
		return true
	}
	return false
}

// inSpool reports whether the operation names a spool.
func (o *operation) inSpool() bool { return strings.Contains(o.path, "/:spool") }

// Each of these names stands for a set of operations, so that one rule can test all of a worker's
// receives or settlements.
const (
	setReceives    = "receives"
	setSettlements = "settlements"
)

// set returns the set that the operation belongs to, or "" for none.
func (o *operation) set() string {
	switch o.name {
	case "receive", "receive_batch":
		return setReceives
	case "ack", "ack_with_result", "nack", "release", "postpone", "fail", "discard", "ack_and_send", "ack_and_send_batch", "settle_batch":
		return setSettlements
	}
	return ""
}

// keyed reports whether the operation takes a deduplication key in its headers.
func (o *operation) keyed() bool {
	return o.name == "send" || o.name == "send_and_wait" || o.name == "publish" || o.name == "ack_and_send"
}

func (o *operation) sendsBatch() bool {
	return o.name == "send_batch" || o.name == "publish_batch" || o.name == "ack_and_send_batch"
}

// acksAndSends reports whether the operation with this name is an ack-and-send, whose target is in a header.
func acksAndSends(name string) bool { return strings.HasPrefix(name, "ack_and_send") }

// forOneMessage returns the operation that stores one message as o does, or "" if o stores none in a spool.
func (o *operation) forOneMessage() string {
	if o.keyed() || o.sendsBatch() {
		return strings.TrimSuffix(strings.TrimSuffix(o.name, "_batch"), "_and_wait")
	}
	return ""
}

// operations lists all operations under /v1.
var operations = func() (all []operation) {
	for _, r := range httpapi.Routes() {
		inHeader := acksAndSends(r.Name)
		all = append(all, operation{
			name: r.Name, method: r.Method, path: r.Path,
			read:  r.Method == http.MethodGet || r.Name == "inspect" || r.Name == "preview" || r.Name == "wait",
			queue: inHeader || strings.Contains(r.Path, "/:queue"),
			topic: inHeader || strings.Contains(r.Path, "/:topic"),
		})
	}
	return all
}()

// One of these headers names the target of an ack-and-send.
const (
	headerQueue = "Spooler-Queue"
	headerTopic = "Spooler-Topic"
)

// operationNamed returns the operation with this name. If the name stands for a set of operations, it
// returns the first operation of that set.
func operationNamed(name string) *operation {
	for i := range operations {
		if name != "" && (operations[i].name == name || operations[i].set() == name) {
			return &operations[i]
		}
	}
	return nil
}

// Operations returns the names of the operations and of their sets, which a rule can select.
func Operations() []string {
	names := make([]string, len(operations))
	for i, op := range operations {
		names[i] = op.name
	}
	return append(names, setReceives, setSettlements)
}

// target describes a request for the rules to match. It is zero if the API has no such
// operation.
type target struct {
	operation operation
	spool     string
	queue     string
	topic     string
	key       string // the deduplication key, if there is one
	attempts  []attempt
	messages  []attempt // one for each distinct key among the messages to store

	idempotencyKey string // the header Idempotency-Key, which also covers the items of a batch
	call           string // the header Spoolraft-Call

	contentType []string  // of a native request
	body        []byte    // of a native request
	sqs         *sqs.Call // nil for a native request
}

// sends decodes the messages of a native batch.
func (t target) sends() ([]batch.Send, error) {
	encoding := batch.ForContentType(t.contentType)
	if acksAndSends(t.operation.name) {
		return encoding.DecodeAckAndSends(string(t.body))
	}
	return encoding.DecodeSends(string(t.body))
}

func targetOf(r *http.Request) target {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	segments := strings.Split(r.URL.EscapedPath(), "/")
	for _, op := range operations {
		if op.method != method {
			continue
		}
		names, ok := matchPath(op.path, segments)
		if !ok {
			continue
		}
		// Concatenating the two headers gives the key, because a valid request has at most one of them.
		t := target{operation: op, key: r.Header.Get("Spooler-Dedup-String") + r.Header.Get("Spooler-Dedup-Hash")}
		t.idempotencyKey = r.Header.Get("Idempotency-Key")
		t.call = r.Header.Get("Spoolraft-Call")
		if op.keyed() {
			t.key = cmp.Or(t.key, t.idempotencyKey)
		}
		t.spool, t.queue, t.topic = names[":spool"], names[":queue"], names[":topic"]
		if acksAndSends(op.name) {
			t.queue, t.topic = r.Header.Get(headerQueue), r.Header.Get(headerTopic)
		}
		return t
	}
	return target{}
}

// attempt is one message to store, one receive, or one operation on a lease. A client may send it as a single request or as part
// of a batch. Fault rules match attempts so that they apply to both forms.
type attempt struct {
	operation string // the name that the operation has when it is not part of a batch
	key       string // identifies the message, the lease or the receive; the same in every retry; may be empty
}

// itemOperations maps each operation of a settle-batch to the name of the equivalent single request.
var itemOperations = map[fsm.Op]string{
	fsm.OpAck: "ack", fsm.OpNack: "nack", fsm.OpRelease: "release", fsm.OpFail: "fail", fsm.OpDiscard: "discard", fsm.OpRenew: "renew",
	fsm.OpReport: "progress",
}

func (a attempt) isSettlement() bool { return (&operation{name: a.operation}).set() == setSettlements }

// attemptsOf returns the receives and lease operations (such as acks) that a native request contains. It ignores a
// malformed body, which the API reports to the client.
func (t target) attemptsOf(r *http.Request) (attempts []attempt) {
	switch op := &t.operation; {
	case op.set() == setReceives:
		return append(t.settlements(), attempt{"receive", r.URL.Query().Get("receiveKey")})
	case op.name == "settle_batch":
		return t.settlements()
	case op.name == "ack_and_send_batch":
		items, _ := t.sends()
		for _, item := range items {
			attempts = append(attempts, attempt{"ack_and_send", item.Lease})
		}
	case op.name == "ack_with_result":
		return []attempt{{"ack", r.Header.Get("Spooler-Lease")}}
	case op.set() == setSettlements:
		return []attempt{{op.name, r.Header.Get("Spooler-Lease")}}
	}
	return attempts
}

// settlements returns the operations on leases in the body of a request.
func (t target) settlements() (attempts []attempt) {
	items, _ := batch.ForContentType(t.contentType).DecodeSettlements(string(t.body))
	for _, item := range items {
		attempts = append(attempts, attempt{itemOperations[item.Op], item.Lease})
	}
	return attempts
}

// matchPath matches the segments of a request's path against a pattern. It returns the decoded values
// of the pattern's parameters, keyed by names such as ":queue".
func matchPath(path string, segments []string) (names map[string]string, ok bool) {
	want := strings.Split(path, "/")
	if len(want) != len(segments) {
		return nil, false
	}
	names = make(map[string]string)
	for i, segment := range segments {
		text, err := url.PathUnescape(segment)
		switch {
		case err != nil:
			return nil, false
		case strings.HasPrefix(want[i], ":"):
			names[want[i]] = text
		case text != want[i]:
			return nil, false
		}
	}
	return names, true
}
