package propose

import "slices"

// commandQueue holds the commands that wait to be put into a log entry or, on a follower, into a frame
// that forwards them to the leader. Its owner must synchronize access.
type commandQueue struct {
	items     []*Item
	commands  int // the number of commands; an item that bundles n sends or acks counts as n (see [fsm.Bundled])
	bytes     int
	copyBytes int         // the part of the bytes field that [Item.Charge] added for copies of published messages
	express   int         // the number of items in the express lane
	limiter   byteLimiter // The owner must report the end of each batch to it.
}

// fits reports whether the queue can take an item. An empty queue takes an item of any size.
//
// The size of a publish includes the extra copies that it stores in subscribed queues (see [Item.Charge]).
// These copies have their own budget of maxBytes, so that they do not displace other commands. The copies
// of a publish fit as long as some of that budget is left, even if they exceed it. Otherwise a publish
// with many copies would have to wait until the queue is empty.
func (q *commandQueue) fits(i *Item, maxBytes int) bool {
	tooManyCopies := i.copyBytes > 0 && q.copyBytes >= maxBytes
	if tooManyCopies || i.lane == laneClosed {
		return false
	}
	maxCommands := maxQueueCommands
	if !i.cmd.Stores() { // Consumers still find room when sends have filled the queue.
		maxCommands += maxBatchCommands
		maxBytes += MaxBatchBytes
	}
	hasRoom := q.commands+i.cmd.Len() <= maxCommands && q.bytes-q.copyBytes+i.encodedBytes() <= maxBytes
	return hasRoom || len(q.items) == 0
}

func (q *commandQueue) hasOrdinary() bool { return q.express < len(q.items) }

func (q *commandQueue) push(i *Item) {
	q.items = append(q.items, i)
	q.count(i, 1)
	i.mark = q.limiter.enter(i)
}

func (q *commandQueue) count(i *Item, sign int) {
	q.commands += sign * i.cmd.Len()
	q.bytes += sign * i.bytes()
	q.copyBytes += sign * i.copyBytes
	if i.lane == laneExpress {
		q.express += sign
	}
}

// dropWithdrawn removes the oldest items if their callers have withdrawn them. No request accounts for their memory
// any longer, and they are no part of the backlog.
func (q *commandQueue) dropWithdrawn() {
	for len(q.items) > 0 && q.items[0].state.Load() == itemWithdrawn {
		i := q.items[0]
		q.items[0] = nil
		q.items = q.items[1:]
		q.count(i, -1)
		q.limiter.abandon(i.mark)
		i.leave()
	}
}

// drain empties the queue and returns its items. It does not claim them with [Item.take], so they may
// include items whose callers have withdrawn them.
func (q *commandQueue) drain() []*Item {
	items := q.items
	for _, i := range items {
		q.limiter.abandon(i.mark)
	}
	*q = commandQueue{limiter: q.limiter}
	return items
}

// batch holds commands that are sent together: in one log entry, or in one network message (a frame) that
// a follower forwards to the leader.
type batch struct {
	items    []*Item
	bytes    int
	commands int // the number of commands, counting each command of a bundle separately
	express  int // the number of items of the express lane
	mark     arrival
}

func (b *batch) hasOrdinary() bool { return b.express < len(b.items) }

// add moves an item into the batch, or drops the item if its caller has withdrawn it. It reports false if
// the item does not fit into the batch.
func (b *batch) add(from *commandQueue, i *Item, maxBytes int) bool {
	size := i.bytes()
	if b.commands+i.cmd.Len() > maxBatchCommands || len(b.items) > 0 && b.bytes+size > maxBytes {
		return false
	}
	from.count(i, -1)
	if !i.take() {
		from.limiter.abandon(i.mark)
		i.leave()
		return true
	}
	b.mark.add(i.mark)
	b.items = append(b.items, i)
	b.bytes += size
	b.commands += i.cmd.Len()
	if i.lane == laneExpress {
		b.express++
	}
	return true
}

// take removes the oldest commands from the queue, as many as fit into one batch.
func (q *commandQueue) take() (b batch) {
	b.items = make([]*Item, 0, min(len(q.items), maxBatchCommands))
	q.fill(&b)
	return b
}

// fill moves the oldest commands into a batch, as many as fit, and reports whether there were any.
func (q *commandQueue) fill(b *batch) bool {
	n, maxBytes := 0, 2*MaxBatchBytes // Even a full-sized command fits behind those that have overtaken it.
	for n < len(q.items) && b.add(q, q.items[n], maxBytes) {
		n, maxBytes = n+1, MaxBatchBytes
	}
	clear(q.items[:n])
	if n == len(q.items) {
		q.items = q.items[:0]
	} else {
		q.items = q.items[n:]
	}
	return n > 0
}

// takeExpress removes a batch of the express lane from the queue, even if ordinary commands are ahead of it.
// Commands that were submitted in one DoAll call keep their order. Commands of different calls may be
// reordered, because the calls are concurrent: neither caller has had a response.
func (q *commandQueue) takeExpress() (b batch) {
	if q.express == 0 {
		return b
	}
	passed, full := make(map[CallID]bool), false
	q.items = slices.DeleteFunc(q.items, func(i *Item) bool {
		switch {
		case full || i.call != (CallID{}) && passed[i.call]:
			return false
		case i.lane != laneExpress:
			passed[i.call] = true
			return false
		}
		full = !b.add(q, i, MaxBatchBytes)
		return !full
	})
	return b
}
