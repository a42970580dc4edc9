package history

import (
	"maps"
	"time"
)

// Envelope is what a message carries besides its payload.
type Envelope struct {
	Tenant      string            `json:"tenant,omitempty"`
	Group       string            `json:"group,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty"`
	Traceparent string            `json:"traceparent,omitempty"`
}

// GroupID identifies the message's group, which belongs to its tenant. It is "" if there is no group. The
// workloads' names have no slash.
func (e Envelope) GroupID() string {
	if e.Group == "" || e.Tenant == "" {
		return e.Group
	}
	return e.Tenant + "/" + e.Group
}

// Equal reports whether two envelopes have the same content.
func (e Envelope) Equal(other Envelope) bool {
	return e.Tenant == other.Tenant && e.Group == other.Group && e.Traceparent == other.Traceparent && maps.Equal(e.Attributes, other.Attributes)
}

// Delivery is one message in the response to a receive that has an idempotency key. Its JSON names are
// those of the API.
type Delivery struct {
	Envelope
	ID             string    `json:"id"`
	Payload        string    `json:"payload"`
	Lease          string    `json:"lease"`
	LeaseExpiresAt time.Time `json:"leaseExpiresAt"`
	CreatedAt      time.Time `json:"createdAt"`
	Retries        int       `json:"retries,omitempty"`
	Reason         string    `json:"reason,omitempty"`
	MovedFrom      *Origin   `json:"movedFrom,omitempty"`
}

// Origin identifies the queue in which a moved message failed, and its id there.
type Origin struct {
	Queue  string `json:"queue"`
	ID     string `json:"id"`
	Reason string `json:"reason,omitempty"`
}

// Backoff is a queue's retry backoff.
type Backoff struct {
	InitialSeconds int `json:"initialSeconds"`
	MaxSeconds     int `json:"maxSeconds"`
}

// ExpectDelivery is a value of [Op.Expect]. It marks a long poll that must return a message, because a
// message becomes deliverable during the poll, no fault is active, and no other client is receiving.
const ExpectDelivery = "delivery"

// Forwarded is the suffix that a client appends to a payload when it forwards the message with
// ack-and-send.
const Forwarded = "+"
