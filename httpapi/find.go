package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

type searchJSON struct {
	page[foundJSON]
	Publishes        []foundPublishJSON `json:"publishes,omitempty"`
	LostCopies       []foundJSON        `json:"lostCopies,omitempty"`
	OtherCopiesAcked bool               `json:"otherCopiesAcked,omitempty"`
}

// foundJSON is one result of a search for a message.
type foundJSON struct {
	Queue string `json:"queue"`
	messageJSON
	DedupUntil   string     `json:"dedupUntil,omitempty"` // only in a search by deduplication key
	Ended        string     `json:"ended,omitempty"`
	EndedBetween periodJSON `json:"endedBetween,omitzero"`
	MovedTo      placeJSON  `json:"movedTo,omitzero"`
}

type periodJSON struct {
	From string `json:"from"`
	To   string `json:"to"`
}

type placeJSON struct {
	Queue string `json:"queue,omitempty"`
	ID    string `json:"id"`
}

type foundPublishJSON struct {
	Topic      string `json:"topic"`
	ID         string `json:"id"`
	CreatedAt  string `json:"createdAt"`
	DedupUntil string `json:"dedupUntil,omitempty"`
}

// stateGone is the state of a message that no longer exists.
const stateGone = "gone"

var endingNames = map[fsm.Ending]string{
	fsm.EndedAcked: "acked", fsm.EndedDiscarded: "discarded", fsm.EndedExpired: "expired",
	fsm.EndedDeadLettered: "dead-lettered", fsm.EndedMoved: "moved", fsm.EndedReplaced: "replaced",
}

// queuesPerSearch limits the queues that one query searches while it holds the state machine's
// lock.
const queuesPerSearch = 1_000

// findMessages finds a message by its id, or searches all queues for a deduplication key. Programs act on
// every result, so it lists neither later places nor the copies of a publish.
func findMessages(c *request) *problem {
	if p := c.prepareSearch(); p != nil {
		return p
	}
	lookUp := c.lookUpID
	if c.send.Keyed {
		lookUp = c.lookUpKey
	}
	result, p := lookUp()
	if p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, pageOf(result.Found, false, c.foundOf, nil))
	return nil
}

// findTrail is like findMessages, but also searches topics and channels, and follows each message through its moves.
func findTrail(c *request) *problem {
	if p := c.prepareSearch(); p != nil {
		return p
	}
	search := c.trailOfID
	if c.send.Keyed {
		search = c.trailOfKey
	}
	result, p := search()
	if p != nil {
		return p
	}
	out := searchJSON{page: pageOf(result.Found, false, c.foundOf, nil), OtherCopiesAcked: result.OtherCopiesAcked}
	for i := range result.LostCopies {
		out.LostCopies = append(out.LostCopies, c.foundOf(&result.LostCopies[i]))
	}
	for _, p := range result.Publishes {
		out.Publishes = append(out.Publishes, foundPublishJSON{p.Topic, format.ID(p.ID), format.Time(p.AtMs), format.OptionalTime(p.KeyFreeAtMs)})
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}

// prepareSearch checks that the request names one thing to search for, and loads the sealer if it asks for handles.
func (c *request) prepareSearch() *problem {
	if (c.query.id != fsm.MessageID{}) == c.send.Keyed {
		return badRequest("The request must have exactly one of the query parameter id, the header %s and the header %s", headerDedupString, headerDedupHash)
	}
	if c.query.handle && !c.loadSealer() {
		return unreadable(fsm.ErrNoState)
	}
	return nil
}

func (c *request) lookUpID() (fsm.QueryResult, *problem) {
	q := fsm.Query{Kind: fsm.QueryFind, Message: c.query.id}
	if c.query.stableID {
		q.Kind = fsm.QueryFindStable
	}
	return c.read(q)
}

// lookUpKey returns the messages and the publishes that were sent with the key.
func (c *request) lookUpKey() (all fsm.QueryResult, _ *problem) {
	for q, more := (fsm.Query{Kind: fsm.QueryFindKey, Key: c.send.Key, Limit: queuesPerSearch}), true; more; more = q.After != "" {
		result, p := c.read(q)
		if p != nil {
			return fsm.QueryResult{}, p
		}
		all.Found, all.Publishes, q.After = append(all.Found, result.Found...), append(all.Publishes, result.Publishes...), result.Next
		all.FromChannels = append(all.FromChannels, result.FromChannels...)
	}
	return all, nil
}

// trailOfID follows a message on a copy of the state, unless the live state has it under that id.
func (c *request) trailOfID() (fsm.QueryResult, *problem) {
	id := c.query.id
	if !c.query.stableID {
		result, p := c.lookUpID()
		if inPlace := len(result.Found) > 0 && result.Found[0].State != fsm.AnyState; inPlace || p != nil {
			return result, p
		}
	}
	result, p := c.follow([]fsm.MessageID{id}, c.query.stableID)
	if len(result.Found) == 0 {
		return result, p
	}
	if from := result.Found[0].Publication; from != nil && (from.ID == id || from.StableID == fsm.StableID(id)) {
		result.Publishes = []fsm.FoundPublish{{Topic: from.Topic, ID: from.ID, AtMs: from.AtMs}}
	}
	return result, nil
}

// trailOfKey first looks up the key, which only the live state can do quickly. It then follows the messages
// on a copy of the state, unless all of them are still in place.
func (c *request) trailOfKey() (fsm.QueryResult, *problem) {
	withKey, p := c.lookUpKey()
	if p != nil {
		return withKey, p
	}
	sent, publishes := append(withKey.Found, withKey.FromChannels...), withKey.Publishes
	allInPlace := len(publishes) == 0
	var ids []fsm.MessageID
	byID := make(map[fsm.MessageID]*fsm.Found, len(sent))
	for i := range sent {
		f := &sent[i]
		ids, byID[f.ID], allInPlace = append(ids, f.ID), f, allInPlace && f.State != fsm.AnyState
	}
	if allInPlace {
		return fsm.QueryResult{Found: sent}, nil
	}
	for _, p := range publishes {
		ids = append(ids, p.ID)
	}
	result, p := c.follow(ids, false)
	for i := range result.Found {
		if f, keyed := &result.Found[i], byID[result.Found[i].ID]; keyed != nil {
			f.CreatedAtMs, f.KeyFreeAtMs, f.StableID = keyed.CreatedAtMs, keyed.KeyFreeAtMs, keyed.StableID
		}
	}
	result.Publishes = publishes
	return result, p
}

// follow reads the trails of messages. It waits for a scan only if they break off.
func (c *request) follow(ids []fsm.MessageID, stable bool) (fsm.QueryResult, *problem) {
	q := fsm.Query{Kind: fsm.QueryTrail, IDs: ids, Stable: stable}
	result, p := c.read(q)
	if q.Scan = result.More; q.Scan {
		return c.read(q)
	}
	return result, p
}

func (c *request) foundOf(f *fsm.Found) foundJSON {
	e := &f.Ended
	out := foundJSON{
		Queue: f.Queue, messageJSON: c.messageOf(&f.MessageInfo), DedupUntil: format.OptionalTime(f.KeyFreeAtMs),
		Ended: endingNames[e.How], EndedBetween: periodJSON{format.OptionalTime(e.FromMs), format.OptionalTime(e.ToMs)},
	}
	if e.To != (fsm.MessageID{}) {
		out.MovedTo = placeJSON{e.ToQueue, format.ID(e.To)}
	}
	if f.State == fsm.AnyState {
		out.State, out.Handle = stateGone, ""
	}
	return out
}
