package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"
)

const (
	// maxBatchItems is the server's limit on the items in one request.
	maxBatchItems = 1000
	// maxBatchBytes keeps a request well below the server's size limit. A message that is larger than
	// maxBatchBytes is sent in a request of its own.
	maxBatchBytes = 8 << 20
	// A client's first request has up to firstBatchBytes. Later ones have what the link carries in uploadTarget.
	firstBatchBytes = 256 << 10
	uploadTarget    = 5 * time.Second
)

// Result is the outcome of one message of a batch.
type Result struct {
	Sent
	Err error // nil if the message is stored
}

// SendBatch stores any number of messages, in requests of up to 1,000. A batch is not a transaction: each
// message has its own result, at the same index. Only messages that failed temporarily are retried, by the
// rules of [Client.Send]. The error is nil if all messages are stored. Otherwise it wraps the first error
// among the results.
//
// Once a message of a group has failed, the later messages of that group fail with [PredecessorFailed]. A
// group's stored messages therefore never have a gap.
func (c *Client) SendBatch(ctx context.Context, queue string, messages []Message) ([]Result, error) {
	return c.wrapBatch(ctx, Sending{operationSend, queue, messages}, func(ctx context.Context, messages []Message) ([]Result, error) {
		return c.sendBatch(ctx, c.queuePath(queue)+"/send-batch", messages)
	})
}

func (c *Client) sendBatch(ctx context.Context, path string, messages []Message) ([]Result, error) {
	results := make([]Result, len(messages))
	for i := range messages {
		if !messages[i].hasValidHash() {
			return nil, invalid(fmt.Errorf("the deduplication hash of message %d is not 32 hex digits", i+1))
		}
	}
	outcomes, err := c.runBatch(ctx, len(messages), messageBatch(path, messages))
	for i, o := range outcomes {
		if o.err != nil {
			results[i].Err = o.err
			continue
		}
		results[i].Sent = messages[i].sentIn(o)
	}
	return results, err
}

func (m *Message) hasValidHash() bool {
	hash, err := hex.DecodeString(m.KeyHash)
	return m.KeyHash == "" || err == nil && len(hash) == 16
}

func (m *Message) size() int {
	return len(m.Payload) + attributesSize(m.Attributes) + len(m.Provenance)
}

// groupKey identifies the message's group, which belongs to its tenant. It returns "" if the message has no group.
func (m *Message) groupKey() string {
	if m.Group == "" || m.Tenant == "" {
		return m.Group
	}
	return m.Tenant + " " + m.Group // No valid name has a space.
}

func messageBatch(path string, messages []Message) batch {
	q := url.Values{}
	if slices.ContainsFunc(messages, func(m Message) bool { return m.Handle }) {
		q.Set("handle", "true")
	}
	return batch{
		stores: true,
		size:   func(i int) int { return messages[i].size() },
		effect: func(i int) effect { return messages[i].effect() },
		group:  func(i int) string { return messages[i].groupKey() },
		call: func(items []int) call {
			sort, encode := byte(batchSends), (*Message).append
			if slices.ContainsFunc(items, func(i int) bool { return messages[i].hasOptions() }) {
				sort, encode = batchSendOptions, (*Message).appendWithOptions
			}
			if slices.ContainsFunc(items, func(i int) bool { return len(messages[i].Provenance) > 0 }) {
				sort, encode = batchImports, (*Message).appendWithProvenance
			}
			body := appendBatch(nil, sort, items, func(b []byte, i int) []byte { return encode(&messages[i], b) })
			refusesLosses := slices.ContainsFunc(items, func(i int) bool { return messages[i].RefuseLosses })
			return batchCall(path, maps.Clone(q), body).losingOnlyIf(!refusesLosses)
		},
	}
}

// SettleBatch performs any number of lease operations, such as acks and nacks, in requests of up to 1,000.
// The first result has one error per operation, in order, which is nil if that operation succeeded. The
// second result is nil if all operations succeeded. Otherwise it wraps the first of their errors.
func (c *Client) SettleBatch(ctx context.Context, settles []Settle) ([]error, error) {
	ends := make([]func(settled bool), len(settles))
	for i, s := range settles {
		ends[i] = c.beginSettlement(ctx, s.Lease, s.Op)
	}
	errs := make([]error, len(settles))
	outcomes, err := c.runBatch(ctx, len(settles), c.settleBatch(settles))
	for i, o := range outcomes {
		if o.err != nil {
			errs[i] = o.err
			noteLeaseError(ctx, settles[i].Lease, o.err)
		}
		ends[i](o.err == nil)
	}
	return errs, err
}

func (c *Client) settleBatch(settles []Settle) batch {
	return batch{
		check:  func(i int) error { return settles[i].check() },
		size:   func(i int) int { return settles[i].size() },
		effect: func(int) effect { return once },
		group:  func(int) string { return "" },
		call:   func(items []int) call { return c.settleBatchCall(settles, items) },
	}
}

