package checker

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// place is the position of a command in the log. It holds the command and the index of its log entry.
type place struct {
	index   uint64
	command *history.LogCommand
}

// appended returns the id of the message that the command appended. It returns "" if the
// command appended none or its result is unknown.
func (p place) appended() string {
	if r := p.command.Result; r != nil && r.Outcome == history.LogAppended {
		return r.ID
	}
	return ""
}

// putOff reports whether the state machine left the send o undecided at p, so that its node could propose it again
// or return 503. It does so if overdue expiries must be applied first, or if the send's API key has changed.
func (x *index) putOff(o *history.Op, p place) bool {
	keyMayChange := o.Caller != ""
	r := p.command.Result
	if r == nil { // The entry precedes every node's snapshot, so no replay has its result.
		return keyMayChange || x.hasBallast()
	}
	return r.Kind == "catching_up" || keyMayChange && r.Kind == "stale_permit"
}

// logs is an index over the merged logs of all nodes.
type logs struct {
	entries   map[uint64]*history.LogEntry
	byPayload map[string][]place // keyed by payload digest
	appends   map[string]place   // keyed by message id
	oldest    map[string]int     // the lowest message number in the logs, keyed by queue number
	complete  bool               // whether some log starts at entry 1
	received  map[string]uint64  // by queue number, the index of the last log entry whose message was received
}

// checkLog compares the responses that clients received with the nodes' logs. Both come from
// the server, so this checks only that the server is consistent with itself.
func checkLog(x *index, r *report) {
	switch {
	case len(x.h.Logs) == 0:
		r.Note = "no log was read"
		return
	case !x.drained:
		r.Note = "not compared: the run did not finish, so a log may hold uncommitted entries"
		return
	}
	checkDamage(x, r)
	l := x.mergeLogs(r)
	unknown, numAppended, repeated := 0, 0, 0
	for _, o := range x.h.Ops {
		if o.MessageID != "" {
			x.checkLogged(r, l, o)
		}
		if a := x.attempts[o.Payload]; a == nil || a.op != o {
			continue
		}
		r.Checked++
		places := l.byPayload[history.PayloadDigest(o.Payload)]
		x.checkPlaces(r, l, o, places)
		if len(places) > 1 {
			repeated++
		}
		if o.Outcome == history.Unknown {
			unknown++
			if slices.ContainsFunc(places, func(p place) bool { return p.appended() != "" }) {
				numAppended++
			}
		}
	}
	r.Note = fmt.Sprintf("%d entries; of %d sends of unknown outcome %d are in it", len(l.entries), unknown, numAppended)
	if repeated > 0 {
		r.Note += fmt.Sprintf("; %d sends were proposed again", repeated)
	}
}

// checkDamage verifies that every node's Raft log is readable and skips no index, unless a fault that the
// test injected can explain the damage.
func checkDamage(x *index, r *report) {
	if mayExit(x.h.Header.Faults) {
		return
	}
	for _, l := range x.h.Logs {
		for i, e := range l.Entries {
			if want := l.First + uint64(i); e.Index != want && len(l.Damages) == 0 {
				r.add("hole", fmt.Sprintf("entry %d is missing from the log of %s", want, l.Node))
				break
			}
		}
		for _, d := range l.Damages {
			r.add("damaged", fmt.Sprintf("the data directory of %s is damaged: %s", l.Node, d))
		}
	}
}

// mergeLogs merges the logs of all nodes, and reports a violation if they differ at any index.
func (x *index) mergeLogs(r *report) *logs {
	l := &logs{
		entries: map[uint64]*history.LogEntry{}, byPayload: map[string][]place{},
		appends: map[string]place{}, oldest: map[string]int{}, received: map[string]uint64{},
	}
	from := map[uint64]string{}
	for _, n := range x.h.Logs {
		l.complete = l.complete || n.First == 1
		for i := range n.Entries {
			e := &n.Entries[i]
			had := l.entries[e.Index]
			if had != nil && had.Content != e.Content {
				r.add("logs-differ", fmt.Sprintf("entry %d differs between the logs of %s (term %d) and %s (term %d)",
					e.Index, from[e.Index], had.Term, n.Node, e.Term))
				return l
			}
			if had == nil || had.Hash == "" {
				l.entries[e.Index], from[e.Index] = e, n.Node
			}
		}
	}
	for _, e := range l.entries {
		for i := range e.Commands {
			x.file(l, place{e.Index, &e.Commands[i]})
		}
	}
	return l
}

