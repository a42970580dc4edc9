package propose

import (
	"hash/maphash"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// flightKey is the hash of a deduplication key and its destination. If two keys in flight had the
// same hash, the later send would be told to retry.
type flightKey uint64

var flightSeed = maphash.MakeSeed()

// eachKey calls f with everything by which a retry of the command can be recognized: its
// deduplication keys, and the leased message of a repeatable ack-and-send.
func eachKey(c *fsm.Command, f func(flightKey)) {
	type sent struct {
		spool, queue, topic string
		key                 fsm.Fingerprint
	}
	if c.Keyed && (c.Op == fsm.OpSend || c.Op == fsm.OpAckAndSend) {
		f(flightKey(maphash.Comparable(flightSeed, sent{c.Spool, c.Queue, c.Topic, c.Key})))
	}
	if c.Repeatable && c.Op == fsm.OpAckAndSend {
		f(flightKey(maphash.Comparable(flightSeed, fsm.MessageID{Queue: c.Token.Queue, Message: c.Token.Message})))
	}
	for i := range c.Sends() {
		eachKey(&c.Sends()[i], f)
	}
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

func newKeySet() *keySet { return &keySet{keys: make(map[flightKey]flight)} }

// enter records the item's keys as in flight. It reports false if another call has the key in flight,
// unless the argument always is true. It never rejects ordered sends or repeatable ack-and-sends,
// because only the state machine can tell which of their messages are already stored.
func (s *keySet) enter(i *Item, always bool) (entered bool) {
	always = always || i.cmd.Op == fsm.OpSendInOrder || i.cmd.Repeatable
	entered = true
	eachKey(i.cmd, func(k flightKey) {
		s.mu.Lock()
		defer s.mu.Unlock()
		f, taken := s.keys[k]
		// A withdrawn item stays in the queue until its turn, but its caller has already got an error.
		free := !taken || f.first.state.Load() == itemWithdrawn
		if free {
			f.first = i
		}
		if entered = always || free || i.call != (callID{}) && i.call == f.first.call; entered {
			f.items++
			s.keys[k] = f
			i.keys = s
		}
	})
	return entered
}

// has reports whether a key of the command is in flight.
func (s *keySet) has(c *fsm.Command) (found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	eachKey(c, func(k flightKey) { found = found || s.keys[k].items > 0 })
	return found
}

// leave removes the item's keys from the set of keys in flight, whatever its outcome.
func (i *Item) leave() {
	if i.keys == nil {
		return
	}
	i.keys.mu.Lock()
	eachKey(i.cmd, func(k flightKey) {
		if f := i.keys.keys[k]; f.items > 1 {
			f.items--
			i.keys.keys[k] = f
		} else {
			delete(i.keys.keys, k)
		}
	})
	i.keys.mu.Unlock()
	i.keys = nil
}
