package httpapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// jobJSON is a job in a response. Fields that do not apply are omitted.
type jobJSON struct {
	ID       string `json:"id"`
	Action   string `json:"action"`
	State    string `json:"state,omitempty"` // omitted if the job selects every state
	To       string `json:"to,omitempty"`
	Status   string `json:"status"`
	Expected uint64 `json:"expected"`
	Done     uint64 `json:"done"`
	OpenedAt string `json:"openedAt"`
	EndedAt  string `json:"endedAt,omitempty"`

	ToOrigin         bool   `json:"toOrigin,omitempty"`
	PerSecond        uint32 `json:"perSecond,omitempty"`
	RestartRetention bool   `json:"restartRetention,omitempty"`
	IncludeLater     bool   `json:"includeLater,omitempty"`
	Skipped          uint64 `json:"skipped,omitempty"`
	Tenant           string `json:"tenant,omitempty"`

	Reason         string `json:"reason,omitempty"`
	ReasonContains string `json:"reasonContains,omitempty"`
	WhySkipped     string `json:"whySkipped,omitempty"`
}

var (
	actionNames    = [...]string{fsm.ActionDiscard: "discard", fsm.ActionRecover: "recover", fsm.ActionMove: "move"}
	jobStatusNames = [...]string{fsm.JobRunning: "running", fsm.JobDone: "done", fsm.JobStopped: "stopped", fsm.JobTargetGone: "target_gone"}
)

func jobOf(j *fsm.Job) jobJSON {
	out := jobJSON{
		ID: j.ID, Action: actionNames[j.Action], State: stateNames[j.State], To: j.To, Status: jobStatusNames[j.Status],
		Expected: j.Expected, Done: j.Done, OpenedAt: format.Time(j.OpenedAtMs), EndedAt: format.OptionalTime(j.EndedAtMs),
		ToOrigin: j.ToOrigin, PerSecond: j.PerSecond, RestartRetention: j.RestartRetention, Skipped: j.Skipped, Tenant: j.Tenant,
		IncludeLater: j.IncludeLater, WhySkipped: whySkipped(j),
	}
	if j.ByReason.Partial {
		out.ReasonContains = j.ByReason.Text
	} else {
		out.Reason = j.ByReason.Text
	}
	return out
}

// whySkipped has a sentence for each cause for which a job has left messages alone.
func whySkipped(j *fsm.Job) string {
	var sentences []string
	add := func(messages uint64, cause string) {
		if messages > 0 {
			sentences = append(sentences, fmt.Sprintf("Skipped %d %s.", messages, cause))
		}
	}
	if j.Action != fsm.ActionMove {
		add(j.Skipped, "sent for later")
	} else {
		add(j.Skipped-j.Blocked, "whose original queue is unknown, missing, draining or this one")
		add(j.Leased, "in flight")
	}
	if j.Blocker != 0 {
		blocker := format.ID(fsm.MessageID{Queue: j.AsOf.Last.Queue, Message: j.Blocker})
		add(j.Blocked-j.Leased, "behind an earlier message of the same group, the first of them behind "+blocker+", which must leave first")
	} else { // Before the log version ReasonJobs, a job does not tell these two apart.
		add(j.Blocked-j.Leased, "in flight or behind an earlier message of the same group")
	}
	if wasCounted := j.ByReason.Text != ""; wasCounted && j.Status == fsm.JobDone {
		add(j.Expected-min(j.Expected, j.Done+j.Skipped), "that changed or left the queue after the count")
	}
	return strings.Join(sentences, " ")
}

var jobFields = []string{"action", "state", "to", "asOf", "toOrigin", "perSecond", "restartRetention", "tenant", "firstId", "lastId", "includeLater",
	"reason", "reasonContains", "expected"}