func (x *index) file(l *logs, p place) {
	if d := p.command.PayloadDigest; d != "" {
		l.byPayload[d] = append(l.byPayload[d], p)
	}
	id := p.appended()
	if id == "" {
		return
	}
	l.appends[id] = p
	queue, number := splitID(id)
	if m := x.messages[id]; m != nil && len(m.deliveries) > 0 {
		l.received[queue] = max(l.received[queue], p.index)
	}
	if oldest, ok := l.oldest[queue]; !ok || number < oldest {
		l.oldest[queue] = number
	}
}

func splitID(id string) (queue string, number int) {
	queue, n, _ := strings.Cut(id, "-")
	number, _ = strconv.Atoi(n) // Ignore the error, because an invalid id matches no log entry anyway.
	return queue, number
}

// mayPredateLogs reports whether the message may have been appended before the first entry of the logs. It
// relies on the fact that a queue numbers its messages in increasing order.
func (l *logs) mayPredateLogs(id string) bool {
	queue, number := splitID(id)
	oldest, ok := l.oldest[queue]
	return !l.complete && (!ok || number < oldest)
}

// mayBeLate reports whether o is a send with an unknown outcome that may have been committed after its
// queue was drained. This is possible if the send's log entry comes after the entries of all messages that
// were received from that queue.
func (l *logs) mayBeLate(o *history.Op, id string, p place) bool {
	queue, _ := splitID(id)
	return o.Outcome == history.Unknown && p.index > l.received[queue]
}

// checkLogged verifies that the message named in a response is in the log, has the expected
// payload, and is stored on a quorum.
func (x *index) checkLogged(r *report, l *logs, o *history.Op) {
	p, ok := l.appends[o.MessageID]
	switch {
	case !ok && !l.mayPredateLogs(o.MessageID):
		r.add("not-in-log", fmt.Sprintf("a response names %s, but no log entry appended it", o.MessageID), o)
	case !ok:
	case (o.Status == http.StatusCreated || o.Kind == history.Recv || o.Kind == history.Inspect) && p.command.PayloadDigest != history.PayloadDigest(o.Payload):
		r.add("other-payload-in-log", fmt.Sprintf("entry %d of the log appended %s with a payload other than %.100q", p.index, o.MessageID, o.Payload), o)
	default:
		x.checkQuorum(r, p, o)
	}
}

// checkQuorum verifies that a quorum of nodes has the entry. A node whose log starts after the
// entry also counts, because its snapshot includes the entry.
func (x *index) checkQuorum(r *report, p place, o *history.Op) {
	holders := 0
	for _, n := range x.h.Logs {
		if n.Last >= p.index {
			holders++
		}
	}
	if holders <= len(x.h.Header.Nodes)/2 {
		r.add("not-on-a-majority", fmt.Sprintf("%s was appended by entry %d, which only %d nodes have", o.MessageID, p.index, holders), o)
	}
}

// checkPlaces verifies that the response to the send o agrees with the send's result in the Raft log. The
// parameter places lists the log entries that contain the send. More than one such entry is a violation
// too, apart from those that the state machine put off.
func (x *index) checkPlaces(r *report, l *logs, o *history.Op, places []place) {
	places = slices.DeleteFunc(slices.Clone(places), func(p place) bool { return x.putOff(o, p) })
	if len(places) > 1 {
		r.add("proposed-twice", fmt.Sprintf("one send is in the log as entry %d and as entry %d", places[0].index, places[1].index), o)
	}
	neverSent := o.Status == 0 || o.Status == http.StatusServiceUnavailable
	for _, p := range places {
		id := p.appended()
		switch {
		case o.Outcome == history.Refused && neverSent:
			r.add("refused-but-in-log", fmt.Sprintf("a send got status %d, which guarantees that it was not applied, but it is in entry %d", o.Status, p.index), o)
		case o.Outcome == history.Refused && id != "":
			r.add("refused-but-appended", fmt.Sprintf("a send got status %d, which guarantees that nothing happened, but entry %d appended it as %s", o.Status, p.index, id), o)
		case id != "" && o.Outcome == history.OK && o.MessageID != id:
			r.add("wrong-id", fmt.Sprintf("a send got the response %d %s, but entry %d appended it as %s", o.Status, o.MessageID, p.index, id), o)
		case id != "" && x.messages[id] == nil && !l.mayBeLate(o, id, p) && !x.queue(o.Queue).mayBeDeleted(o.Start):
			r.add("lost", fmt.Sprintf("entry %d of the log appended %s, which could not be received at the end", p.index, id), o)
		}
	}
}
