package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"
)

// These say how long one request waits for messages to end. A message's first request is brief, so that a mistake, a
// node that hangs and the reference with which to resume are soon known.
const (
	firstResultPoll = 2 * time.Second
	resultPoll      = 20 * time.Second
)

// These say how many of its messages must have ended before a request returns.
const (
	untilAll = "all"
	untilAny = "any"
)

// WaitError says that the context of a wait ended before its message did. It wraps the context's error.
type WaitError struct {
	Ref Ref // the message; after [Client.WaitAll], the first that had not ended
	Err error
}

// Error says how to resume. It omits the reference, which may be a result token.
func (e *WaitError) Error() string {
	return fmt.Sprintf("the wait ended before its message, which was left alone; to resume, pass this error's Ref to Client.Wait: %v", e.Err)
}

// Unwrap returns the context's error.
func (e *WaitError) Unwrap() error { return e.Err }

// SendAndWait stores a message as [Client.Send] does, and then waits for it as [Client.Wait] does. A repeat with the same
// Key gets the result of the first message. If the cluster refuses only the wait, the error's outcome is [Unknown],
// because the message is stored.
func (c *Client) SendAndWait(ctx context.Context, queue string, m Message) (Status, error) {
	sent, err := c.Send(ctx, queue, m)
	if err != nil {
		return Status{}, err
	}
	status, err := c.Wait(ctx, sent.Ref())
	status.ID = sent.ID
	if e, ok := errors.AsType[*Error](err); ok {
		stored := gaveUp(e, 1, true)
		stored.Message = "The message " + sent.ID + " is stored, but the wait for it failed. " + e.Message
		return status, stored
	}
	return status, err
}

// Wait returns the status of a message once it has succeeded. After any other ending, it also returns an
// [*UnsuccessfulError]. It goes on through outages until ctx ends, and then returns a [*WaitError].
//
// Concurrent waits share requests, and a lone wait waits for nobody.
func (c *Client) Wait(ctx context.Context, ref Ref) (Status, error) {
	status, err := c.awaitOne(ctx, ref)
	if err != nil {
		return Status{}, err
	}
	return status, status.Err()
}

func (c *Client) awaitOne(ctx context.Context, ref Ref) (Status, error) {
	if c.mayShare(ctx) {
		return c.shared.waits.await(ctx, c, ref)
	}
	statuses, err := c.WaitAll(ctx, []Ref{ref})
	if err != nil {
		return Status{}, err
	}
	return statuses[0], nil
}

// WaitAll returns the statuses of any number of messages, in order, once all have ended in any way. Its errors are those
// of [Client.Wait], except that an ending is never one.
func (c *Client) WaitAll(ctx context.Context, refs []Ref) ([]Status, error) {
	all := make([]*awaited, len(refs))
	for i, ref := range refs {
		all[i] = &awaited{ref: ref}
	}
	polling, stop := withGrace(ctx, 0) // A request that met the caller's deadline would count against its node.
	defer stop()
	var failure error
	var first sync.Once
	var parts sync.WaitGroup
	for part := range slices.Chunk(all, maxBatchItems) {
		parts.Go(func() {
			if err := c.awaitPart(polling, slices.Clone(part)); err != nil {
				first.Do(func() { failure = err })
				stop()
			}
		})
	}
	parts.Wait()
	statuses := make([]Status, len(refs))
	for i, a := range all {
		if !a.ended && ctx.Err() != nil {
			return nil, &WaitError{a.ref, ctx.Err()}
		}
		statuses[i] = a.status
	}
	if failure != nil {
		return nil, failure
	}
	return statuses, nil
}

// awaitPart waits for messages that fit into one request.
func (c *Client) awaitPart(ctx context.Context, left []*awaited) error {
	for len(left) > 0 {
		if err := c.pollStatuses(ctx, left, untilAll); err != nil {
			return err
		}
		for _, a := range left {
			if a.err != nil {
				return a.err
			}
		}
		left = slices.DeleteFunc(left, func(a *awaited) bool { return a.ended })
	}
	return nil
}

