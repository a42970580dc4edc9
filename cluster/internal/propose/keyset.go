package propose

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/fsm"
)

// flightKey is the hash of a deduplication key and its destination. A hash collision between two keys in
// flight is harmless: the later send is only asked to retry.
type flightKey uint64

var flightSeed = maphash.MakeSeed()

// appendKeys appends the keys by which a retry of the command can be recognized. These are the command's
// deduplication keys and, for a repeatable ack-and-send, the id of the acked message.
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

// destination is a hash of the spool and name of the queue or topic that a command sends to. It is
// combined with a deduplication key to form a [flightKey].
type destination uint64

func destinationOf(c *fsm.Command) destination {
	return destination(maphash.Comparable(flightSeed, [...]string{c.Spool, c.Queue, c.Topic}))
}

func (d destination) with(key fsm.Fingerprint) flightKey {
	return flightKey(uint64(d) ^ maphash.Comparable(flightSeed, key))
}

// keySet holds the keys that are in flight while this node leads: their commands have been submitted, but
// have no outcome yet. It lets the leader quickly reject a retry that arrives while the first attempt is
// still in flight. Correctness does not depend on it, because the state machine checks every key.
type keySet struct {
	mu   sync.Mutex
	keys map[flightKey]flight
}

// flight records that a key is in flight. Several commands can hold the key at once, for example those
// that one DoAll call submitted together (see [CallID]).
type flight struct {
	first *Item // the item that put the key in flight
	items int
}

// heldKeys are the keys that one command has added to a [keySet], such as its deduplication keys.
type heldKeys struct {
	set    *keySet
	keys   []flightKey
	single [1]flightKey // saves an allocation for a single send
}

func newKeySet() *keySet { return &keySet{keys: make(map[flightKey]flight)} }

// enter records the item's keys (see [appendKeys]) as in flight, and reports whether it did. It fails if
// an item that was submitted by another call has one of the keys in flight.
//
// enter never fails if the "always" argument is true. It also never fails for an ordered send or a
// repeatable ack-and-send, because the response to such a command must say which of its messages are
// already stored, and only the state machine knows that.
func (s *keySet) enter(i *Item, always bool) bool {
	keys := appendKeys(i.held.single[:0], i.cmd)
	if len(keys) == 0 {
		return true
	}
	always = always || i.cmd.Op == fsm.OpSendInOrder || i.cmd.Repeatable
	s.mu.Lock()
	defer s.mu.Unlock()
	var inherited []flightKey // keys held by cancelled commands; i takes them over only if enter succeeds
	for n, k := range keys {
		f, taken := s.keys[k]
		switch {
		case !taken:
			f.first = i
		case f.first.state.Load() == itemWithdrawn:
			// The key counts as free. The withdrawn item that holds it is still in the queue, but will never be
			// proposed, and its caller has already received an error.
			inherited = append(inherited, k)
		case !always && f.first != i && (i.call == CallID{} || i.call != f.first.call):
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

// remove releases one submitted command's hold on each key. A key leaves the set when no command holds it
// any more. The caller holds the lock.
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

// has reports whether c shares a key with a command that has been submitted but has no outcome yet. The
// keys are those by which a retry is recognized, such as deduplication keys (see [appendKeys]).
func (s *keySet) has(c *fsm.Command) bool {
	keys := appendKeys(nil, c)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(keys, func(k flightKey) bool { return s.keys[k].items > 0 })
}

// leave removes the item's keys (see [appendKeys]) from the set of keys in flight, and its cost from
// the [Ledger]. It must be called whatever the item's outcome is.
func (i *Item) leave() {
	i.Refund()
	if s := i.held.set; s != nil {
		s.mu.Lock()
		s.remove(i.held.keys)
		s.mu.Unlock()
		i.held = heldKeys{}
	}
}
