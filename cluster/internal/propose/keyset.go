package propose

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// flightKey is the hash of a deduplication key and its destination. If two keys in flight had the
// same hash, the later send would be told to retry.
type flightKey uint64

var flightSeed = maphash.MakeSeed()

// appendKeys appends everything by which a retry of the command can be recognized: its
// deduplication keys, and the leased message of a repeatable ack-and-send.
func appendKeys(keys []flightKey, c *fsm.Command) []flightKey {
	if c.Keyed && (c.Op == fsm.OpSend || c.Op == fsm.OpAckAndSend) {
		keys = append(keys, destinationOf(c).with(c.Key))
	}
	if c.Repeatable && c.Op == fsm.OpAckAndSend {
		keys = append(keys, flightKey(maphash.Comparable(flightSeed, fsm.MessageID{Queue: c.Token.Queue, Message: c.Token.Message})))
	}
	for i := range c.Sends() {
		keys = appendKeys(keys, &c.Sends()[i])
	}
	if c.Op == fsm.OpSendMany {
		keys = appendBundledKeys(keys, c)
	}
	return keys
}

func appendBundledKeys(keys []flightKey, c *fsm.Command) []flightKey {
	keys, to := slices.Grow(keys, c.Len()), destinationOf(c)
	for send := range c.Unbundle() {
		if send.Keyed {
			keys = append(keys, to.with(send.Key))
		}
	}
	return keys
}

// destination is the hash of a queue or a topic.
type destination uint64

func destinationOf(c *fsm.Command) destination {
	return destination(maphash.Comparable(flightSeed, [...]string{c.Spool, c.Queue, c.Topic}))
}

func (d destination) with(key fsm.Fingerprint) flightKey {
	return flightKey(uint64(d) ^ maphash.Comparable(flightSeed, key))
}

// keySet holds the keys that are in flight during one leadership. It lets the leader quickly
// reject a retry that arrives too early. Correctness does not depend on it, because the state
// machine checks every key.
type keySet struct {
	mu   sync.Mutex
	keys map[flightKey]flight
}

// flight is one call's use of a key.
type flight struct {
	first *Item // the item that began this use
	items int
}

// heldKeys are the keys that an item has in a set.
type heldKeys struct {
	set    *keySet
	keys   []flightKey
	single [1]flightKey // saves an allocation for a single send
}

func newKeySet() *keySet { return &keySet{keys: make(map[flightKey]flight)} }

// enter records the item's keys as in flight. It reports false if another call has one of them in flight,
// unless the argument always is true. It never rejects ordered sends or repeatable ack-and-sends,
// because only the state machine can tell which of their messages are already stored.
func (s *keySet) enter(i *Item, always bool) bool {
	keys := appendKeys(i.held.single[:0], i.cmd)
	if len(keys) == 0 {
		return true
	}
	always = always || i.cmd.Op == fsm.OpSendInOrder || i.cmd.Repeatable
	s.mu.Lock()
	defer s.mu.Unlock()
	var inherited []flightKey // The item takes these over only if all of its keys can enter.
	for n, k := range keys {
		f, taken := s.keys[k]
		switch {
		case !taken:
			f.first = i
		case f.first.state.Load() == itemWithdrawn:
			// A withdrawn item stays in the queue until its turn, but its caller has already got an error.
			inherited = append(inherited, k)
		case !always && f.first != i && (i.call == callID{} || i.call != f.first.call):
			s.remove(keys[:n])
			return false
		}
		f.items++
		s.keys[k] = f
	}
	for _, k := range inherited {
		s.keys[k] = flight{first: i, items: s.keys[k].items}
	}
	i.held.set, i.held.keys = s, keys
	return true
}

// remove ends one use of each key. The caller holds the lock.
func (s *keySet) remove(keys []flightKey) {
	for _, k := range keys {
		if f := s.keys[k]; f.items > 1 {
			f.items--
			s.keys[k] = f
		} else {
			delete(s.keys, k)
		}
	}
}

// has reports whether a key of the command is in flight.
func (s *keySet) has(c *fsm.Command) bool {
	keys := appendKeys(nil, c)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(keys, func(k flightKey) bool { return s.keys[k].items > 0 })
}

// leave removes the item's keys from the set of keys in flight, whatever its outcome.
func (i *Item) leave() {
	if s := i.held.set; s != nil {
		s.mu.Lock()
		s.remove(i.held.keys)
		s.mu.Unlock()
		i.held = heldKeys{}
	}
}
