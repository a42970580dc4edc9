package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// KeyedRecvRequest is a receive that is safe to repeat, because a repeat with the same Key returns the
// same leases.
type KeyedRecvRequest struct {
	Queue, Key   string
	Max          int // the batch size; 0 selects recv instead of recv-batch
	PerGroup     int // applies only to recv-batch
	LeaseSeconds int
	WaitSeconds  int
	Expect       string
}

// KeyedRecv sends a receive with a receive key. It records one operation for the whole response, however
// many messages the response contains.
func (c *Client) KeyedRecv(ctx context.Context, at Target, client int, r KeyedRecvRequest) *history.Op {
	o := &history.Op{
		Client: client, Kind: history.KeyedRecv, Queue: r.Queue, Key: r.Key,
		PerGroup: 1, LeaseSeconds: r.LeaseSeconds, WaitSeconds: r.WaitSeconds, Expect: r.Expect,
	}
	req, read := request{method: http.MethodPost, path: "/queues/" + r.Queue + "/recv", query: url.Values{
		"receiveKey": {r.Key}, "leaseSeconds": {strconv.Itoa(r.LeaseSeconds)}, "waitSeconds": {strconv.Itoa(r.WaitSeconds)},
	}}, deliveryInHeaders
	if r.Max > 0 {
		o.PerGroup, read = r.PerGroup, deliveriesInBody
		req.path += "-batch"
		req.query.Set("max", strconv.Itoa(r.Max))
		req.query.Set("perGroup", strconv.Itoa(r.PerGroup))
	}
	c.call(ctx, at, o, req, func(a response) (err error) {
		if o.Status != http.StatusNoContent {
			o.Deliveries, err = read(a)
		}
		return err
	})
	return o
}

func deliveriesInBody(a response) ([]history.Delivery, error) {
	var body struct{ Items []history.Delivery }
	if err := json.Unmarshal(a.body, &body); err != nil {
		return nil, err
	}
	return body.Items, nil
}

func deliveryInHeaders(a response) ([]history.Delivery, error) {
	h, d := a.header, history.Delivery{Payload: string(a.body)}
	d.Group, d.Traceparent = h.Get("Spooler-Group"), h.Get("traceparent")
	d.Tenant = h.Get("Spooler-Tenant")
	var errs [8]error
	d.ID, errs[0] = required(h, "Spooler-Message-Id")
	d.Lease, errs[1] = required(h, "Spooler-Lease")
	d.LeaseExpiresAt, errs[2] = instant(h, "Spooler-Lease-Expires-At")
	d.CreatedAt, errs[3] = instant(h, "Spooler-Message-Created-At")
	d.Retries, errs[4] = integer(h, "Spooler-Message-Retries")
	d.Reason, errs[5] = url.PathUnescape(h.Get("Spooler-Reason"))
	errs[6] = object(h, "Spooler-Attributes", &d.Attributes)
	errs[7] = object(h, "Spooler-Moved-From", &d.MovedFrom)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	return []history.Delivery{d}, nil
}

// object decodes a JSON header, if it is present.
func object(h http.Header, name string, into any) error {
	if s := h.Get(name); s != "" {
		return json.Unmarshal([]byte(s), into)
	}
	return nil
}

// RepeatableLease returns the lease of the message d, which the receive recv returned. That receive
// carried a key that made it safe to retry. An ack or any other request that ends this lease is also safe
// to retry, because the server reports the original result for a repeat.
func RepeatableLease(recv *history.Op, d history.Delivery) Token {
	return Token{Secret: d.Lease, IssuedBy: recv.ID, MessageID: d.ID, Queue: recv.Queue, Repeatable: true}
}

// query returns the query parameters for a request that uses the token, such as an ack or a nack.
func (t Token) query() url.Values {
	if t.Repeatable {
		return url.Values{"repeatable": {"true"}}
	}
	return nil
}
