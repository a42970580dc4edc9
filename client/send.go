package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	headerID        = "Spooler-Message-Id"
	headerState     = "Spooler-Message-State"
	headerRetries   = "Spooler-Message-Retries"
	headerLease     = "Spooler-Lease"
	headerCreated   = "Spooler-Message-Created-At"
	headerVisible   = "Spooler-Message-Visible-At"
	headerEnds      = "Spooler-Message-Expires-At"
	headerExpires   = "Spooler-Lease-Expires-At"
	headerRemaining = "Spooler-Lease-Remaining-Ms"
	headerHandle    = "Spooler-Handle"
	headerQueue     = "Spooler-Queue"
	headerDelay     = "Spooler-Delay-Seconds"
	headerDedupKey  = "Spooler-Dedup-String"
	headerDedupHash = "Spooler-Dedup-Hash"
	headerTrace     = "Traceparent"
	headerOwnTrace  = "Message-Traceparent" // Unlike headerTrace, an instrumented transport leaves it alone.

	headerAttributes = "Spooler-Attributes"
	headerOmitted    = "Spooler-Attributes-Omitted"
	headerGroup      = "Spooler-Group"
	headerReason     = "Spooler-Reason"
	headerMovedFrom  = "Spooler-Moved-From"
	headerBackoff    = "Spooler-Retry-Backoff"
	headerTenant     = "Spooler-Tenant"
	headerDeliverAt  = "Spooler-Deliver-At"
	headerPriority   = "Spooler-Priority"
	headerTopic      = "Spooler-Topic"
	headerPublishID  = "Spooler-Publish-Id"
	headerCopies     = "Spooler-Copies"
	headerWarning    = "Spooler-Warning"

	headerResultToken = "Spoolraft-Result-Token"
	headerMaxResult   = "Spoolraft-Max-Result-Bytes"

	headerStableID     = "Spooler-Stable-Id"
	headerFirstID      = "Spooler-First-Id"
	headerFirstCreated = "Spooler-First-Created-At"

	typePayload = "application/octet-stream"

	maxSharedMessage = 64 << 10 // the size of the largest message that shares a request

	maxKeyText = 256 // the longest deduplication key that the API accepts as text

	endOf9999Ms = 253_402_300_799_999
)

// Message is a message to send or publish.
type Message struct {
	Payload []byte

	// Key is the deduplication key: within its deduplication window, a queue stores only one
	// message per key. It may be any text without control characters. Derive it from the message's
	// identity, or generate it before the first attempt and save it with the work. The client's own
	// retries need no key. A key also protects against a program that repeats the call.
	Key string
	// KeyHash is an alternative to Key: the first 16 bytes of the key's SHA-256, in hex.
	KeyHash string

	// Traceparent is the sender's trace context in the W3C format, as OpenTelemetry propagators write it.
	// Receivers get it with the message. If it is empty and an instrumented Transport sets the traceparent
	// header, the message gets that header's value. The server ignores a malformed value, as the W3C standard
	// requires.
	Traceparent string

	Delay  time.Duration // how long the message stays invisible, rounded up to whole seconds
	Handle bool          // whether to request a handle, which is a token for inspecting or cancelling the message

	// RefuseLosses makes a batch fail with [WouldLose] if its messages have groups and can reach a queue that coalesces.
	RefuseLosses bool

	// Attributes are up to 32 named strings that are delivered with the payload. They count toward the
	// payload's size limit. [Client.AckAndSend] accepts at most 32 KiB of attributes, measured as JSON.
	Attributes map[string]string
	// Group names the ordered group that the message belongs to. The messages of a group are delivered one at
	// a time, in the order in which they were stored. The name has 1 to 128 printable ASCII characters and no
	// spaces.
	Group string
	// Tenant names the customer or class of work that the message belongs to. Tenants share
	// the consumers of a queue fairly. The name has the syntax of a Group. A message's Group belongs
	// to its tenant, so two tenants can use the same name.
	Tenant string

	// DeliverAt, if not zero, hides the message until that time, which may be ten years ahead. It is rounded up to
	// a millisecond. A message cannot have both a DeliverAt and a Delay.
	DeliverAt time.Time

	// Priority is from 0 to 9. Of a tenant's waiting messages, the one with the highest priority is delivered
	// first. In a group, only the first message's priority counts.
	Priority int

	// Provenance is the opaque field of that name from "spoolraft export". It gives the copy of a message the topic,
	// the SNS notification and the SQS fields of its original. It needs the admin scope, and works
	// only in sends and publishes without an ack.
	Provenance []byte `json:",omitempty"`
}