// pollStatuses makes one long poll, and repeats it for as long as it fails temporarily.
func (c *Client) pollStatuses(ctx context.Context, all []*awaited, until string) error {
	wait := resultPoll
	if slices.ContainsFunc(all, func(a *awaited) bool { return a.status.ID == "" }) {
		wait = firstResultPoll
	}
	for {
		err := c.askStatuses(ctx, all, until, wait)
		e, failed := errors.AsType[*Error](err)
		if !failed {
			retryUnreadable(ctx, all)
			return nil
		}
		mayBeWrongAddress := e.final || c.config.FailIfUnreachable && !c.connected.Load()
		if !temporary(e) || mayBeWrongAddress || !sleep(ctx, errorPause) {
			return e
		}
	}
}

// retryUnreadable lets the messages whose results no node could read go on waiting. It pauses unless another message
// has ended, whose caller must not wait.
func retryUnreadable(ctx context.Context, all []*awaited) {
	anyUnreadable := false
	for _, a := range all {
		if errors.Is(a.err, ResultUnreadable) {
			a.err = nil
			a.ended = false
			anyUnreadable = true
		}
	}
	anyEnded := slices.ContainsFunc(all, func(a *awaited) bool { return a.ended })
	if anyUnreadable && !anyEnded {
		sleep(ctx, errorPause)
	}
}

// askStatuses updates up to 1,000 messages from one response.
func (c *Client) askStatuses(ctx context.Context, all []*awaited, until string, wait time.Duration) error {
	items := make([]refJSON, len(all))
	for i, a := range all {
		items[i] = a.ref.item()
	}
	query := url.Values{"waitSeconds": {strconv.FormatInt(wholeSeconds(wait), 10)}, "until": {until}}
	k := call{method: http.MethodPost, path: c.inSpool("/wait"), query: query, wait: wait}.withJSON(map[string]any{"items": items})
	var page Page[statusJSON]
	k.read = func(a *response) bool {
		page.Items = nil
		return json.Unmarshal(a.body, &page) == nil && len(page.Items) == len(all)
	}
	if _, err := c.do(ctx, k); err != nil {
		return err
	}
	for i, a := range all {
		a.update(&page.Items[i])
	}
	return nil
}

// refJSON is an item of a wait.
type refJSON struct {
	ID          string `json:"id,omitempty"`
	Queue       string `json:"queue,omitempty"`
	DedupString string `json:"dedupString,omitempty"`
	DedupHash   string `json:"dedupHash,omitempty"`
}

func (r Ref) item() refJSON {
	key, hash, _ := (&Message{Key: r.Key, KeyHash: r.KeyHash}).dedupForms()
	return refJSON{ID: r.ID, Queue: r.Queue, DedupString: key, DedupHash: hash}
}

// statusJSON is an item of the response to a wait.
type statusJSON struct {
	Status
	Code         int     `json:"status"`
	Kind         Kind    `json:"kind"`
	Message      string  `json:"message"`
	Result       *string `json:"result"`
	ResultBase64 []byte  `json:"resultBase64"`
	ProgressText *string `json:"progress"`
	ResultToken  string  `json:"resultToken"`
	Omitted      bool    `json:"omitted"`
}

func (item *statusJSON) status() Status {
	s := item.Status
	s.resultWasRead = true
	s.result = item.ResultBase64
	if item.Result != nil {
		s.result = []byte(*item.Result)
	}
	if item.ProgressText != nil {
		s.Progress = []byte(*item.ProgressText)
	}
	return s
}

// awaited is one message of a wait.
type awaited struct {
	ref    Ref // what the next request names
	status Status
	err    error
	ended  bool // whether the status or the error is final
}

func (a *awaited) update(item *statusJSON) {
	if item.Code != http.StatusOK {
		a.err = &Error{Outcome: outcomeOf(item.Code, false), Status: item.Code, Kind: item.Kind, Message: item.Message}
		a.ended = true
		return
	}
	firstID := cmp.Or(a.status.ID, item.ID)
	a.status = item.status()
	if namesLaterStage := item.ID != firstID; namesLaterStage {
		a.status.ID = firstID
		a.status.LastID = cmp.Or(item.LastID, item.ID)
	}
	if item.ResultToken != "" {
		a.ref = Ref{ID: item.ResultToken}
	}
	a.ended = a.status.Ended() && !item.Omitted
}