func encodeSettles(settles []Settle, items []int) []byte {
	sort, encode := byte(batchSettles), (*Settle).append
	if slices.ContainsFunc(items, func(i int) bool { return settles[i].hasOptions() }) {
		sort, encode = batchOptions, (*Settle).appendWithOptions
	}
	return appendBatch(nil, sort, items, func(b []byte, i int) []byte { return encode(&settles[i], b) })
}

func (c *Client) settleBatchCall(settles []Settle, items []int) call {
	k := batchCall(c.inSpool("/settle-batch"), url.Values{}, encodeSettles(settles, items))
	k.preferFor(settles...)
	return c.repeatable(k)
}

func batchCall(path string, query url.Values, body []byte) call {
	return call{effect: everyTime, method: http.MethodPost, path: path, query: query, header: http.Header{"Content-Type": {typeBatch + ";copies=1;results=1"}}, body: body}
}

// batch describes items that are sent together. Its functions identify an item by its index.
type batch struct {
	check  func(i int) error // validates an item; may be nil
	size   func(i int) int   // approximate size in bytes
	effect func(i int) effect
	group  func(i int) string // identifies the item's group; returns "" for an item without one
	call   func(items []int) call
	stores bool        // whether the items are messages
	shared sharedBatch // nil if all items have the same caller

	send  *sendCall // the call of the current part, if the items are messages
	first int       // the first item of that part

	failedGroups map[string]bool // groups with an item that failed and will not be retried
}

// sharedBatch follows the attempts at a batch whose items have callers of their own. Its methods get ascending items,
// and return those whose callers still wait.
type sharedBatch interface {
	beginAttempt(items []int) []int
	// endAttempt says that the outcomes of all items but those to repeat are final.
	endAttempt(outcomes []itemOutcome, repeat []int, send *sendCall) []int
}

// beginCall makes the items one call, if they are messages. The caller must end it.
func (b *batch) beginCall(c *Client, items []int) {
	if b.stores {
		b.send = c.beginSend(!slices.ContainsFunc(items, func(i int) bool { return b.effect(i) == everyTime }))
		b.first = items[0]
	}
}

// failGroup records that item i has failed permanently, so that the later items of its group are not sent.
func (b *batch) failGroup(i int) {
	if group := b.group(i); group != "" {
		b.failedGroups[group] = true
	}
}

// runBatch sends n items in as many consecutive requests as necessary. If the client gives up
// on a whole request, it does not send the remaining items.
func (c *Client) runBatch(ctx context.Context, n int, b batch) ([]itemOutcome, error) {
	outcomes := make([]itemOutcome, n)
	b.failedGroups = map[string]bool{}
	left := make([]int, 0, n)
	for i := range n {
		if b.check != nil {
			if err := b.check(i); err != nil {
				outcomes[i].err = invalid(err)
				continue
			}
		}
		left = append(left, i)
	}
	for len(left) > 0 {
		part, _ := b.part(left, c.batchBytes.get(), &c.proxyLimit)
		left = left[len(part):]
		if e := c.runPart(ctx, c.newAttemptSchedule(), b, part, outcomes); e != nil {
			for _, i := range left {
				outcomes[i].err = &Error{Outcome: Failed, Status: e.Status, RetryAfter: e.RetryAfter, cause: e.cause,
					Message: "Not sent, because an earlier request of the batch failed: " + e.Message}
			}
			break
		}
	}
	return outcomes, finish(outcomes)
}

// These are the errors of items that no node has seen. Callers get copies.
var (
	errNotSent     = &Error{Outcome: Failed, Message: "Not sent, because an earlier request of the batch failed."}
	errPredecessor = &Error{Outcome: Refused, Status: http.StatusConflict, Kind: PredecessorFailed,
		Message: "Not sent, because an earlier message of its group failed. Send that message first."}
)

// runPart sends the items of one request, and retries those that fail temporarily. It returns
// an error if it gave up because the request kept failing as a whole.
func (c *Client) runPart(ctx context.Context, p *attemptSchedule, b batch, items []int, outcomes []itemOutcome) *Error {
	for _, i := range items {
		outcomes[i].err = errNotSent
	}
	b.beginCall(c, items)
	defer b.send.end()
	items = b.withoutFailedGroups(items, outcomes)
	p.send = b.send
	for {
		if b.shared != nil {
			items = b.shared.beginAttempt(items)
		}
		if len(items) == 0 {
			return nil
		}
		limit := maxBatchBytes
		if p.attempts > 1 { // The request may have been too large for the link.
			limit = c.batchBytes.get()
		}
		part, bytes := b.part(items, limit, &c.proxyLimit)
		began := time.Now()
		results, refused := c.attemptBatch(ctx, p, b, part)
		if refused.tooLargeForProxy() && len(part) > 1 {
			c.proxyLimit.noteRefusal(len(part), bytes)
			continue
		}
		c.fitBatches(bytes, time.Since(began), refused)
		var repeat []int
		var last *Error
		for j, o := range results {
			i := items[j]
			o.attempts, o.attemptLog = p.attempts, outcomes[i].attemptLog
			if outcomes[i] = o; o.err == nil {
				continue
			}
			outcomes[i].record(o.err, p)
			switch {
			case b.failedGroups[b.group(i)]:
			case c.again(o.err, b.effect(i), b.send):
				repeat, last = append(repeat, i), o.err
			case o.err.Kind == PredecessorFailed && last != nil: // retry the item together with its failed predecessor
				repeat = append(repeat, i)
			default:
				b.failGroup(i)
			}
		}
		late := false // whether a repeat could miss the deduplication window
		for _, i := range b.withoutFailedGroups(items[len(part):], outcomes) {
			repeat = append(repeat, i)
			late = late || outcomes[i].unknown && time.Since(p.start) > c.config.RetryFor
		}
		if b.shared != nil {
			repeat = b.shared.endAttempt(outcomes, repeat, b.send)
		}
		if len(repeat) == 0 {
			return nil
		}
		if late || last != nil && !p.next(ctx, last) {
			for _, i := range repeat {
				b.failGroup(i)
			}
			return refused
		}
		items = repeat
	}
}

