package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// SendRequest describes one send. If Key is not empty, it is the deduplication key.
type SendRequest struct {
	Queue, Key, Payload string
	Call                string // if set, Key is instead the id of a named call, and these are the other fields of its header
	DelaySeconds        int
	WantHandle          bool
	Expect              string // if the request is invalid on purpose, the expected error kind
	history.Envelope
}

func (r SendRequest) headers() map[string]string {
	h := map[string]string{"Content-Type": "application/octet-stream"}
	if r.Call != "" {
		h["Spoolraft-Call"] = r.Call + "; id=" + r.Key
	} else if r.Key != "" {
		h["Spooler-Dedup-String"] = r.Key
	}
	if r.DelaySeconds > 0 {
		h["Spooler-Delay-Seconds"] = strconv.Itoa(r.DelaySeconds)
	}
	if r.Tenant != "" {
		h["Spooler-Tenant"] = r.Tenant
	}
	if r.Group != "" {
		h["Spooler-Group"] = r.Group
	}
	if r.Traceparent != "" {
		h["traceparent"] = r.Traceparent
	}
	if len(r.Attributes) > 0 {
		text, _ := json.Marshal(r.Attributes) // Encoding a map of strings cannot fail.
		h["Spooler-Attributes"] = string(text)
	}
	return h
}

func (r SendRequest) op(client int) *history.Op {
	return &history.Op{
		Client: client, Kind: history.Send, Queue: r.Queue, Key: r.Key, Call: r.Call != "", Payload: r.Payload,
		DelaySeconds: r.DelaySeconds, Envelope: r.Envelope, Expect: r.Expect,
	}
}

// Ticket returns a node's ticket for named calls, or "". The request is not recorded.
func (c *Client) Ticket(ctx context.Context, at Target) (ticket string) {
	c.do(ctx, at, &history.Op{}, request{method: http.MethodGet, path: "/features", outsideSpool: true}, func(a response) error {
		ticket = a.header.Get("Spoolraft-Ticket")
		return nil
	})
	return ticket
}

// Send appends a message.
func (c *Client) Send(ctx context.Context, at Target, client int, r SendRequest) *history.Op {
	o := r.op(client)
	query := url.Values{}
	if r.WantHandle {
		query.Set("handle", "true")
	}
	if r.Call != "" {
		query.Set("repeatable", "true")
	}
	req := request{
		method: http.MethodPost, path: "/queues/" + r.Queue + "/send", query: query,
		header: r.headers(), body: []byte(history.Wire(r.Payload)),
	}
	c.call(ctx, at, o, req, func(a response) (err error) {
		o.Handle = a.header.Get("Spooler-Handle")
		o.MessageID, err = required(a.header, "Spooler-Message-Id")
		return err
	})
	return o
}

// Recv leases the oldest visible message, and waits up to waitSeconds for one. If no message
// arrives, the operation succeeds with an empty MessageID.
func (c *Client) Recv(ctx context.Context, at Target, client int, queue string, waitSeconds int) *history.Op {
	o := &history.Op{Client: client, Kind: history.Recv, Queue: queue, WaitSeconds: waitSeconds}
	req := request{
		method: http.MethodPost, path: "/queues/" + queue + "/recv",
		query: url.Values{"waitSeconds": {strconv.Itoa(waitSeconds)}},
	}
	c.call(ctx, at, o, req, func(a response) (err error) {
		if o.Status == http.StatusNoContent {
			return nil
		}
		o.Payload = history.Unwire(string(a.body))
		if o.Lease, err = required(a.header, "Spooler-Lease"); err != nil {
			return err
		}
		if o.LeaseExpiresAt, err = instant(a.header, "Spooler-Lease-Expires-At"); err != nil {
			return err
		}
		if o.Retries, err = integer(a.header, "Spooler-Message-Retries"); err != nil {
			return err
		}
		o.MessageID, err = required(a.header, "Spooler-Message-Id")
		return err
	})
	return o
}

