package fsm

import (
	"cmp"
	"strconv"
)

// MessageID identifies a message by its queue's number in the cluster and its own number in the queue.
// Both numbers start at 1.
type MessageID struct {
	Queue   uint64
	Message uint64
}

// String returns the id as the API shows it.
func (id MessageID) String() string {
	return strconv.FormatUint(id.Queue, 10) + "-" + strconv.FormatUint(id.Message, 10)
}

// Compare orders ids by queue, and then by message.
func (id MessageID) Compare(other MessageID) int {
	return cmp.Or(cmp.Compare(id.Queue, other.Queue), cmp.Compare(id.Message, other.Message))
}
