package httpapi

import (
	"net/http"
	"strconv"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// settle handles the operations that change one message, such as ack and renew. The request identifies the
// message by its lease, or by a handle, which refers to a message in any state (see [fsm.Token]).
func settle(c *request) *problem {
	if c.op.command == fsm.OpRelease {
		// Both /release and /take-back use OpRelease, which needs a lease token. The caller of /take-back ends
		// another consumer's lease, so it has only a handle, a token that identifies the message without leasing
		// it. Treat that handle as a lease token.
		c.token.Sort = fsm.Lease
	}
	if c.token.Sort == fsm.Handle && c.query.given&paramRepeatable.bit() != 0 {
		return badRequest("The query parameter repeatable requires %s and cannot be used with %s", headerLease, headerHandle)
	}
	c.traceQueueOf(c.token)
	result, p := c.do(&fsm.Command{
		Op: c.op.command, Spool: c.spool, Token: c.token, Reason: c.reason,
		DelaySeconds: c.send.DelaySeconds, HasDelay: c.hasDelay && c.op.command == fsm.OpNack,
		LeaseSeconds: uint32(c.query.leaseSeconds), HasLease: c.query.leaseSeconds > 0,
		Repeatable: c.query.repeatable, RestartRetention: c.query.restartRetention, KeepRetention: c.op.name == "postpone",
		RunNow: c.op.name == "run_now", KeepPlace: c.op.name == "release" && c.prefers(preferPlace),
		Guard: c.op.command == fsm.OpRenew && c.wantsGuard(), Payload: c.payload, HasResult: c.op.name == "ack_with_result",
	})
	if p != nil {
		return p
	}
	c.messageID = fsm.MessageID{Queue: c.token.Queue, Message: c.token.Message}
	if c.op.command == fsm.OpRenew {
		c.setLeaseEnd(&result)
	}
	c.respond(http.StatusNoContent)
	return nil
}

// preferPlace is the value of the Prefer header with which a consumer returns messages that it has fetched ahead.
const preferPlace = "keep-place"

func inspect(c *request) *problem {
	// Each request gets its own copy of a payload that is compressed or on disk.
	if !c.responseMemory.Grow(c.s.maxPayloadBytes, c.s.maxPayloadBytes, c.admission.Deadline) {
		return problemOfError(errNoMemory)
	}
	result, p := c.read(fsm.Query{Kind: fsm.QueryInspect, Token: c.token, Follow: c.op.name == "preview"})
	c.responseMemory.Set(int64(len(result.Payload) + result.Envelope.Len()))
	if p != nil {
		return p
	}
	m := &result.Messages[0]
	c.setMessageID(m.ID)
	c.setSQSMessageID(&result)
	c.set(headerState, stateNames[m.State])
	c.set(headerRetries, strconv.FormatUint(uint64(m.Retries), 10))
	c.setTime(headerCreatedAt, m.CreatedAtMs)
	c.setTime(headerExpiresAt, m.ExpiresAtMs)
	if m.State == fsm.StateDelayed {
		c.setTime(headerVisibleAt, m.VisibleAtMs)
	}
	c.setTime(headerLeaseExpiresAt, m.LeaseExpiresAtMs)
	c.setTrace(result.Trace)
	c.setMetadata(result.Envelope, format.Reason(m.Reason, m.Failure), m.Origin, m.Publication, m.Priority)
	c.setIdentity(format.IdentityOf(result.StableID, m.First))
	c.noteSQSFields(result.Envelope, m.Publication)
	c.keepOnly(len(result.Payload))
	_ = c.respondBody(http.StatusOK, typePayload, result.Payload)
	return nil
}