// deliverAtMs returns DeliverAt as a Unix time. It rounds up, so that no message is delivered early.
func (m *Message) deliverAtMs() int64 {
	return max(m.DeliverAt.Add(time.Millisecond-1).UnixMilli(), 0)
}

// hasOptions reports whether the message needs a batch of the type batchSendOptions.
func (m *Message) hasOptions() bool { return !m.DeliverAt.IsZero() || m.Priority != 0 }

// dedupForms returns the deduplication key and its hash as the API takes them. A key that the API does not
// accept as text becomes the equivalent hash. HTTP strips the surrounding spaces from the header of a single
// send, so a batch must strip them too in order to use the same key.
func (m *Message) dedupForms() (key, hash string, hasKey bool) {
	key = strings.Trim(m.Key, " ")
	isText := utf8.ValidString(key) && !strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r == 0x7f })
	fitsHeader := len(key) <= maxKeyText && len(key) == utf8.RuneCountInString(key)
	if fitsHeader || !isText || m.KeyHash != "" { // The server rejects the last two.
		return key, m.KeyHash, m.Key != ""
	}
	sum := sha256.Sum256([]byte(key))
	return "", hex.EncodeToString(sum[:16]), false
}

func (m *Message) setDedup(h http.Header) {
	key, hash, hasKey := m.dedupForms()
	if hasKey {
		h.Set(headerDedupKey, key)
	}
	if hash != "" {
		h.Set(headerDedupHash, hash)
	}
}

func (m *Message) effect() effect {
	if m.Key != "" || m.KeyHash != "" {
		return once
	}
	return everyTime
}

// isDuplicate reports whether the status of a success means that the message's key was known. A message without a key
// can only have been stored by its own call.
func (m *Message) isDuplicate(status int) bool { return status == http.StatusOK && m.effect() == once }

// Sent is the result of a successful send or publish.
type Sent struct {
	ID        string // the message id, or the publish id
	Duplicate bool   // whether an earlier request or attempt already stored a message with this key
	Handle    string // a token that identifies the message without leasing it; set if requested, unless the key was a duplicate
	Attempts  int

	// Copies is the number of queues that a publish reached, which may be 0. It is nil if the message was stored earlier.
	Copies *int

	// ResultToken lets any API key with the scope send wait for this message, without a line in the audit log. It comes only
	// from a queue that keeps results. [Sent.Ref] uses it.
	ResultToken string `json:",omitempty"`
}

// Send stores a message once. It retries until the outcome is known or [Config.RetryFor] has passed. If a proxy
// blocks GET /v1/features, only a message with a key is retried after an unknown outcome.
//
// Concurrent sends to a queue share requests. Each keeps its own result, and a lone send waits for nobody.
func (c *Client) Send(ctx context.Context, queue string, m Message) (Sent, error) {
	return c.wrapSend(ctx, operationSend, queue, m, func(ctx context.Context, m Message) (Sent, error) {
		return c.send(ctx, c.queuePath(queue)+"/send", m)
	})
}

// fitsSharedRequest reports whether a message is small, and means the same in a batch.
func (m *Message) fitsSharedRequest() bool {
	isPlain := !m.Handle && len(m.Provenance) == 0 && m.size() <= maxSharedMessage
	isValid := m.hasValidHash() && checkAttributes(m.Attributes) == nil
	return isPlain && isValid && !m.isSampled() && m.fitsHeaders()
}

// isSampled reports whether the nodes add spans to the message's trace, which needs a request of its own.
func (m *Message) isSampled() bool {
	flags, _ := strconv.ParseUint(m.Traceparent[strings.LastIndex(m.Traceparent, "-")+1:], 16, 8) // It is 0 without a trace.
	return flags&1 != 0
}

func (m *Message) fitsHeaders() bool {
	return len(m.Attributes) == 0 || len(encodeAttributes(m.Attributes)) <= maxAttributesHeader
}

// clone returns a copy that stays unchanged while a shared request carries it.
func (m Message) clone() Message {
	m.Payload = bytes.Clone(m.Payload)
	m.Attributes = maps.Clone(m.Attributes)
	return m
}

