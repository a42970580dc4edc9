package propose

import "github.com/spoolraft/spoolraft/fsm"

// kind says how much a call delays the calls behind it. A call may overtake those of a larger kind; see [byteLimiter.overtakes].
type kind uint8

const (
	kindSmall         kind = iota // any other call
	kindConsumerBatch             // a receive or an ack of at least batchMessages messages
	kindSendBatch                 // a call that stores more than sendBatchBytes
	kindLarge                     // a command whose messages have more than largeMessageBytes on average
)

const (
	batchMessages     = 32
	sendBatchBytes    = 32 << 10
	largeMessageBytes = 8 << 10
)

// kindOf returns the kind of one of a call's commands, given the bytes that the whole call stores.
func kindOf(i *Item, storedBytes int) kind {
	messages := i.cmd.Len()
	receivesMany := i.cmd.Op == fsm.OpReceiveMany && i.cmd.Count >= batchMessages
	switch {
	case i.bytes() > largeMessageBytes*messages:
		return kindLarge
	case storedBytes > sendBatchBytes:
		return kindSendBatch
	case storedBytes == 0 && (messages >= batchMessages || receivesMany):
		return kindConsumerBatch
	default:
		return kindSmall
	}
}

// classify sets the kinds of a call's commands, and returns the bytes that the call stores.
func classify(call []*Item) (storedBytes int) {
	for _, i := range call {
		storedBytes += limitedBytes(i)
	}
	for _, i := range call {
		i.kind = kindOf(i, storedBytes)
	}
	return storedBytes
}

// IsAlone reports whether the item is the only command of its call.
func (i *Item) IsAlone() bool { return i.call == CallID{} }

// IsSmallCall reports whether the item is a whole call of the smallest kind. It need not have been submitted.
func (i *Item) IsSmallCall() bool { return i.IsAlone() && kindOf(i, limitedBytes(i)) == kindSmall }
