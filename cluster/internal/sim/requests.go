package sim

import (
	"errors"
	"hash/maphash"
	"reflect"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

// This file is the part of the [reference] that finds each command of an [explorer] in the log, and checks
// the response against what became of it there.

// request is one attempt at one command.
type request struct {
	command   fsm.Command
	begun     time.Time
	permitted bool       // whether it was made under a permit
	call      []*request // all requests that were made together with this one, in order

	ended   bool        // The client has a response that is not "unknown".
	result  *fsm.Result // the result in the log, or nil
	next    uint64      // the identity of the next piece, if an ordered send is only partly in the log
	reduced bool        // The leader has put less into the log than the client asked for.
}

// tookEffect is false after a rejection, because a node may then propose the command again.
func (q *request) tookEffect() bool {
	return q.result != nil && (q.result.Code == fsm.CodeOK || len(q.result.Sent) > 0)
}

// minPieceBytes is a size below which no node cuts an ordered send into pieces.
const minPieceBytes = 256 << 10

var identitySeed = maphash.MakeSeed()

// identity is a hash of the parts of a command that no node changes on its way to the log.
func identity(c *fsm.Command) uint64 {
	if sends := c.Sends(); len(sends) > 0 {
		return identity(&sends[0]) + 1
	}
	bare := *c
	bare.Permit = fsm.Permit{}
	bare.Route, bare.Reason, bare.Count, bare.NoFailedState, bare.Payload = nil, "", 0, false, c.Payload[:min(len(c.Payload), 32)]
	return maphash.Bytes(identitySeed, fsm.AppendCommands(nil, []fsm.Command{bare}))
}

// begin registers the commands of a call. It leaves out any command that the log could not tell from an
// earlier one that may still arrive.
func (f *reference) begin(commands []fsm.Command, permitted bool) (call []*request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range commands {
		id := identity(&c)
		if earlier := f.requests[id]; earlier == nil || earlier.ended || earlier.tookEffect() {
			f.requests[id] = &request{command: c, begun: time.Now(), permitted: permitted}
			call = append(call, f.requests[id])
		}
	}
	for _, q := range call {
		q.call = call
	}
	return call
}

// logged records that a request is in the log as c. It returns the command for the model, which is the
// client's own, so that a field that was lost on the way makes a difference.
func (f *reference) logged(q *request, c *fsm.Command, result *fsm.Result) *fsm.Command {
	continues := q.next == identity(c)
	again, rest, whole := q.ended || q.tookEffect() && !continues, q.command.Sends(), *result
	if continues {
		rest, whole.Sent = rest[len(q.result.Sent):], slices.Concat(q.result.Sent, result.Sent)
	}
	q.result, q.next = &whole, 0
	if len(result.Sent) < len(rest) && result.Code == fsm.CodeOK && c.DataBytes()+rest[len(result.Sent)].DataBytes() > minPieceBytes {
		q.next = identity(new(fsm.SendInOrder(rest[len(result.Sent):])))
		f.requests[q.next], rest = q, rest[:len(result.Sent)]
	}
	switch later := q.call[slices.Index(q.call, q)+1:]; {
	case again:
		f.violate(ruleRequests, "%s is applied a second time, or after its final response", show(c))
	case q.tookEffect() && slices.ContainsFunc(later, (*request).tookEffect):
		f.violate(ruleOrder, "%s takes effect after a later command of its batch", show(c))
	case q.permitted && c.Permit == fsm.Permit{} && f.machine.Rules() >= fsm.Permits:
		f.violate(ruleRequests, "%s has lost its permit", show(c))
	case f.model.NowMs() < q.begun.UnixMilli()-f.slackMs():
		f.violate(ruleTime, "%s was sent at %d ms, but has the log time %d ms", show(c), q.begun.UnixMilli(), f.model.NowMs())
	}
	own := q.command
	own.Route, own.Permit = c.Route, c.Permit
	q.reduced = f.scarce.Load() && (c.Reason != own.Reason || c.Count != own.Count || c.NoFailedState != own.NoFailedState || len(c.Sends()) < len(own.Sends()))
	if q.reduced {
		return c
	}
	if sends := slices.Clone(rest); sends != nil {
		for i := range min(len(sends), len(c.Sends())) {
			sends[i].Route = c.Sends()[i].Route
		}
		own.Ordered = &fsm.OrderedSends{Sends: sends}
	}
	return &own
}

// end checks the response to a request.
func (f *reference) end(q *request, out fsm.Outcome, w *window) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reached.result(out.Result.Code)
	if partial, ok := errors.AsType[fsm.PartialError](out.Err); ok {
		out.Err = partial.Rest
	}
	if q.ended = !errors.Is(out.Err, fsm.ErrUnknown); !q.ended {
		for _, c := range append(slices.Clip(q.command.Sends()), q.command) {
			f.uncertain[c.Key] = true
		}
	} else if !f.justified(q, out, w) {
		f.violate(ruleRequests, "%s got %s (error: %v), but its result in the log is %s", show(q.command), show(out.Result), out.Err, show(q.result))
	}
}

func (f *reference) justified(q *request, out fsm.Outcome, w *window) bool {
	switch code := out.Result.Code; {
	case out.Err != nil && len(out.Result.Sent) > 0:
		return q.result != nil && slices.Equal(out.Result.Sent, q.result.Sent)
	case out.Err != nil:
		return !q.tookEffect() && (errors.Is(out.Err, fsm.ErrNotApplied) || errors.Is(out.Err, fsm.ErrClosed))
	case q.reduced, q.result != nil && q.next == 0 && reflect.DeepEqual(out.Result, *q.result):
		return true
	case q.tookEffect():
		return false
	case code == fsm.CodeSpoolFull && f.scarce.Load():
		return true
	case code == fsm.CodeDedupInFlight:
		return f.uncertain[q.command.Key]
	default:
		return code != fsm.CodeOK && w.ever(func(m *model.Model) bool { return codeIn(m, q.command) == code })
	}
}

func codeIn(m *model.Model, c fsm.Command) fsm.Code {
	return m.Apply(fsm.Batch{Commands: []fsm.Command{c}})[0].Code
}

// checkQueryResult requires that the model gave the same answer at some moment during a read.
func (f *reference) checkQueryResult(q fsm.Query, got fsm.QueryResult, w *window) {
	atMs := got.Sum.SampledAtMs
	got.AppliedIndex, got.Sum.WaitingConsumers = 0, 0
	for i := range got.Queues {
		got.Queues[i].Stats.WaitingConsumers, atMs = 0, got.Queues[i].Stats.SampledAtMs
	}
	if w.fromMs <= atMs && atMs <= w.untilMs {
		w.fromMs, w.untilMs = atMs, atMs
	}
	if !w.ever(func(m *model.Model) bool { return reflect.DeepEqual(withoutGroups(m.Read(q)), withoutGroups(got)) }) {
		f.violate(ruleReads, "%s got %s, but the model began with %s", show(q), show(got), show(w.states[0].At(w.fromMs).Read(q)))
	}
}

// withoutGroups clears the groups of finished messages, which a leader does not send to a follower.
func withoutGroups(a fsm.QueryResult) fsm.QueryResult {
	for i := range a.Finished {
		a.Finished[i].Group = fsm.Fingerprint{}
	}
	return a
}
