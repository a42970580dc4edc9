package fsm

// Found is the result of a search for a message. If the message existed but is gone, State and all of the
// message's times are zero. The exception is CreatedAtMs, which a search by deduplication key still sets.
type Found struct {
	Queue string // the queue's name
	MessageInfo
	KeyFreeAtMs int64 `json:",omitempty"` // in a search by key: when the key's deduplication window ends
	Ended       Ended `json:",omitzero"`  // set by [QueryTrail] if the message is gone
}

// FoundPublish is a publish that has a deduplication key. [QueryTrail] finds its copies.
type FoundPublish struct {
	Topic       string
	ID          MessageID
	AtMs        int64
	KeyFreeAtMs int64 // when the key's deduplication window ends
}

// findMessage looks up the message with the id query.Message.
func (m *Machine) findMessage(nowMs int64, query *Query, a *QueryResult) {
	id := query.Message
	q, ok := m.queues.Get(id.Queue)
	if ok && q.topic == nil && q.spool == query.Spool && !q.drained(nowMs) && q.issued(id.Message) {
		a.Found = []Found{q.found(id.Message, nowMs)}
	}
}

// findKey searches a page of queues for the messages that were sent with a key.
func (m *Machine) findKey(nowMs int64, query *Query, a *QueryResult) {
	if query.Limit < 1 {
		a.Code = CodeInvalidCommand
		return
	}
	sp, _ := m.spools.Get(query.Spool)
	if query.After == "" && m.rules >= Trails {
		a.Publishes = m.findPublishes(sp, query.Key, nowMs)
		m.findChannelKey(nowMs, query, a)
	}
	looks, last := 0, ""
	sp.queues.Ascend(query.After, func(name string, number uint64) bool {
		q, _ := m.queues.Get(number)
		if name == query.After || q.drained(nowMs) {
			return true
		}
		if looks == query.Limit {
			a.Next = last
			return false
		}
		looks, last = looks+1, name
		if c, ok := q.remembered(query.Key, nowMs); ok {
			a.Found = append(a.Found, q.foundByKey(c.message, c.atMs, c.atMs+q.windowMs(), nowMs))
		}
		return true
	})
}

func (m *Machine) findPublishes(sp *spool, key Fingerprint, nowMs int64) (found []FoundPublish) {
	sp.topics.Scan(func(name string, number uint64) bool {
		t, _ := m.queues.Get(number)
		if c, ok := t.remembered(key, nowMs); ok {
			found = append(found, FoundPublish{name, MessageID{number, c.message}, c.atMs, c.atMs + t.windowMs()})
		}
		return true
	})
	return found
}

// findChannelKey adds the messages and publishes that channels have stored in the spool under the key.
func (m *Machine) findChannelKey(nowMs int64, query *Query, a *QueryResult) {
	m.channels.Scan(func(_ string, ch *channel) bool {
		x, claimed := ch.claims.get(query.Key)
		q, exists := m.queues.Get(x.stored().Queue)
		remembered := claimed && nowMs < x.endMs()
		storedInSpool := exists && q.spool == query.Spool && !q.drained(nowMs)
		switch {
		case !remembered || !storedInSpool:
		case q.topic != nil:
			a.Publishes = append(a.Publishes, FoundPublish{q.name, x.stored(), x.claimedAtMs, x.endMs()})
		default:
			a.FromChannels = append(a.FromChannels, q.foundByKey(x.stored().Message, x.claimedAtMs, x.endMs(), nowMs))
		}
		return true
	})
}

func (q *queue) foundByKey(number uint64, sentAtMs, keyFreeAtMs, nowMs int64) Found {
	f := q.found(number, nowMs)
	f.KeyFreeAtMs = keyFreeAtMs
	if f.State == AnyState {
		f.CreatedAtMs = sentAtMs
	}
	if q.rules >= Trails && number >= q.ids.From {
		f.StableID = q.ids.Of(f.ID)
	}
	return f
}

func (q *queue) found(number uint64, nowMs int64) Found {
	x, ok := q.messages.get(number)
	if ok {
		x, ok = q.current(number, x, nowMs)
	}
	if !ok {
		return Found{Queue: q.name, MessageInfo: MessageInfo{ID: MessageID{q.number, number}}}
	}
	return Found{Queue: q.name, MessageInfo: q.describe(number, x, nowMs)}
}