// Token holds a lease token or a handle, together with the operation that issued it. A handle identifies a
// message without leasing it.
type Token struct {
	Secret     string
	Handle     bool // whether the token is a handle instead of a lease
	IssuedBy   int64
	MessageID  string
	Queue      string
	Repeatable bool // whether settlements with this token set repeatable=true
}

// LeaseOf returns the lease from the response to a receive.
func LeaseOf(recv *history.Op) Token {
	return Token{Secret: recv.Lease, IssuedBy: recv.ID, MessageID: recv.MessageID, Queue: recv.Queue}
}

// HandleOf returns the handle from the response to a send.
func HandleOf(send *history.Op) Token {
	return Token{Secret: send.Handle, Handle: true, IssuedBy: send.ID, MessageID: send.MessageID, Queue: send.Queue}
}

func (t Token) header(h map[string]string) map[string]string {
	if t.Handle {
		h["Spooler-Handle"] = t.Secret
	} else {
		h["Spooler-Lease"] = t.Secret
	}
	return h
}

func (t Token) op(client int, kind history.Kind) *history.Op {
	o := &history.Op{
		Client: client, Kind: kind, Queue: t.Queue,
		TokenOp: t.IssuedBy, TokenMessage: t.MessageID, ByHandle: t.Handle,
	}
	if t.Repeatable {
		o.Settles = t.Secret
	}
	return o
}

// SettleRequest describes an action on the message that a token refers to.
type SettleRequest struct {
	Kind         history.Kind // Ack, Nack, Release, Fail, Discard, Renew, Inspect or Recover
	Token        Token
	DelaySeconds int    // used by Nack, Release and Recover
	Reason       string // used by Nack and Fail
	Expect       string // the error kind that the caller provokes on purpose
}

// Settle settles, renews, inspects or recovers a message, depending on r.Kind.
func (c *Client) Settle(ctx context.Context, at Target, client int, r SettleRequest) *history.Op {
	o := r.Token.op(client, r.Kind)
	o.DelaySeconds, o.Reason, o.Expect = r.DelaySeconds, r.Reason, r.Expect
	headers := map[string]string{}
	if r.DelaySeconds > 0 {
		headers["Spooler-Delay-Seconds"] = strconv.Itoa(r.DelaySeconds)
	}
	if r.Reason != "" {
		headers["Spooler-Reason"] = url.PathEscape(r.Reason)
	}
	req := request{method: http.MethodPost, path: "/" + string(r.Kind), query: r.Token.query(), header: r.Token.header(headers)}
	c.call(ctx, at, o, req, func(a response) (err error) {
		switch r.Kind {
		case history.Renew:
			o.LeaseExpiresAt, err = instant(a.header, "Spooler-Lease-Expires-At")
		case history.Inspect:
			o.Payload, o.State = history.Unwire(string(a.body)), a.header.Get("Spooler-Message-State")
			if o.Retries, err = integer(a.header, "Spooler-Message-Retries"); err != nil {
				return err
			}
			o.MessageID, err = required(a.header, "Spooler-Message-Id")
		}
		return err
	})
	return o
}

// AckAndSend acks one message and appends another. The Queue field of the returned Op names the queue of
// the new message, not that of the acked one.
func (c *Client) AckAndSend(ctx context.Context, at Target, client int, lease Token, r SendRequest) *history.Op {
	o := lease.op(client, history.AckAndSend)
	o.Queue, o.Key, o.Payload, o.DelaySeconds, o.Envelope = r.Queue, r.Key, r.Payload, r.DelaySeconds, r.Envelope
	h := lease.header(r.headers())
	h["Spooler-Queue"] = r.Queue
	req := request{method: http.MethodPost, path: "/ack-and-send", query: lease.query(), header: h, body: []byte(history.Wire(r.Payload))}
	c.call(ctx, at, o, req, func(a response) (err error) {
		if repeated := lease.Repeatable && o.Status == http.StatusOK; o.Status != http.StatusCreated && !repeated {
			return fmt.Errorf("status %d is unexpected for this request", o.Status)
		}
		o.MessageID, err = required(a.header, "Spooler-Message-Id")
		return err
	})
	return o
}