func (c *Client) sendShared(ctx context.Context, path string, m Message) (Sent, error) {
	p := c.newAttemptSchedule()
	lane := path
	if m.effect() == once {
		lane += " with keys" // Only such a request may leave a silent node early.
	}
	shared := c.shared.sends.share(ctx, c, operation[Message]{
		lane: lane, item: m.clone(), size: m.size(),
		batch: func(messages []Message) batch { return messageBatch(path+"-batch", messages) },
	})
	if shared.succeeded() {
		return m.sentIn(shared.outcome), nil
	}
	k := m.call(path)
	k.send = c.beginSend(k.effect == once)
	defer k.send.end()
	return m.sent(c.complete(ctx, p, k, shared))
}

// send posts a message to the send path of a queue or the publish path of a topic.
func (c *Client) send(ctx context.Context, path string, m Message) (Sent, error) {
	if c.mayShare(ctx) && m.fitsSharedRequest() {
		return c.sendShared(ctx, path, m)
	}
	if m.fitsHeaders() && len(m.Provenance) == 0 {
		k := m.call(path)
		k.send = c.beginSend(k.effect == once)
		defer k.send.end()
		return c.post(ctx, k, m)
	}
	results, err := c.sendBatch(ctx, path+"-batch", []Message{m})
	if len(results) == 0 {
		return Sent{}, err
	}
	return results[0].Sent, results[0].Err
}

func (m *Message) call(path string) call {
	h := http.Header{"Content-Type": {typePayload}}
	if len(m.Attributes) > 0 {
		h.Set(headerAttributes, encodeAttributes(m.Attributes))
	}
	if m.Group != "" {
		h.Set(headerGroup, m.Group)
	}
	if m.Tenant != "" {
		h.Set(headerTenant, m.Tenant)
	}
	setDelay(h, m.Delay)
	if !m.DeliverAt.IsZero() {
		// RFC 3339 ends with the year 9999. The server explains that such a time is too far ahead.
		h.Set(headerDeliverAt, time.UnixMilli(min(m.deliverAtMs(), endOf9999Ms)).UTC().Format(time.RFC3339Nano))
	}
	if m.Priority != 0 {
		h.Set(headerPriority, strconv.Itoa(m.Priority))
	}
	m.setDedup(h)
	if m.Traceparent != "" {
		h.Set(headerTrace, m.Traceparent)
		h.Set(headerOwnTrace, m.Traceparent)
	}
	q := url.Values{}
	if m.Handle {
		q.Set("handle", "true")
	}
	payload := m.Payload
	if payload == nil {
		payload = []byte{}
	}
	return call{
		effect: m.effect(), method: http.MethodPost, path: path, query: q, header: h, body: payload,
		read: func(a *response) bool { return a.header.Get(headerID) != "" },
	}
}

func (c *Client) post(ctx context.Context, k call, m Message) (Sent, error) {
	if err := checkAttributes(m.Attributes); err != nil {
		return Sent{}, invalid(err)
	}
	return m.sent(c.do(ctx, k))
}

// sent returns the result of a request that has carried only this message.
func (m *Message) sent(a *response, err error) (Sent, error) {
	if err != nil {
		return Sent{}, err
	}
	sent := Sent{ID: a.header.Get(headerID), Duplicate: m.isDuplicate(a.status), Handle: a.header.Get(headerHandle), Attempts: a.attempts}
	sent.ResultToken = a.header.Get(headerResultToken)
	if copies, err := strconv.Atoi(a.header.Get(headerCopies)); err == nil {
		sent.Copies = &copies
	}
	return sent, nil
}

// sentIn returns the result of a message that a batch has stored.
func (m *Message) sentIn(o itemOutcome) Sent {
	return Sent{ID: o.id, Duplicate: m.isDuplicate(o.status), Handle: o.handle, Copies: o.copies, Attempts: o.attempts, ResultToken: o.resultToken}
}

func setDelay(h http.Header, delay time.Duration) {
	if delay > 0 {
		h.Set(headerDelay, strconv.FormatInt(wholeSeconds(delay), 10))
	}
}

// wholeSeconds converts d to seconds. It rounds up, so that a delay is never shorter than requested.
func wholeSeconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }
