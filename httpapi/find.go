package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// foundJSON is one result of a search for a message.
type foundJSON struct {
	Queue string `json:"queue"`
	messageJSON
	DedupUntil string `json:"dedupUntil,omitempty"` // only in a search by deduplication key
}

// stateGone is the state of a message that no longer exists.
const stateGone = "gone"

// queuesPerSearch limits the queues that one query searches while it holds the state machine's
// lock.
const queuesPerSearch = 1_000

// findMessages finds a message by its id, or searches all queues for a deduplication key.
func findMessages(c *request) *problem {
	if (c.query.id != fsm.MessageID{}) == c.send.Keyed {
		return badRequest("The request must have exactly one of the query parameter id, the header %s and the header %s", headerDedupString, headerDedupHash)
	}
	if c.query.handle && !c.loadSealer() {
		return unreadable(fsm.ErrNoState)
	}
	q := fsm.Query{Kind: fsm.QueryFind, Message: c.query.id}
	// Use QueryFindStable only once the cluster has upgraded to log version [fsm.StableIDs]. Until then, an
	// SQS MessageId encodes the message's ordinary id, so QueryFind can look it up.
	if c.query.stableID && c.s.delivery.Rules() >= fsm.StableIDs {
		q.Kind = fsm.QueryFindStable
	}
	if c.send.Keyed {
		q = fsm.Query{Kind: fsm.QueryFindKey, Key: c.send.Key, Limit: queuesPerSearch}
	}
	var found []fsm.Found
	for more := true; more; more = q.After != "" {
		answer, p := c.read(q)
		if p != nil {
			return p
		}
		found, q.After = append(found, answer.Found...), answer.Next
	}
	c.respondJSON(http.StatusOK, pageOf(found, false, c.foundOf, nil))
	return nil
}

func (c *request) foundOf(f *fsm.Found) foundJSON {
	out := foundJSON{Queue: f.Queue, messageJSON: c.messageOf(&f.MessageInfo), DedupUntil: format.OptionalTime(f.KeyFreeAtMs)}
	if f.State == fsm.AnyState {
		out.State, out.Handle = stateGone, ""
	}
	return out
}
