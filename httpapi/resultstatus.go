package httpapi

import (
	"net/http"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// statusJSON is the status of a message, or an item's error. Fields that do not apply are omitted.
type statusJSON struct {
	Status      int     `json:"status,omitempty"`
	ID          string  `json:"id,omitempty"`
	LastID      string  `json:"lastId,omitempty"`
	Queue       string  `json:"queue,omitempty"`
	State       string  `json:"state,omitempty"`
	Tenant      string  `json:"tenant,omitempty"`
	Attempts    *uint32 `json:"attempts,omitempty"`
	CreatedAt   string  `json:"createdAt,omitempty"`
	StartedAt   string  `json:"startedAt,omitempty"`
	FinishedAt  string  `json:"finishedAt,omitempty"`
	ExpiresAt   string  `json:"expiresAt,omitempty"`
	FailedBy    string  `json:"failedBy,omitempty"`
	Reason      string  `json:"reason,omitempty"`
	NextID      string  `json:"nextId,omitempty"`
	ResultToken string  `json:"resultToken,omitempty"`

	Result         *string `json:"result,omitempty"`
	ResultBase64   []byte  `json:"resultBase64,omitempty"`
	Progress       *string `json:"progress,omitempty"`
	ProgressBase64 []byte  `json:"progressBase64,omitempty"`
	ResultBytes    uint32  `json:"resultBytes,omitempty"` // only in a listing
	Omitted        bool    `json:"omitted,omitempty"`

	Kind    string `json:"kind,omitempty"`
	Message string `json:"message,omitempty"`
}

var stageNames = [...]string{
	fsm.StageWaiting: "waiting", fsm.StageRunning: "running", fsm.StageSucceeded: "succeeded", fsm.StageFailed: "failed",
	fsm.StageCancelled: "cancelled", fsm.StageExpired: "expired", fsm.StageReplaced: "replaced",
	fsm.StageContinued: "continued", fsm.StageMoved: "moved", fsm.StageGone: "gone",
}

func briefStatus(id fsm.MessageID, stage fsm.Stage) statusJSON {
	return statusJSON{Status: http.StatusOK, ID: format.ID(id), State: stageNames[stage]}
}

func failedItem(p *problem) statusJSON {
	return statusJSON{Status: p.status, Kind: p.kind, Message: p.message}
}

// describe adds what a queue knows about one stage of a message.
func (out *statusJSON) describe(queue string, f *fsm.Finished, expiresAtMs int64) {
	out.Queue = queue
	out.State = stageNames[f.Stage]
	if f.Stage == fsm.StageGone {
		return
	}
	out.Tenant = f.Tenant
	out.Attempts = &f.Attempts
	out.CreatedAt = format.OptionalTime(f.CreatedAtMs)
	out.StartedAt = format.OptionalTime(f.StartedAtMs)
	out.FinishedAt = format.OptionalTime(f.FinishedAtMs)
	out.ExpiresAt = format.OptionalTime(expiresAtMs)
	out.FailedBy = format.Failure(f.Failure)
	out.Reason = format.Reason(f.Reason, f.Failure)
	if f.Next != (fsm.MessageID{}) {
		out.NextID = format.ID(f.Next)
	}
}

// statusOf returns a status without its result or progress.
func statusOf(s *fsm.Status) statusJSON {
	if s.Stage.LeadsOn() { // There was no time to follow it to its last stage.
		return briefStatus(s.First, fsm.StageWaiting)
	}
	out := briefStatus(s.First, s.Stage)
	out.describe(s.Queue, &s.Finished, s.ExpiresAtMs)
	if s.ID != s.First {
		out.LastID = format.ID(s.ID)
	}
	return out
}

// setOutput adds the result or the progress in a status, as text if it is valid UTF-8.
func (out *statusJSON) setOutput(s *fsm.Status) {
	text, binary := &out.Progress, &out.ProgressBase64
	if s.Stage == fsm.StageSucceeded {
		text, binary = &out.Result, &out.ResultBase64
	}
	if utf8.ValidString(s.Output) {
		*text = &s.Output
	} else {
		*binary = input.AsBytes(s.Output)
	}
}

// outputCopies is how often an output is in memory: as it is read, and in the growing buffer of the response.
const outputCopies = 3

// statusesOf returns the items of the response to a wait, once it has the memory for them.
func (c *request) statusesOf(all []awaited) ([]statusJSON, *problem) {
	out := make([]statusJSON, len(all))
	var withOutputs []int
	var outputBytes int64
	for i := range all {
		a := &all[i]
		var isFull bool
		out[i], isFull = c.itemOf(a)
		if !isFull || !a.status.HasOutput {
			continue
		}
		more := outputBytes + int64(a.status.OutputBytes())
		out[i].Omitted = len(withOutputs) > 0 && more > c.s.maxDeliveredBytes
		if !out[i].Omitted {
			withOutputs = append(withOutputs, i)
			outputBytes = more
		}
	}
	if p := c.reserveResponse(outputCopies*outputBytes + int64(len(all))*itemBytes); p != nil {
		return nil, p
	}
	for _, i := range withOutputs {
		if s := &all[i].status; c.s.broker.LoadOutput(s) == nil {
			out[i].setOutput(s)
			c.noteOutput(&all[i])
		} else {
			out[i] = failedItem(problemResultUnreadable)
		}
	}
	return out, nil
}

// noteOutput makes the audit log record that a result or progress was shown to anyone but its sender.
func (c *request) noteOutput(a *awaited) {
	if !a.isOwn {
		c.disclosed = append(c.disclosed, format.ID(a.status.ID))
	}
}

// itemOf returns an item without its output, and reports whether it is a full status.
func (c *request) itemOf(a *awaited) (out statusJSON, isFull bool) {
	if a.problem != nil {
		return failedItem(a.problem), false
	}
	if p := problemOfStatus(&a.status); p != nil {
		return failedItem(p), false
	}
	isFull = a.ended() || !c.query.untilAny
	if isFull {
		out = statusOf(&a.status)
	} else {
		out = briefStatus(a.status.First, min(a.status.Stage, fsm.StageRunning))
	}
	if a.movedOn && !a.ended() {
		out.ResultToken = c.nextRef(a)
	}
	return out, isFull
}

func problemOfStatus(s *fsm.Status) *problem {
	switch s.Code {
	case fsm.CodeOK:
		return nil
	case fsm.CodeResultsDisabled:
		return problemNoResults("The message " + format.ID(s.ID) + " belongs to the queue " + s.Queue + ", which keeps no results. It was left alone")
	}
	return problemMessageNotFound
}
