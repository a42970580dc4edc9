package sqs

import "github.com/spoolraft/spoolraft/fsm"

// A FIFO message has one deduplication key for each scope: that of its group, and that of the whole queue or
// topic. A send stores the key of the scope in force, and also looks up the other. A retry is therefore
// recognized even if the scope has changed since the first attempt, or if one of the two nodes has not learned
// of the change.

// wideDomain sets some queue-wide keys apart from the keys of the native API, as [retryDomain] does.
const wideDomain = "sqs queue scope"

// fifoKeys holds the two keys of a message. The zero value stands for a key that is not looked up.
type fifoKeys struct{ group, wide fsm.Fingerprint }

// keysOf returns the keys of a message. The wide key is the one that the native API derives from the same string.
func keysOf(group, dedupID string) fifoKeys {
	return fifoKeys{fsm.FingerprintOf(string(appendField(nil, group)) + dedupID), fsm.FingerprintOf(dedupID)}
}

func (c *Call) setKeys(command *fsm.Command, keys fifoKeys, byGroup bool) {
	key, other := keys.wide, keys.group
	if byGroup {
		key, other = other, key
	}
	command.Keyed, command.Key = true, key
	if c.Rules >= fsm.OtherKeys {
		command.OtherKey = other
	}
}

// setQueueKeys gives a send to a FIFO queue its keys.
func (c *Call) setQueueKeys(command *fsm.Command, q queue, group, dedupID string) {
	keys, byGroup := keysOf(group, dedupID), q.meta.text(attrDedupScope) == "messageGroup"
	if c.Rules < fsm.OtherKeys { // The nodes of earlier releases use the scope at creation, and all must agree.
		byGroup = q.meta.DedupByGroup
	}
	if q.meta.DedupByGroup { // In such a queue, a native send has never hidden an SQS message with the same id.
		keys.wide = fsm.FingerprintOf(string(appendField(appendField(nil, wideDomain), dedupID)))
	}
	c.setKeys(command, keys, byGroup)
}

// setTopicKeys gives a publish to a FIFO topic its keys.
func (c *Call) setTopicKeys(command *fsm.Command, t topic, group, dedupID string) {
	keys, byGroup := keysOf(group, dedupID), t.meta.topicDedupsByGroup()
	if byGroup && !t.meta.ScopeChanged { // Only a native publish can have stored the wide key.
		keys.wide = fsm.Fingerprint{}
	}
	c.setKeys(command, keys, byGroup)
}

func (m *metadata) topicDedupsByGroup() bool {
	return m.Attributes[attrThroughputScope] == "MessageGroup"
}
