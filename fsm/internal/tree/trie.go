package tree

import (
	"bytes"
	"slices"
)

const (
	digitBits = 2
	fanout    = 1 << digitBits
	leafSize  = 64
	// leafStep is how many entries a leaf grows by. Doubling would waste a third of the memory.
	leafStep = 8
)

// Hash is the key of a [Trie].
type Hash = [16]byte

// Trie is a sorted map whose keys are hashes. Like a [Map], it can be copied in constant time. A lookup in a
// large B-tree misses the processor's cache at most of its comparisons, whereas a Trie follows the key's bits
// and usually compares one key or none. The zero value is empty.
type Trie[V any] struct {
	root  *trieNode[V]
	owner *byte // marks the nodes that no copy shares
	len   int
}

// trieNode has either children or entries, and is never empty.
type trieNode[V any] struct {
	owner    *byte
	children [fanout]*trieNode[V]
	entries  []trieEntry[V] // in no order
	tags     [leafSize]byte // see [tagOf], for each entry
}

type trieEntry[V any] struct {
	key   Hash
	value V
}

// tagOf returns the part of a key that is least likely to be the same throughout a leaf.
func tagOf(key *Hash) byte { return key[len(key)-1] }

// digit returns the index of the child that holds a key, in a node at the given depth.
func digit(key *Hash, depth uint) byte {
	bit := depth * digitBits
	return key[bit/8] >> (8 - digitBits - bit%8) % fanout
}

// Len returns the number of keys.
func (t *Trie[V]) Len() int { return t.len }

// Copy returns a trie with the same contents. A change of either does not affect the other.
func (t *Trie[V]) Copy() *Trie[V] {
	t.owner = new(byte)
	return &Trie[V]{root: t.root, owner: new(byte), len: t.len}
}

// Get returns the value of a key.
func (t *Trie[V]) Get(key Hash) (value V, ok bool) {
	n := t.root
	for depth := uint(0); n != nil && !n.isLeaf(); depth++ {
		n = n.children[digit(&key, depth)]
	}
	if n == nil {
		return value, false
	}
	if at := n.find(&key); at >= 0 {
		return n.entries[at].value, true
	}
	return value, false
}

// Prefetch loads the nodes of up to 32 keys into the processor's cache. It descends for all keys together, so that
// their waits for memory overlap. The result only keeps the compiler from dropping the reads.
//
//go:noinline
func (t *Trie[V]) Prefetch(keys []Hash) (read byte) {
	var nodes [32]*trieNode[V]
	keys = keys[:min(len(keys), len(nodes))]
	for i := range keys {
		nodes[i] = t.root
	}
	for depth, descends := uint(0), true; descends; depth++ {
		descends = false
		for i := range keys {
			switch n := nodes[i]; {
			case n == nil:
			case n.isLeaf():
				read += n.tags[0] + n.entries[len(n.entries)-1].key[0]
				nodes[i] = nil
			default:
				nodes[i], descends = n.children[digit(&keys[i], depth)], true
			}
		}
	}
	return read
}

// Set adds a key, or replaces its value.
func (t *Trie[V]) Set(key Hash, value V) {
	link := &t.root
	for depth := uint(0); *link != nil; depth++ {
		n := t.own(link)
		if n.isLeaf() {
			if at := n.find(&key); at >= 0 {
				n.entries[at].value = value
				return
			}
			if len(n.entries) < leafSize {
				break
			}
			t.split(n, depth)
		}
		link = &n.children[digit(&key, depth)]
	}
	t.own(link).add(trieEntry[V]{key, value})
	t.len++
}

// Delete removes a key, if the trie has it.
func (t *Trie[V]) Delete(key Hash) { t.deleteBelow(&t.root, &key, 0) }

func (t *Trie[V]) deleteBelow(link **trieNode[V], key *Hash, depth uint) {
	if *link == nil {
		return
	}
	n := t.own(link)
	if !n.isLeaf() {
		t.deleteBelow(&n.children[digit(key, depth)], key, depth+1)
	} else if at := n.find(key); at >= 0 {
		n.remove(at)
		t.len--
	}
	if !n.isLeaf() && n.children == [fanout]*trieNode[V]{} {
		*link = nil
	}
}

// Scan yields the entries in the order of their keys.
func (t *Trie[V]) Scan(yield func(Hash, V) bool) { t.root.scan(yield) }

// own makes link point to a node that the trie may change, and returns that node.
func (t *Trie[V]) own(link **trieNode[V]) *trieNode[V] {
	switch n := *link; {
	case n == nil:
		*link = &trieNode[V]{owner: t.owner}
	case n.owner != t.owner:
		*link = &trieNode[V]{t.owner, n.children, slices.Clone(n.entries), n.tags}
	}
	return *link
}

func (t *Trie[V]) split(n *trieNode[V], depth uint) {
	for _, e := range n.entries {
		t.own(&n.children[digit(&e.key, depth)]).add(e)
	}
	n.entries = nil
}

func (n *trieNode[V]) isLeaf() bool { return len(n.entries) > 0 }

// find returns the index of a key's entry, or -1.
func (n *trieNode[V]) find(key *Hash) int {
	for at := 0; ; at++ {
		skipped := bytes.IndexByte(n.tags[at:len(n.entries)], tagOf(key))
		if skipped < 0 {
			return -1
		}
		if at += skipped; n.entries[at].key == *key {
			return at
		}
	}
}

func (n *trieNode[V]) add(e trieEntry[V]) {
	if len(n.entries) == cap(n.entries) {
		n.entries = append(make([]trieEntry[V], 0, len(n.entries)+leafStep), n.entries...)
	}
	n.tags[len(n.entries)] = tagOf(&e.key)
	n.entries = append(n.entries, e)
}

func (n *trieNode[V]) remove(at int) {
	last := len(n.entries) - 1
	n.entries[at], n.tags[at] = n.entries[last], n.tags[last]
	if n.entries = slices.Delete(n.entries, last, last+1); cap(n.entries)-last > 2*leafStep {
		n.entries = slices.Clone(n.entries)
	}
}

func (n *trieNode[V]) scan(yield func(Hash, V) bool) bool {
	if n == nil {
		return true
	}
	for _, child := range n.children {
		if !child.scan(yield) {
			return false
		}
	}
	order := make([]int, 0, leafSize)
	for at := range n.entries {
		order = append(order, at)
	}
	slices.SortFunc(order, func(a, b int) int { return slices.Compare(n.entries[a].key[:], n.entries[b].key[:]) })
	for _, at := range order {
		if !yield(n.entries[at].key, n.entries[at].value) {
			return false
		}
	}
	return true
}