// withoutFailedGroups removes the items that must not be sent any more.
func (b *batch) withoutFailedGroups(items []int, outcomes []itemOutcome) []int {
	return slices.DeleteFunc(items, func(i int) bool {
		failed := b.failedGroups[b.group(i)]
		if failed && outcomes[i].err == errNotSent {
			outcomes[i].err = errPredecessor
		}
		return failed
	})
}

// fitBatches adapts the size of later requests to the result of one.
func (c *Client) fitBatches(bytes int, took time.Duration, err *Error) {
	target := uploadTarget
	if c.config.Timeout > 0 {
		target = min(target, c.config.Timeout/2)
	}
	switch {
	case bytes == 0:
	case err == nil:
		c.batchBytes.fit(bytes, took, target)
	case err.Status == http.StatusRequestTimeout || errors.Is(err, context.DeadlineExceeded):
		c.batchBytes.set(min(bytes/4, firstBatchBytes))
	}
}

// part returns the leading items that fit into a request of limit bytes and pass the proxy, and always at least one.
func (b *batch) part(items []int, limit int, proxy *proxyLimit) (_ []int, bytes int) {
	for n, i := range items {
		size := b.size(i)
		fits := n < maxBatchItems && bytes+size <= limit && proxy.allows(n+1, bytes+size)
		if n > 0 && !fits {
			return items[:n], bytes
		}
		bytes += size
	}
	return items, bytes
}

// attemptBatch makes one attempt. If the request fails as a whole, so does each of its items.
func (c *Client) attemptBatch(ctx context.Context, p *attemptSchedule, b batch, items []int) (outcomes []itemOutcome, whole *Error) {
	k := b.call(items)
	if b.send != nil {
		k.send = b.send
		for _, i := range items {
			k.items = append(k.items, i-b.first)
		}
	}
	if !slices.ContainsFunc(items, func(i int) bool { return b.effect(i) == everyTime }) {
		k.effect = once // Every item is idempotent, so the request is too. If the leader hangs, the client can then safely abandon the request early and retry it at another node.
	}
	k.read = func(a *response) (ok bool) {
		outcomes, ok = readBatch(a.body, batchOutcomes, readOutcome)
		a.setLeaseEnds(outcomes)
		// Check the items to decide whether to fail over, because a node without a leader responds with 200 and
		// fails each item.
		a.failOver = slices.ContainsFunc(outcomes, func(o itemOutcome) bool { return o.err != nil && shouldFailOver(o.err) })
		return ok && len(outcomes) == len(items)
	}
	if _, whole = c.attempt(ctx, p, k); whole != nil {
		b.send.noteFailure(whole)
		return slices.Repeat([]itemOutcome{{err: whole}}, len(items)), whole
	}
	for _, o := range outcomes {
		if o.err != nil {
			o.err.repeatable = k.query.Has(paramRepeatable)
			b.send.noteFailure(o.err)
		}
	}
	return outcomes, nil
}

// setLeaseEnds converts the expiries of renewed leases to this process's clock. The response has the remaining time of the first.
func (a *response) setLeaseEnds(outcomes []itemOutcome) {
	var first *itemOutcome
	for i := range outcomes {
		o := &outcomes[i]
		switch {
		case o.leaseExpiresAt.IsZero():
		case first == nil:
			first = o
			o.leaseEnd = a.localEnd(o.leaseExpiresAt)
		case !first.leaseEnd.IsZero():
			o.leaseEnd = first.leaseEnd.Add(o.leaseExpiresAt.Sub(first.leaseExpiresAt))
		}
	}
}

// finish sets each failed item's final error. It returns an error that summarizes the failures,
// or nil if there are none.
func finish(outcomes []itemOutcome) error {
	failed := 0
	var first *Error
	for i := range outcomes {
		o := &outcomes[i]
		if o.err == nil {
			continue
		}
		o.err = gaveUp(o.err, o.attempts, o.unknown)
		if failed++; first == nil {
			first = o.err
		}
	}
	if first == nil {
		return nil
	}
	return fmt.Errorf("%d of %d items of the batch failed; first error: %w", failed, len(outcomes), first)
}
