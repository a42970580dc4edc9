package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// outcome is the result of one item in a batch response.
type outcome struct {
	Status         int            `json:"status"`
	ID             string         `json:"id"`
	Kind           string         `json:"kind"`
	Message        string         `json:"message"`
	Details        map[string]any `json:"details"`
	LeaseExpiresAt time.Time      `json:"leaseExpiresAt"`
}

// batch sends one request for the operations in list, and records each operation separately in the
// history. The i-th operation gets the outcome of the i-th item in the response. If the whole request
// failed, every operation gets the request's outcome instead. After a successful receive, only the
// operations that got a message are recorded. If none got a message, the first operation is recorded to
// represent the empty receive.
func (c *Client) batch(ctx context.Context, at Target, list []*history.Op, r request, item func(i int, raw json.RawMessage) error) {
	for _, o := range list {
		o.Node = at.Node
		c.Rec.Begin(o)
		o.Batch = list[0].ID
	}
	whole := &history.Op{WaitSeconds: list[0].WaitSeconds}
	var items []json.RawMessage
	c.do(ctx, at, whole, r, func(a response) error {
		var body struct {
			Items []json.RawMessage `json:"items"`
		}
		if whole.Status == http.StatusNoContent {
			return nil
		}
		err := json.Unmarshal(a.body, &body)
		items = body.Items
		return err
	})
	for i, o := range list {
		o.Status, o.Outcome, o.ErrorKind, o.Error = whole.Status, whole.Outcome, whole.ErrorKind, whole.Error
		switch {
		case i < len(items):
			if err := item(i, items[i]); err != nil {
				o.Outcome, o.Error = history.Unknown, "the item could not be read: "+err.Error()
			}
		case o.Outcome != history.OK:
		case o.Kind != history.Recv:
			o.Outcome, o.Error = history.Unknown, "the response omits the item"
		case i > 0:
			continue
		}
		c.Rec.End(o)
	}
}

// settled copies the result of a batch item into its send or settlement operation.
func settled(o *history.Op, raw json.RawMessage) error {
	var a outcome
	if err := json.Unmarshal(raw, &a); err != nil {
		return err
	}
	o.Status, o.Outcome, o.ErrorKind, o.Error = a.Status, Classify(a.Status), a.Kind, a.Message
	o.MessageID, o.LeaseExpiresAt = a.ID, a.LeaseExpiresAt
	if id, ok := a.Details["id"].(string); ok {
		o.MessageID = id
	}
	return nil
}

// SendBatch appends several messages to one queue in one request.
func (c *Client) SendBatch(ctx context.Context, at Target, client int, list []SendRequest) (ops []*history.Op) {
	type item struct {
		history.Envelope
		Payload      []byte  `json:"payloadBase64"`
		Key          *string `json:"dedupString,omitempty"`
		DelaySeconds int     `json:"delaySeconds,omitempty"`
	}
	var body struct {
		Items []item `json:"items"`
	}
	for _, r := range list {
		it := item{Envelope: r.Envelope, Payload: []byte(history.Wire(r.Payload)), DelaySeconds: r.DelaySeconds}
		if r.Key != "" {
			it.Key = &r.Key
		}
		body.Items = append(body.Items, it)
		ops = append(ops, r.op(client))
	}
	c.batch(ctx, at, ops, batchRequest("/queues/"+list[0].Queue+"/send-batch", nil, body), func(i int, raw json.RawMessage) error {
		return settled(ops[i], raw)
	})
	return ops
}

// RecvBatch leases up to limit messages. It returns one operation for each message received, and also an
// operation that holds the outcome of the whole request. If the response is lost, RecvBatch records limit
// operations in the history, because up to that many messages may have been leased.
func (c *Client) RecvBatch(ctx context.Context, at Target, client int, queue string, limit, waitSeconds int) (got []*history.Op, last *history.Op) {
	all := make([]*history.Op, limit)
	for i := range all {
		all[i] = &history.Op{Client: client, Kind: history.Recv, Queue: queue, WaitSeconds: waitSeconds}
	}
	query := url.Values{"max": {strconv.Itoa(limit)}, "waitSeconds": {strconv.Itoa(waitSeconds)}}
	c.batch(ctx, at, all, batchRequest("/queues/"+queue+"/recv-batch", query, nil), func(i int, raw json.RawMessage) error {
		var d struct {
			outcome
			Lease   string `json:"lease"`
			Retries int    `json:"retries"`
			Text    string `json:"payload"`
			Bytes   string `json:"payloadBase64"`
		}
		if err := json.Unmarshal(raw, &d); err != nil {
			return err
		}
		b, err := base64.StdEncoding.DecodeString(d.Bytes)
		o := all[i]
		o.MessageID, o.Lease, o.LeaseExpiresAt, o.Retries, o.Payload = d.ID, d.Lease, d.LeaseExpiresAt, d.Retries, history.Unwire(d.Text+string(b))
		if d.ID == "" || d.Lease == "" {
			return fmt.Errorf("a delivery without an id or a lease: %.100s", raw)
		}
		got = append(got, o)
		return err
	})
	return got, all[0]
}

// SettleBatch settles several leases in one request.
func (c *Client) SettleBatch(ctx context.Context, at Target, client int, list []SettleRequest) (ops []*history.Op) {
	type item struct {
		Lease        string       `json:"lease"`
		Op           history.Kind `json:"op"`
		DelaySeconds int          `json:"delaySeconds,omitempty"`
	}
	var body struct {
		Items []item `json:"items"`
	}
	for _, r := range list {
		body.Items = append(body.Items, item{r.Token.Secret, r.Kind, r.DelaySeconds})
		o := r.Token.op(client, r.Kind)
		o.DelaySeconds = r.DelaySeconds
		ops = append(ops, o)
	}
	c.batch(ctx, at, ops, batchRequest("/settle-batch", list[0].Token.query(), body), func(i int, raw json.RawMessage) error { return settled(ops[i], raw) })
	return ops
}

func batchRequest(path string, query url.Values, body any) request {
	r := request{method: http.MethodPost, path: path, query: query}
	if body != nil {
		r.body, _ = json.Marshal(body) // Encoding strings and numbers cannot fail.
	}
	return r
}
