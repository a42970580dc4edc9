package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

// This file waits for messages to end. fsm/RESULTS.md has the design.

const (
	// awaitedBytes is the memory that a wait holds for each of its messages.
	awaitedBytes = 768
	// followTime is how long a wait goes on following a long chain of stages after its own time is over.
	followTime = time.Second
)

// problemLeftWait ends a wait whose client has left. That is routine, so it must not count as a failure of the cluster.
var problemLeftWait = &problem{status: http.StatusRequestTimeout, outcome: outcomeClientGone,
	message: "The client closed its connection while the request waited. Nothing was changed. Keep the connection open until the response."}

// awaited is one message of a wait.
type awaited struct {
	ref     fsm.Ref // where the next look begins
	status  fsm.Status
	problem *problem // set if the request may not ask for the message
	movedOn bool     // whether ref differs from what the client has named
	isOwn   bool     // whether the client has shown that it sent the message
}

func (a *awaited) ended() bool { return a.problem != nil || a.status.Ended() }

// update gives a message a new status. The next look begins at its place, because the rows before that may expire first.
func (c *request) update(a *awaited, s fsm.Status) {
	if a.problem = c.authorizeHolder(s.Queue); a.problem != nil {
		return
	}
	if a.status.First != (fsm.MessageID{}) {
		s.First = a.status.First
	}
	a.status = s
	a.movedOn = a.movedOn || a.ref.Queue != "" || s.ID != s.First
	a.ref = fsm.Ref{ID: s.ID}
}

// newAwaited returns a message that has not been looked at.
func newAwaited(ref fsm.Ref, p *problem) awaited {
	return awaited{ref: ref, problem: p, status: fsm.Status{Finished: fsm.Finished{Stage: fsm.StageWaiting}}}
}

// ownAwaited is like [newAwaited] for a message that the client has sent.
func ownAwaited(id fsm.MessageID) awaited {
	a := newAwaited(fsm.Ref{ID: id}, nil)
	a.isOwn = true
	return a
}

func waitForResults(c *request) *problem {
	if !c.loadSealer() {
		return unreadable(fsm.ErrNoState)
	}
	items, p := decodeItems(c, batch.DecodeAwaited)
	if p != nil {
		return p
	}
	if p := c.holdMore(int64(len(items)) * awaitedBytes); p != nil {
		return p
	}
	all := make([]awaited, len(items))
	for i := range items {
		all[i] = c.awaitedOfItem(&items[i])
	}
	if p := c.awaitEnd(all); p != nil {
		return p
	}
	statuses, p := c.statusesOf(all)
	if p != nil {
		return p
	}
	c.items = len(statuses)
	c.respondJSON(http.StatusOK, page[statusJSON]{Items: statuses})
	return nil
}

func (c *request) awaitedOfItem(item *batch.Awaited) awaited {
	switch {
	case item.Err != nil:
		return newAwaited(fsm.Ref{}, problemOfInput(item.Err))
	case item.ID != "":
		return c.awaitedOf(item.ID, c.requireResultScope)
	}
	return newAwaited(fsm.Ref{Queue: item.Queue, Key: item.Key}, cmp.Or(c.requireResultScope(), c.authorizeQueues(item.Queue)))
}

func sendAndWait(c *request) *problem {
	if !c.loadSealer() {
		return problemNoState
	}
	keeps, p := c.queueKeepsResults()
	if p != nil {
		return p
	}
	if !keeps {
		return problemNoResults("The queue " + c.queue + " keeps no results, so the message was not stored")
	}
	command, p := c.newSend()
	if p != nil {
		return p
	}
	result, p := c.propose(command)
	if p != nil {
		return p
	}
	c.setMessageID(result.ID)
	c.send.Payload = ""
	if result.Code == fsm.CodeDuplicate {
		c.outcome = outcomeDuplicate
	}
	c.respondStored(result.ID)
	return nil
}

// respondStored waits for the message of a send. An error would hide its id, so a wait that fails counts as timed out.
func (c *request) respondStored(id fsm.MessageID) {
	all := []awaited{ownAwaited(id)}
	out := briefStatus(id, fsm.StageWaiting)
	if c.awaitEnd(all) == nil {
		if statuses, p := c.statusesOf(all); p == nil && statuses[0].Status == http.StatusOK {
			out = statuses[0]
		}
	}
	if out.State == stageNames[fsm.StageWaiting] || out.State == stageNames[fsm.StageRunning] {
		out.Status = http.StatusAccepted
		out.ResultToken = c.nextRef(&all[0])
		out.Message = "The message is stored and has not finished. To wait longer, send its resultToken as the id of an item to POST /v1/spools/" + c.spool + "/wait."
	}
	c.respondJSON(out.Status, out)
}

// awaitEnd updates the statuses until enough have ended, or the request's time is over.
func (c *request) awaitEnd(all []awaited) *problem {
	until := time.Now().Add(time.Duration(c.query.waitSeconds) * time.Second)
	c.payload = "" // Other requests may need the memory of the body long before the wait ends.
	c.bodyMemory.Set(0)
	c.itemMemory.Set(0)
	if p := c.catchUp(); p != nil {
		return p
	}
	s := c.newSleeper()
	s.nextAt = until
	for {
		leave := c.look(all, s.wake)
		isFollowing := slices.ContainsFunc(all, func(a awaited) bool { return a.problem == nil && a.status.Stage.LeadsOn() })
		if isFollowing && time.Since(until) < followTime {
			leave()
			continue
		}
		if c.hasWaitedEnough(all) || !time.Now().Before(until) {
			leave()
			return nil
		}
		err := s.sleepRevocably()
		leave()
		if p := c.afterSleep(err); p != nil {
			return p
		}
	}
}

// look updates the statuses that have not ended, and watches them until the caller calls leave.
func (c *request) look(all []awaited, wake func()) (leave func()) {
	var refs []fsm.Ref
	for i := range all {
		if !all[i].ended() {
			refs = append(refs, all[i].ref)
		}
	}
	statuses, leave := c.s.broker.Watch(c.spool, refs, wake)
	for i := range all {
		if !all[i].ended() {
			c.update(&all[i], statuses[0])
			statuses = statuses[1:]
		}
	}
	return leave
}

func (c *request) hasWaitedEnough(all []awaited) bool {
	ended := 0
	for i := range all {
		if all[i].ended() {
			ended++
		}
	}
	return ended == len(all) || ended > 0 && c.query.untilAny
}

// afterSleep returns the problem that ends a wait, given the error of its sleep.
func (c *request) afterSleep(err error) *problem {
	switch err {
	case errRevokedWait:
		return problemNoRequestMemory
	case errDraining:
		return problemShuttingDown
	case errGone:
		return problemLeftWait
	}
	c.admission = c.newAdmission(time.Now()) // The sleep was no wait for admission.
	if p := c.authorizeAgain(); p != nil {
		return p
	}
	if c.s.broker.Ready() != nil { // A node that is cut off must send its waiters elsewhere.
		return c.catchUp()
	}
	return nil
}

// catchUp makes the reads of this node's own state linearizable from now on.
func (c *request) catchUp() *problem {
	ctx, cancel := context.WithTimeout(c.permitted(context.Background()), brokerTimeout)
	defer cancel()
	if err := c.s.broker.CatchUp(ctx); err != nil {
		return unreadable(err)
	}
	return nil
}