// readJob parses the body of a job request into a command.
func readJob(body string, to *fsm.Command) *problem {
	var first, last fsm.MessageID
	err := input.Body(body, jobFields, func(field int, value string) error {
		text, _ := jsonscan.Text(value)
		ok := true
		switch jobFields[field] {
		case "action":
			to.Action, ok = parseAction(text)
		case "state":
			if to.State, ok = parseState(text); to.State == fsm.StatePending || to.State == fsm.StateUnavailable {
				ok = false
			}
		case "to":
			to.To, ok = text, fsm.ValidName(text) && text != to.Queue
		case "asOf":
			to.AsOf, ok = parsePoint(text)
		case "toOrigin":
			return input.Bool("field toOrigin", value, &to.ToOrigin)
		case "perSecond":
			return input.Number("field perSecond", value, 1, fsm.MaxJobPerSecond, &to.PerSecond)
		case "restartRetention":
			return input.Bool("field restartRetention", value, &to.RestartRetention)
		case "includeLater":
			return input.Bool("field includeLater", value, &to.IncludeLater)
		case "reason", "reasonContains":
			if err := setReason(&to.ByReason, text, jobFields[field] == "reasonContains"); err != nil {
				return input.Errorf("The field %s %v", jobFields[field], err)
			}
		case "expected":
			to.Expected, ok = input.ParseNumber(value, 0, maxQuota)
		case "firstId":
			first, ok = parseID(text)
		case "lastId":
			last, ok = parseID(text)
		case "tenant":
			to.Tenant = text
			return input.CheckTenant("field tenant", text)
		}
		if !ok {
			return input.Errorf("The field %s must be %s", jobFields[field], map[string]string{
				"action":   "discard, recover or move",
				"state":    "failed, visible or delayed, or be omitted to select all messages",
				"to":       "the name of another queue",
				"asOf":     "the asOf value from the queue's statistics, or be omitted to use the current time",
				"expected": "the number of messages that you have counted",
				"firstId":  "a message id",
				"lastId":   "a message id",
			}[jobFields[field]])
		}
		return nil
	})
	to.Range = fsm.IDRange{Queue: first.Queue, First: first.Message, Last: last.Message}
	endsDelays := to.Action == fsm.ActionRecover && to.State == fsm.StateDelayed
	switch {
	case err != nil:
		return problemOfInput(err)
	case first.Queue != last.Queue || first.Message > last.Message:
		return badRequest("The fields firstId and lastId must both be given, belong to the same queue and be in order")
	case to.Action == 0:
		return badRequest("The field action is missing: it must be discard, recover or move")
	case to.Action == fsm.ActionMove && to.ToOrigin == (to.To != ""):
		return badRequest("The action move requires exactly one of the fields to and toOrigin")
	case to.Action != fsm.ActionMove && (to.To != "" || to.ToOrigin || to.PerSecond > 0):
		return badRequest("The fields to, toOrigin and perSecond require the action move")
	case to.Action != fsm.ActionRecover && to.RestartRetention:
		return badRequest("The field restartRetention requires the action recover")
	case endsDelays && to.RestartRetention:
		return badRequest("The field restartRetention applies only to failed messages. Delayed ones keep their retention when they are run now")
	case !endsDelays && to.IncludeLater:
		return badRequest("The field includeLater requires the action recover and the state delayed")
	case to.Action == fsm.ActionRecover && to.State == fsm.AnyState:
		to.State = fsm.StateFailed
	case to.Action == fsm.ActionRecover && to.State == fsm.StateVisible:
		return badRequest("Only failed and delayed messages can be recovered")
	}
	return nil
}

func parseAction(s string) (fsm.Action, bool) {
	for action, name := range actionNames {
		if name == s && s != "" {
			return fsm.Action(action), true
		}
	}
	return 0, false
}

// formatPoint encodes an [fsm.Point], a moment in a queue's history, as an opaque token.
//
// Clients generated from the OpenAPI document accept only a token of three numbers, with at most
// 19, 19 and 14 digits. A point whose Changes field is set has four numbers, so formatPoint packs it into
// that form. It concatenates the lengths of the queue number and the message number, the two numbers
// themselves, and Changes. These digits are split across the first two parts of the token. The third part
// is the time, with a leading zero that marks the token as packed.
func formatPoint(p fsm.Point) string {
	switch {
	case p == fsm.Point{}:
		return ""
	case p.Changes == 0:
		return fmt.Sprintf("%d-%d-%d", p.Last.Queue, p.Last.Message, p.AtMs)
	}
	queue, message := strconv.FormatUint(shortQueue(p.Last.Queue), 10), strconv.FormatUint(p.Last.Message, 10)
	digits := fmt.Sprintf("%d%d%s%s%d", lengthBias+len(queue), lengthBias+len(message), queue, message, p.Changes)
	cut := min(19, len(digits)-1)
	return fmt.Sprintf("%s-%s-0%d", digits[:cut], digits[cut:], p.AtMs)
}

// shortQueue shortens a queue number to at most nine digits, so that it fits in the token that
// [formatPoint] builds from an [fsm.Point]. That token has a limited length. After a backup is restored,
// new queue and message numbers have 13 or more digits each, which would leave too few digits for
// [fsm.Point.Changes].
//
// The token only has to distinguish a queue from earlier queues of the same name, so the remainder of a
// division is enough. A restore advances the numbers by a multiple of one billion, so a divisor of one
// billion would give the same remainder before and after a restore. The divisor is therefore a prime just
// below one billion.
func shortQueue(number uint64) uint64 { return 1 + (number-1)%999_999_937 }

// lengthBias is added to the digit counts of the queue number and the message number, which [formatPoint]
// writes at the start of a packed token. Each count then has exactly two digits and no leading zero.
const lengthBias = 10

