// Package batch decodes the bodies of batch requests and encodes their responses, as JSON or in
// the binary encoding. docs/reference/http-batches.md specifies both.
//
// These invariants hold:
//
//   - Both encodings accept the same options, within the same bounds.
//   - A body that cannot be split into items fails as a whole. An invalid item carries its own
//     error and does not affect the others.
//   - Decoding allocates in proportion to the body, whatever counts and lengths the body claims.
//   - Decoded items may share the body's memory.
//
// Errors are sentences for the client, as in package input.
package batch

import (
	"encoding/json"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// MaxItems is the maximum number of items in a batch.
const MaxItems = fsm.MaxReceiveCount

// The media types of the encodings.
const (
	JSONType   = "application/json"
	BinaryType = "application/vnd.spoolraft.batch"
)

// Encoding is one of the two encodings of a batch.
type Encoding interface {
	MediaType() string
	DecodeSends(body string) ([]Send, error)
	DecodeAckAndSends(body string) ([]Send, error)
	DecodeSettlements(body string) ([]Settlement, error)
	EncodeResults(results []Result) []byte
	// EncodeDeliveries encodes the response to a batch receive. An encoding whose output can be much larger
	// than the messages first calls reserve to ask for that memory. If reserve returns false, EncodeDeliveries
	// returns nil.
	EncodeDeliveries(deliveries []Delivery, reserve func(bytes int) bool) Pieces
}

// Send is one item of a send-batch or an ack-and-send-batch. If Err is set, only GroupKey has a meaning.
type Send struct {
	input.Send
	// GroupKey is the item's [fsm.GroupKey]. An invalid item has it too, because the group's later items must then be
	// rejected to keep the group in order.
	GroupKey string
	Err      error

	Provenance string // from an export, and not yet validated
	Lease      string // that an ack-and-send ends
}

// Settlement is one item of a settle-batch request: an operation on a lease, such as an ack, a nack or a
// renewal. If Err is set, the other fields have no meaning.
type Settlement struct {
	Op           fsm.Op
	Postpones    bool // whether an OpRelease is a postponement
	Lease        string
	DelaySeconds uint32
	LeaseSeconds uint32 // 0 for the queue's lease timeout
	Reason       string
	Payload      string // a result or a progress report
	HasPayload   bool
	HasDelay     bool
	hasReason    bool
	Err          error
}

// Result is the response to one item.
type Result struct {
	Status           int
	ID               fsm.MessageID // the id of the message that a send stored
	Handle           string
	ResultToken      string
	HasCopies        bool
	Copies           int      // how many queues a publish has reached
	LeaseExpiresAtMs int64    // the new expiry time of a renewed lease
	Failure          *Failure // nil if the item succeeded
}

// Failure explains why an item failed, with the fields of an error response.
type Failure struct {
	Kind              string
	Message           string
	Details           any
	RetryAfterSeconds int64
}

// Delivery is a received message with its lease token, in the form that the client gets.
type Delivery struct {
	*fsm.Delivery
	Lease string
}

// Pieces is the body of a response, which can refer to payloads instead of copying them.
type Pieces []string

// These are the names by which errors refer to an item's fields, in either encoding.
const (
	itemAttributes   = "field attributes of the item"
	itemGroup        = "field group of the item"
	itemTenant       = "field tenant of the item"
	itemDelay        = "field delaySeconds of the item"
	itemDeliverAt    = "field deliverAt of the item"
	itemPriority     = "field priority of the item"
	itemDedupString  = "field dedupString of the item"
	itemLeaseSeconds = "field leaseSeconds of the item"
)

var (
	errItemCount = input.Errorf("The batch must have 1 to %d items", MaxItems)
	errTwoKeys   = input.Errorf("The item has both dedupString and dedupHash, but only one is allowed")
)

// settleOps lists the operations on a lease that an item of a settle-batch request can perform. An
// operation's index is its code in the binary encoding.
var settleOps = [...]struct {
	name string
	op   fsm.Op
}{
	1:            {"ack", fsm.OpAck},
	2:            {"nack", fsm.OpNack},
	3:            {"release", fsm.OpRelease},
	4:            {"fail", fsm.OpFail},
	5:            {"discard", fsm.OpDiscard},
	6:            {"renew", fsm.OpRenew},
	codePostpone: {"postpone", fsm.OpRelease},
	8:            {"progress", fsm.OpReport},
}

const codePostpone = 7

// setOp sets the operation that has a code.
func (item *Settlement) setOp(code int) {
	item.Op = settleOps[code].op
	item.Postpones = code == codePostpone
}

// check rejects options that the item's operation does not accept.
func (item *Settlement) check() error {
	switch op := item.Op; {
	case op == 0:
		return input.Errorf("The field op of the item must be ack, nack, release, postpone, fail, discard, renew or progress")
	case item.HasDelay && op != fsm.OpRelease && op != fsm.OpNack:
		return input.Errorf("The field delaySeconds of the item requires the operation release, postpone or nack")
	case item.hasReason && op != fsm.OpNack && op != fsm.OpFail && !item.Postpones:
		return input.Errorf("The field reason of the item requires the operation nack, postpone or fail")
	case item.LeaseSeconds > 0 && op != fsm.OpRenew:
		return input.Errorf("The field leaseSeconds of the item requires the operation renew")
	case item.HasPayload && op != fsm.OpAck && op != fsm.OpReport:
		return input.Errorf("The payload of the item requires the operation ack or progress")
	case !item.HasPayload && op == fsm.OpReport:
		return input.Errorf("The operation progress requires one of the fields payload and payloadBase64")
	}
	return nil
}

// detailsJSON returns the failure's details as JSON, or nil if it has none.
func (f *Failure) detailsJSON() []byte {
	if f.Details == nil {
		return nil
	}
	b, err := json.Marshal(f.Details)
	if err != nil {
		panic(err) // Details are maps of strings and numbers.
	}
	return b
}
