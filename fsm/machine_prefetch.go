package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/tree"

// prefetchCommands is the number of commands whose keys are prefetched together. It is roughly how many
// memory loads a processor can have in flight.
const prefetchCommands = 32

// prefetchKeys loads the index entries of the commands' deduplication keys into the processor's
// cache. Looking up one key at a time would wait for memory once per send.
func (m *Machine) prefetchKeys(commands []Command) {
	var q *queue
	for i := range commands {
		c := &commands[i]
		if c.Op != OpSend || !c.Keyed {
			continue
		}
		if q == nil || q.name != c.Queue || q.spool != c.Spool {
			q, _ = m.peekDestination(c, m.nowMs)
		}
		if q != nil {
			q.claims.positions.prefetch(c.Key)
		}
	}
}

// manyGroups is the number of groups from which their index no longer fits into the processor's nearest caches.
const manyGroups = 10_000

// prefetchTries is like [Machine.prefetchKeys] for groups and for the keys of channels. It assumes that all
// commands are like the first, as those of one request are.
func (m *Machine) prefetchTries(commands []Command) {
	if len(commands) < prefetchCommands {
		return
	}
	var keys [prefetchCommands]tree.Hash
	switch first := &commands[0]; {
	case first.Op == OpMarkAndSend && first.WindowSeconds > 0:
		if ch, ok := m.channels.Get(first.Name); ok {
			for i := range keys {
				keys[i] = commands[i].Key
			}
			ch.claims.byKey.Prefetch(keys[:])
		}
	case first.Op == OpSend && first.Envelope.Group() != "":
		if q, _ := m.peekDestination(first, m.nowMs); q != nil && q.groups.len() >= manyGroups {
			for i := range keys {
				keys[i] = FingerprintOf(commands[i].Envelope.GroupKey())
			}
			q.groups.members.ends.Prefetch(keys[:])
		}
	}
}
