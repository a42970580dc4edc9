package httpapi

import (
	"net/http"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// cancelMessage discards the last stage of a message by its handle. The handle is stale if the message has changed
// since it was found, and the search then begins again.
func cancelMessage(c *request) *problem {
	if !c.loadSealer() {
		return problemNoState
	}
	all := []awaited{c.awaitedOf(c.query.reference, c.requireReceiveScope)}
	if p := all[0].problem; p != nil {
		return p
	}
	s := &all[0].status
	for began := time.Now(); time.Since(began) < brokerTimeout; {
		if p := c.findLastStage(all); p != nil {
			return p
		}
		c.messageID = s.ID
		if s.Stage == fsm.StageWaiting || s.Stage == fsm.StageRunning {
			result, p := c.do(&fsm.Command{Op: fsm.OpDiscard, Spool: c.spool, Token: fsm.Token{Sort: fsm.Handle, Queue: s.ID.Queue, Message: s.ID.Message, Moves: s.Moves}})
			if result.Code == fsm.CodeStaleToken {
				continue
			}
			if p != nil {
				return p
			}
			s.Stage = fsm.StageCancelled
		}
		if !s.Stage.LeadsOn() {
			return c.respondEnded(s)
		}
	}
	return unavailable(fsm.NotAppliedError("the message changed its state each time before it could be cancelled"))
}

// respondEnded responds with the status of a message, and with its result if it has succeeded. It leaves out the
// progress, because an error in reading that would hide a cancellation.
func (c *request) respondEnded(s *fsm.Status) *problem {
	out := statusOf(s)
	if s.Stage == fsm.StageSucceeded && s.HasOutput {
		if p := c.reserveResponse(outputCopies * int64(s.OutputBytes())); p != nil {
			return p
		}
		if c.s.broker.LoadOutput(s) != nil {
			return problemResultUnreadable
		}
		out.setOutput(s)
		c.disclosed = []string{format.ID(s.ID)}
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}

// findLastStage updates the status of one message. A queue that keeps no results still has its trail.
func (c *request) findLastStage(one []awaited) *problem {
	if p := c.catchUp(); p != nil {
		return p
	}
	a := &one[0]
	statuses, leave := c.s.broker.Watch(c.spool, []fsm.Ref{a.ref}, func() {})
	leave()
	c.update(a, statuses[0])
	switch s := &a.status; {
	case a.problem != nil:
		return a.problem
	case s.Code == fsm.CodeMessageNotFound:
		return problemMessageNotFound
	case s.Code == fsm.CodeResultsDisabled && s.Stage == fsm.StageGone:
		return c.completeFromTrail(a)
	}
	return nil
}

// stagesOfEndings has the stages that a trail can tell. Its ack may have been an ack-and-send.
var stagesOfEndings = map[fsm.Ending]fsm.Stage{
	fsm.EndedDiscarded: fsm.StageCancelled, fsm.EndedExpired: fsm.StageExpired, fsm.EndedReplaced: fsm.StageReplaced,
}

func (c *request) completeFromTrail(a *awaited) *problem {
	result, p := c.follow([]fsm.MessageID{a.status.ID}, false)
	if p != nil || len(result.Found) == 0 {
		return p
	}
	last := &result.Found[len(result.Found)-1]
	isDeadLetter := last.Origin != nil && last.Origin.DeadLettered
	switch stage, known := stagesOfEndings[last.Ended.How]; {
	case known:
		a.status.Stage = stage
	case isDeadLetter:
		a.status.Stage = fsm.StageFailed
	case last.State != fsm.AnyState:
		a.status.Stage = fsm.StageMoved
		a.ref = fsm.Ref{ID: last.ID}
	}
	return nil
}
