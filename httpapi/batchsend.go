package httpapi

import (
	"cmp"
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

// sendBatch stores messages in the queue that the URL path names, or publishes them to the topic that it
// names.
func sendBatch(c *request) *problem {
	if p := c.prepareSendTokens(); p != nil {
		return p
	}
	encoding := batch.ForContentType(c.r.Header["Content-Type"])
	items, p := decodeItems(c, encoding.DecodeSends)
	if p != nil {
		return p
	}
	if p := c.authorizeProvenance(items); p != nil {
		return p
	}
	if p := c.completeItems(items); p != nil {
		return p
	}
	if p := c.refuseLosses(func() (lossesJSON, *problem) { return c.lossesOfSends(items) }); p != nil {
		return p
	}
	call, p := c.readCall(len(items))
	if p != nil {
		return p
	}
	b := c.planSends(items, &call)
	reportsCopies := c.topic != "" && (b.ordered == nil || c.s.broker.Rules() >= fsm.OrderedCopies)
	return c.runBatch(b, encoding, func(item int, r *fsm.Result) batch.Result {
		result := c.storedItem(r, reportsCopies)
		result.ResultToken = c.resultTokenFor(r)
		result.Handle = c.handleFor(r, call.name != nil && !items[item].Keyed)
		return result
	})
}

// ackAndSendBatch makes an ack-and-send of each item. The items have different leases, so none depends on another.
func ackAndSendBatch(c *request) *problem {
	if !c.loadSealer() {
		return problemNoState
	}
	encoding := batch.ForContentType(c.r.Header["Content-Type"])
	items, p := decodeItems(c, encoding.DecodeAckAndSends)
	if p != nil {
		return p
	}
	if p := c.completeItems(items); p != nil {
		return p
	}
	b := newBatchPlan(len(items))
	for i := range items {
		command := c.addLeased(b, i, items[i].Lease, items[i].Err)
		if command == nil {
			continue
		}
		command.Op = fsm.OpAckAndSend
		command.Queue = c.queue
		command.Topic = c.topic
		command.Repeatable = c.query.repeatable
		items[i].Fill(command)
	}
	return c.runBatch(b, encoding, func(_ int, r *fsm.Result) batch.Result { return c.storedItem(r, c.topic != "") })
}

// completeItems checks the size of each message, and adds what the request's headers say about it.
func (c *request) completeItems(items []batch.Send) *problem {
	trace := c.senderTrace()
	for i := range items {
		item := &items[i]
		if item.Err != nil {
			continue
		}
		if p := c.checkSize(&item.Send); p != nil {
			item.Err = p
			continue
		}
		addProvenance(item)
		item.Trace = cmp.Or(item.Trace, trace)
	}
	return c.keyItems(items)
}

// storedItem returns the outcome of a message that is stored, now or by an earlier request.
func (c *request) storedItem(r *fsm.Result, reportsCopies bool) batch.Result {
	c.warnIfUngrouped(r)
	if r.Code == fsm.CodeDuplicate {
		return batch.Result{Status: http.StatusOK, ID: r.ID}
	}
	return batch.Result{Status: http.StatusCreated, ID: r.ID, HasCopies: reportsCopies, Copies: r.Copies()}
}

// planSends builds the commands of a send-batch. All items of one group become a single command, at
// the position of the group's first item. The cluster therefore cannot reject one item and still store
// a later item of that group.
func (c *request) planSends(items []batch.Send, call *namedCall) *batchPlan {
	b := newBatchPlan(len(items))
	fill := func(command *fsm.Command, i int) {
		command.Op, command.Spool, command.Queue, command.Topic = fsm.OpSend, c.spool, c.queue, c.topic
		items[i].Fill(command)
		call.mark(command, i)
	}
	groups := groupItems(items)
	for i := range items {
		switch item, members := &items[i], groups[items[i].GroupKey]; {
		case item.Err != nil:
			b.reject(i, problemOfInput(item.Err))
		case len(members) <= 1:
			fill(b.add(i), i)
		case members[0] == i:
			sends := make([]fsm.Command, len(members))
			for n, member := range members {
				fill(&sends[n], member)
			}
			*b.add(i) = fsm.SendInOrder(sends)
			if b.ordered == nil {
				b.ordered = make(map[int][]int)
			}
			b.ordered[i] = members
		}
	}
	return b
}

// groupItems returns the item indexes of each message group, by its key. If a group has an invalid item, that group's
// list ends before the item. groupItems then sets an error on the group's later items, so that they are
// rejected too.
func groupItems(items []batch.Send) (groups map[string][]int) {
	var broken map[string]bool
	for i := range items {
		item := &items[i]
		if item.GroupKey == "" {
			continue
		}
		if groups == nil {
			groups, broken = make(map[string][]int), make(map[string]bool)
		}
		switch {
		case broken[item.GroupKey]:
			item.Err = cmp.Or[error](item.Err, problemPredecessorFailed)
		case item.Err != nil:
			broken[item.GroupKey] = true
		default:
			groups[item.GroupKey] = append(groups[item.GroupKey], i)
		}
	}
	return groups
}
