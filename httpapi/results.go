package httpapi

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs"
)

const (
	// headerMaxResult tells a consumer that its queue keeps results, and how long they may be.
	headerMaxResult   = "Spoolraft-Max-Result-Bytes"
	headerResultToken = "Spoolraft-Result-Token"
)

var (
	problemMessageNotFound = &problem{status: 404, kind: "message_not_found",
		message: "This spool has no such message, or the queue does not remember the deduplication key. Nothing was changed. Check the id, or the queue, the key and its window."}
	problemNeedsResultToken = &problem{status: 403, outcome: "forbidden",
		message: "An API key without the scope receive or peek can wait only with the result token of its send, and only a queue with resultRetentionSeconds issues one. The message was left alone. Check that setting, and wait with the token."}
	problemResultUnreadable = &problem{status: 503, kind: "result_unreadable",
		message: "No reachable node has a good copy of the message's result or progress. Nothing was changed. Retry when all nodes are up."}
)

// problemNoResults returns the response to a request that needs a queue that keeps results. The argument is a sentence
// without its full stop.
func problemNoResults(what string) *problem {
	return &problem{status: 409, kind: "results_disabled", message: what + ". Set resultRetentionSeconds on the queue."}
}

func (c *request) setMaxResult(r *fsm.Result) {
	if r.Keeps {
		c.set(headerMaxResult, strconv.FormatInt(c.s.maxPayloadBytes, 10))
	}
}

// queueKeepsResults reports whether the request's queue keeps results. It asks the leader before it says no.
func (c *request) queueKeepsResults() (bool, *problem) {
	if c.s.broker.QueueSettings(c.spool, c.queue).ResultRetentionSeconds > 0 {
		return true, nil
	}
	result, p := c.read(fsm.Query{Kind: fsm.QueryQueue, Queue: c.queue})
	if p != nil {
		return false, p
	}
	return result.Queues[0].Settings.ResultRetentionSeconds > 0, nil
}

// needsResultTokens reports whether the request's key can read the results of its sends only with result tokens.
func (c *request) needsResultTokens() bool { return c.key.Scopes&ScopeReceive == 0 && c.topic == "" }

// prepareSendTokens loads the sealer if the response to a send may need a token. A node that has none yet still
// forwards the sends that need none.
func (c *request) prepareSendTokens() *problem {
	if mayNeedSealer := c.query.handle || c.needsResultTokens(); !mayNeedSealer {
		return nil
	}
	switch loaded := c.loadSealer(); {
	case loaded:
		return nil
	case c.query.handle:
		return problemNoState
	}
	keeps, p := c.queueKeepsResults()
	if keeps {
		return problemNoState
	}
	return p
}

// resultTokenFor returns the result token of a stored send, or "" if it has none. Only the result knows whether
// the queue keeps results, because this node's state may be out of date.
func (c *request) resultTokenFor(r *fsm.Result) string {
	if !r.Keeps || c.topic != "" {
		return ""
	}
	if !c.hasSealer {
		c.loadSealer()
	}
	if !c.hasSealer {
		return ""
	}
	return c.resultToken(r.ID)
}

func (c *request) resultToken(id fsm.MessageID) string {
	return c.sealer.Seal(fsm.Token{Sort: fsm.ResultToken, Queue: id.Queue, Message: id.Message})
}

// nextRef returns what the next wait for a message should name. Only a wait by token gets a token, because a token
// lets its holder cancel the message.
func (c *request) nextRef(a *awaited) string {
	if a.isOwn {
		return c.resultToken(a.ref.ID)
	}
	return format.ID(a.ref.ID)
}

// awaitedOf parses an id, a stable id or a result token. Only a token proves anything, so the others must pass authorize.
func (c *request) awaitedOf(text string, authorize func() *problem) awaited {
	if id, ok := parseID(text); ok {
		return newAwaited(fsm.Ref{ID: id}, authorize())
	}
	if id, ok := sqs.ParseMessageID(text); ok {
		return newAwaited(fsm.Ref{ID: fsm.MessageID(id), Stable: true}, authorize())
	}
	token, err := c.sealer.Open(fsm.ResultToken, text)
	if err != nil {
		return newAwaited(fsm.Ref{}, badRequest("The id must be that of a message, its stable id, or a result token of this cluster"))
	}
	return ownAwaited(fsm.MessageID{Queue: token.Queue, Message: token.Message})
}

func (c *request) requireReceiveScope() *problem {
	if c.key.Scopes&ScopeReceive == 0 {
		return problemScope(ScopeReceive)
	}
	return nil
}

func (c *request) requireResultScope() *problem {
	if c.requirePayloadScope() != nil {
		return problemNeedsResultToken
	}
	return nil
}

func listResults(c *request) *problem {
	after := c.query.afterID
	result, p := c.read(fsm.Query{
		Kind: fsm.QueryFinished, Queue: c.queue, Tenant: c.query.tenant, Group: c.query.group, Stage: c.query.stage,
		Limit: c.query.limit, AfterMs: int64(after.Queue), AfterMessage: after.Message,
	})
	if p != nil {
		return p
	}
	item := func(f *fsm.ListedFinished) statusJSON {
		out := statusJSON{ID: format.ID(fsm.MessageID{Queue: result.QueueNumber, Message: f.Number})}
		out.describe(c.queue, &f.Finished, f.ExpiresAtMs)
		if f.Stage == fsm.StageSucceeded {
			out.ResultBytes = f.OutputBytes
		}
		return out
	}
	cursor := func(f *fsm.ListedFinished) string { return fmt.Sprintf("%d-%d", f.KeptFromMs, f.Number) }
	c.respondJSON(http.StatusOK, pageOf(result.Finished, result.More, item, cursor))
	return nil
}
