package propose

import (
	"sync/atomic"

	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/fsm"
)

// Item is a command that is waiting to be appended to the log. The code that owns an item must submit it
// to the batcher or forwarder, or call [Item.Resolve] or [Item.Refuse].
type Item struct {
	cmd   *fsm.Command
	to    sink
	slot  int // the number by which the receiver of the outcome (the field "to") identifies the command
	call  CallID
	held  heldKeys
	span  trace.Span // nil if the command is not traced
	state atomic.Int32
	kind  kind // set when the item is submitted, like its lane
	lane  lane
	mark  arrival

	copyBytes int     // see [Item.Charge]
	ledger    *Ledger // nil unless the cost is entered there
	cost      Cost
}

const (
	itemQueued int32 = iota
	itemTaken        // The command has left the queue, so it may be in a Raft log from now on.
	itemWithdrawn
)

// Command returns the item's command.
func (i *Item) Command() *fsm.Command { return i.cmd }

// Call identifies the call that the item belongs to, unless it [Item.IsAlone].
func (i *Item) Call() CallID { return i.call }

// Replace substitutes c for the item's command. Call it only before the item is submitted.
func (i *Item) Replace(c *fsm.Command) { i.cmd = c }

// Charge adds bytes to the item's size, to account for the extra copies that a publish to a topic
// stores. Call it only before the item is submitted.
func (i *Item) Charge(copyBytes int) { i.copyBytes = copyBytes }

// Resolve gives the caller a result that needs no log entry, unless the caller has given up and withdrawn
// the item. Call it only before the item is submitted.
func (i *Item) Resolve(r fsm.Result) {
	i.leave()
	if i.take() {
		i.settle(r, nil)
	}
}

// Refuse fails an item that was never proposed or forwarded.
func (i *Item) Refuse(err error) {
	i.leave()
	if i.take() {
		i.settle(fsm.Result{}, err)
	}
}

// take claims the item so that it can be proposed, or forwarded to the leader. It reports false if the
// caller has withdrawn the item.
func (i *Item) take() bool { return i.state.CompareAndSwap(itemQueued, itemTaken) }

// withdraw cancels a queued item. It reports false if the item is no longer queued.
func (i *Item) withdraw() bool { return i.state.CompareAndSwap(itemQueued, itemWithdrawn) }

func (i *Item) settle(r fsm.Result, err error) {
	i.endSpan(err)
	i.to.settle(i.slot, r, err)
}

// bytes returns how much the item counts toward the size limit of a log entry or of a frame sent to the
// leader. It includes the extra copies that a publish to a topic stores (see [Item.Charge]), so that the
// limit also bounds the work of applying one entry.
func (i *Item) bytes() int { return i.encodedBytes() + i.copyBytes }

// encodedBytes estimates the length of the item's encoding.
func (i *Item) encodedBytes() int { return commandBytes(i.cmd) }

func commandBytes(c *fsm.Command) int {
	return itemOverheadBytes*(c.Len()+len(c.Sends())) + c.DataBytes() + len(c.Reason)
}

const itemOverheadBytes = 64

// CallID identifies the round of [Dispatcher.DoAll] that a command belongs to. Commands of the same call
// may share a deduplication key without being rejected as concurrent duplicates. A command that is
// submitted alone has the zero CallID.
type CallID struct {
	from   *Receiver // nil if the call was made on this node
	number uint64
}

// sink receives the outcome of each command exactly once.
type sink interface {
	settle(slot int, r fsm.Result, err error)
}

// RefuseAll calls [Item.Refuse] for each item.
func RefuseAll(items []*Item, err error) {
	for _, i := range items {
		i.Refuse(err)
	}
}

// Truncate shortens the item's command, which is a sequence of sends, to its first n messages. The
// argument full describes the node that lacks the capacity for the rest. Once the n messages are stored,
// the caller gets their results in [fsm.Result.Sent], together with a refusal of the rest that names the
// full node.
func (i *Item) Truncate(n int, full *fsm.FullNode) {
	prefix := fsm.SendInOrder(i.cmd.Sends()[:n])
	prefix.Permit = i.cmd.Permit
	i.cmd, i.to = &prefix, &truncatedSend{item: i, whole: i.cmd, to: i.to, full: full}
}

// truncatedSend receives the outcome of an [fsm.OpSendInOrder] that was cut down to its first sends,
// because a node is short of memory or disk space. It passes the outcome on. If the proposed sends
// succeeded, it adds a refusal of the remaining sends.
type truncatedSend struct {
	item  *Item
	whole *fsm.Command
	to    sink
	full  *fsm.FullNode
}

func (t *truncatedSend) settle(slot int, r fsm.Result, err error) {
	t.item.cmd, t.item.to = t.whole, t.to // Restore the whole command, because the item may be retried at another leader.
	if err == nil && r.Code == fsm.CodeOK {
		sent := r.Sent
		r = t.full.Refusal()
		r.Sent = sent
	}
	t.to.settle(slot, r, err)
}
