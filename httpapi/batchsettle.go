package httpapi

import (
	"net/http"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/receipt"
)

func settleBatch(c *request) *problem {
	if !c.loadSealer() {
		return problemNoState
	}
	encoding := batch.ForContentType(c.r.Header["Content-Type"])
	items, p := decodeItems(c, encoding.DecodeSettlements)
	if p != nil {
		return p
	}
	b := c.planSettlements(items, c.query.repeatable)
	c.traceQueueOfAll(b.commands)
	hasRemaining := false
	return c.runBatch(b, encoding, func(_ int, r *fsm.Result) batch.Result {
		if isFirstDeadline := r.LeaseExpiresAtMs != 0 && !hasRemaining; isFirstDeadline { // Only a renewal has a deadline.
			c.setLeaseRemaining(r, r.LeaseExpiresAtMs)
			hasRemaining = true
		}
		return batch.Result{Status: http.StatusNoContent, LeaseExpiresAtMs: r.LeaseExpiresAtMs}
	})
}

func (c *request) planSettlements(items []batch.Settlement, repeatable bool) *batchPlan {
	b := newBatchPlan(len(items))
	keepsPlace := c.prefers(preferPlace)
	guards := c.wantsGuard()
	for i := range items {
		item := &items[i]
		if int64(len(item.Payload)) > c.s.maxPayloadBytes {
			item.Err = problemTooLarge("result or progress", c.s.maxPayloadBytes)
		}
		command := c.addLeased(b, i, item.Lease, item.Err)
		if command == nil {
			continue
		}
		command.Op, command.DelaySeconds = item.Op, item.DelaySeconds
		command.HasDelay, command.Reason = item.HasDelay && item.Op == fsm.OpNack, item.Reason
		command.HasLease, command.LeaseSeconds = item.LeaseSeconds > 0, item.LeaseSeconds
		command.Repeatable = repeatable && item.Op != fsm.OpRenew && item.Op != fsm.OpReport
		command.Payload = item.Payload
		command.HasResult = item.HasPayload && item.Op == fsm.OpAck
		command.KeepRetention = item.Postpones
		command.KeepPlace = item.Op == fsm.OpRelease && !item.Postpones && keepsPlace
		command.Guard = item.Op == fsm.OpRenew && guards
	}
	return b
}

// addLeased returns a new command for an item's lease. It rejects the item and returns nil if that is invalid.
func (c *request) addLeased(b *batchPlan, item int, lease string, invalid error) *fsm.Command {
	if invalid != nil {
		b.reject(item, problemOfInput(invalid))
		return nil
	}
	token, err := c.sealer.Open(fsm.Lease, receipt.Token(lease))
	if err != nil {
		b.reject(item, problemInvalidToken)
		return nil
	}
	if p := c.authorizeToken(token); p != nil {
		b.reject(item, p)
		return nil
	}
	command := b.add(item)
	command.Spool = c.spool
	command.Token = token
	return command
}
