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
	answer, p := lookUp()
	if p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, pageOf(answer.Found, false, c.foundOf, nil))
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
	answer, p := search()
	if p != nil {
		return p
	}
	out := searchJSON{page: pageOf(answer.Found, false, c.foundOf, nil), OtherCopiesAcked: answer.OtherCopiesAcked}
	for i := range answer.LostCopies {
		out.LostCopies = append(out.LostCopies, c.foundOf(&answer.LostCopies[i]))
	}
	for _, p := range answer.Publishes {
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

func (c *request) lookUpID() (fsm.Answer, *problem) {
	q := fsm.Query{Kind: fsm.QueryFind, Message: c.query.id}
	if c.query.stableID {
		q.Kind = fsm.QueryFindStable
	}
	return c.read(q)
}

// lookUpKey returns the messages and the publishes that were sent with the key.
func (c *request) lookUpKey() (all fsm.Answer, _ *problem) {
	for q, more := (fsm.Query{Kind: fsm.QueryFindKey, Key: c.send.Key, Limit: queuesPerSearch}), true; more; more = q.After != "" {
		answer, p := c.read(q)
		if p != nil {
			return fsm.Answer{}, p
		}
		all.Found, all.Publishes, q.After = append(all.Found, answer.Found...), append(all.Publishes, answer.Publishes...), answer.Next
		all.FromChannels = append(all.FromChannels, answer.FromChannels...)
	}
	return all, nil
}

// trailOfID follows a message on a copy of the state, unless the live state has it under that id.
func (c *request) trailOfID() (fsm.Answer, *problem) {
	id := c.query.id
	if !c.query.stableID {
		answer, p := c.lookUpID()
		if inPlace := len(answer.Found) > 0 && answer.Found[0].State != fsm.AnyState; inPlace || p != nil {
			return answer, p
		}
	}
	answer, p := c.follow([]fsm.MessageID{id}, c.query.stableID)
	if len(answer.Found) == 0 {
		return answer, p
	}
	if from := answer.Found[0].Publication; from != nil && (from.ID == id || from.StableID == fsm.StableID(id)) {
		answer.Publishes = []fsm.FoundPublish{{Topic: from.Topic, ID: from.ID, AtMs: from.AtMs}}
	}
	return answer, nil
}

// trailOfKey first looks up the key, which only the live state can do quickly. It then follows the messages
// on a copy of the state, unless all of them are still in place.
func (c *request) trailOfKey() (fsm.Answer, *problem) {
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
		return fsm.Answer{Found: sent}, nil
	}
	for _, p := range publishes {
		ids = append(ids, p.ID)
	}
	answer, p := c.follow(ids, false)
	for i := range answer.Found {
		if f, keyed := &answer.Found[i], byID[answer.Found[i].ID]; keyed != nil {
			f.CreatedAtMs, f.KeyFreeAtMs, f.StableID = keyed.CreatedAtMs, keyed.KeyFreeAtMs, keyed.StableID
		}
	}
	answer.Publishes = publishes
	return answer, p
}

// follow reads the trails of messages. It waits for a scan only if they break off.
func (c *request) follow(ids []fsm.MessageID, stable bool) (fsm.Answer, *problem) {
	q := fsm.Query{Kind: fsm.QueryTrail, IDs: ids, Stable: stable}
	answer, p := c.read(q)
	if q.Scan = answer.More; q.Scan {
		return c.read(q)
	}
	return answer, p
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
