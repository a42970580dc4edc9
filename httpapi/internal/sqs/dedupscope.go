package sqs

import (
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// A FIFO message has one deduplication key for each scope: that of its group, and that of the whole queue or
// topic. A send stores the key of the scope in force, and names the other in its [fsm.KeyScope].

// fifoScope says how a queue or topic deduplicates.
type fifoScope struct {
	byGroup bool
	// unmarkedWide is set if a wide key without a group's mark may be that of an SQS message in the same group,
	// which was stored without a [fsm.KeyScope].
	unmarkedWide bool
	revision     uint64
}

func scopeOfQueue(q queue) fifoScope {
	byGroup := q.meta.text(attrDedupScope) == "messageGroup"
	return fifoScope{byGroup: byGroup, unmarkedWide: !q.meta.DedupByGroup, revision: q.Metadata.Revision}
}

func scopeOfTopic(t topic) fifoScope {
	return fifoScope{byGroup: t.meta.Attributes[attrThroughputScope] == "MessageGroup", revision: t.Metadata.Revision}
}

// setKeys gives a send its keys. The wide key is the one that the native API derives from the same string.
func setKeys(command *fsm.Command, s fifoScope, group, dedupID string) {
	key, other := fsm.FingerprintOf(dedupID), fsm.FingerprintOf(string(appendField(nil, group))+dedupID)
	if s.byGroup {
		key, other = other, key
	}
	command.Keyed, command.Key = true, key
	command.Scope = &fsm.KeyScope{OtherKey: other, Unmarked: !s.byGroup || s.unmarkedWide, Revision: s.revision}
}

// inCurrentScope calls store until the cluster has taken no item for a duplicate by outdated metadata. The
// items that an earlier call has stored are duplicates in the next.
func (c *Call) inCurrentScope(items []item, store func([]item) (bool, *wire.Error)) (keyed bool, err *wire.Error) {
	for {
		c.outdated = false
		if keyed, err = store(items); !c.outdated {
			return keyed, err
		}
		if !c.hasTime() {
			return keyed, wire.ErrUnconfirmed
		}
		c.distrustsLocal, c.Duplicates = true, 0
		for i := range items {
			items[i].err = nil
		}
	}
}