func parsePoint(s string) (p fsm.Point, ok bool) {
	parts := strings.Split(s, "-")
	if len(parts) != 3 {
		return p, false
	}
	ok = true
	number := func(text string, bits int) uint64 {
		n, err := strconv.ParseUint(text, 10, bits)
		ok = ok && err == nil
		return n
	}
	queue, message, at := parts[0], parts[1], parts[2]
	if len(at) > 1 && at[0] == '0' {
		digits := queue + message
		take := func(n uint64) (taken string) {
			n = min(n, uint64(len(digits))) // If s is too short, no digits remain for p.Changes, so parsing that field fails below.
			taken, digits = digits[:n], digits[n:]
			return taken
		}
		queueLength, messageLength := number(take(2), 8), number(take(2), 8)
		queue, message = take(queueLength-lengthBias), take(messageLength-lengthBias)
		p.Changes = number(digits, 64)
	}
	p.Last, p.AtMs = fsm.MessageID{Queue: number(queue, 64), Message: number(message, 64)}, int64(number(at, 48))
	return p, ok && p.Last.Queue > 0
}

// expected estimates from a queue's statistics how many messages a job will process.
func expected(s *fsm.Stats, c *fsm.Command) uint64 {
	switch c.State {
	case fsm.StateFailed:
		return s.Failed
	case fsm.StateVisible:
		return s.Visible
	case fsm.StateDelayed:
		return s.Delayed
	}
	if c.Action == fsm.ActionMove {
		return s.Total - s.Pending
	}
	return s.Total
}

// countFor returns how many messages of a queue with the given statistics a job will process.
func (c *request) countFor(command *fsm.Command, counts *fsm.Stats) (_ uint64, p *problem) {
	if command.ByReason.Text != "" {
		result, p := c.readReasons(command.State, command.Tenant, command.ByReason)
		return result.Reasons.Messages, p
	}
	if command.Tenant != "" {
		counts, p = c.tenantStats(counts, command.Tenant)
		if p != nil {
			return 0, p
		}
	}
	return expected(counts, command), nil
}

func putJob(c *request) *problem {
	command := &fsm.Command{Op: fsm.OpOpenJob, Spool: c.spool, Queue: c.queue, Name: c.document, JobOrder: &fsm.JobOrder{}}
	if p := readJob(c.payload, command); p != nil {
		return p
	}
	c.job = command.JobOrder
	if command.Action == fsm.ActionMove {
		c.scopes |= ScopeSend
	}
	if p := c.permit(c.key, c.scopes); p != nil {
		return p
	}
	if p := c.authorizeCommand(command); p != nil { // The losses of a move describe its destination.
		return p
	}
	q, p := c.findQueue()
	if p != nil {
		return p
	}
	if number := q.Stats.AsOf.Last.Queue; command.AsOf.Changes > 0 && command.AsOf.Last.Queue == shortQueue(number) {
		command.AsOf.Last.Queue = number
	}
	if command.Expected == 0 {
		command.Expected, p = c.countFor(command, &q.Stats)
		if p != nil {
			return p
		}
	}
	if r := command.Range; r != (fsm.IDRange{}) {
		if r.Queue != q.Stats.AsOf.Last.Queue {
			return badRequest("The fields firstId and lastId are the ids of messages of another queue")
		}
		command.Expected = min(command.Expected, r.Last-r.First+1)
	}
	if p := c.refuseLosses(func() (lossesJSON, *problem) { return c.lossesOfJob(command.JobOrder) }); p != nil {
		return p
	}
	result, p := c.do(command)
	if p != nil {
		return p
	}
	job, p := c.findJob()
	if p != nil {
		return problemUnconfirmed // The job was started but cannot be read back. The client can safely repeat the request.
	}
	status := http.StatusCreated
	if result.Code == fsm.CodeDuplicate {
		status = http.StatusOK
	}
	c.respondJSON(status, jobOf(job))
	return nil
}

func (c *request) findJob() (*fsm.Job, *problem) {
	result, p := c.read(fsm.Query{Kind: fsm.QueryJobs, Queue: c.queue, Name: c.document})
	if p != nil {
		return nil, p
	}
	return &result.Jobs[0], nil
}

func getJob(c *request) *problem {
	job, p := c.findJob()
	if p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, jobOf(job))
	return nil
}

func listJobs(c *request) *problem {
	result, p := c.read(fsm.Query{Kind: fsm.QueryJobs, Queue: c.queue})
	if p != nil {
		return p
	}
	c.respondJSON(http.StatusOK, pageOf(result.Jobs, false, jobOf, nil))
	return nil
}

func stopJob(c *request) *problem {
	if _, p := c.do(&fsm.Command{Op: fsm.OpStopJob, Spool: c.spool, Queue: c.queue, Name: c.document}); p != nil {
		return p
	}
	c.respond(http.StatusNoContent)
	return nil
}
