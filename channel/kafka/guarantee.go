package kafka

import "errors"

// These are the reasons why a channel is not exactly-once.
var (
	errNotOneEntry = errors.New("its steps are not a single enqueue or publish, or its keys are not in the cluster's own store")
	errNoTopicIDs  = errors.New("the brokers report no topic IDs, which need Kafka 2.8 or later")
)

// whyAtLeastOnce returns why steps can run twice for a record, or nil if the channel is exactly-once.
func (i *ingress) whyAtLeastOnce() error {
	switch {
	case i.in.Read == nil:
		return errNotOneEntry
	case i.lacksTopicIDs.Load():
		return errNoTopicIDs
	}
	return nil
}

// noteGuarantee updates the channel's guarantee from Kafka's metadata, and logs when it becomes
// at-least-once. The caller holds the mutex of [lastCheck].
func (i *ingress) noteGuarantee(m metadata) {
	lacksIDs := false
	for _, name := range m.available() {
		lacksIDs = lacksIDs || m.topics[name].ID == noTopicID
	}
	i.lacksTopicIDs.Store(lacksIDs)
	why := i.whyAtLeastOnce()
	switch {
	case why == nil, errors.Is(why, i.lastCheck.atLeastOnce):
	case errors.Is(why, errNotOneEntry):
		i.in.Logger.Info("a channel delivers Kafka records at least once", "reason", why)
	default:
		i.in.Logger.Warn("a channel has fallen back from exactly-once to at-least-once, so a crash can repeat Kafka records", "reason", why)
	}
	i.lastCheck.atLeastOnce = why
}
