package checker

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// wakeTime is how long a wait may go on after its jobs have ended, in a cluster that has had no fault.
const wakeTime = int64(3 * time.Second)

// job holds the operations on one job of the workload "results", through all its stages.
type job struct {
	name    string
	causes  []*history.Op // the acks, reports and cancellations that may have taken effect
	endings []ending      // in the order of their responses
}

// ending is a response that shows how a job has ended.
type ending struct {
	op            *history.Op
	state, result string
}

// jobs holds the jobs of a history by name.
type jobs map[string]*job

func (all jobs) named(name string) *job {
	if all[name] == nil {
		all[name] = &job{name: name}
	}
	return all[name]
}

// checkResults verifies the statuses that waits and cancellations have returned, and the leases that stored outputs.
func checkResults(x *index, r *report) {
	ops := slices.SortedStableFunc(slices.Values(x.h.Ops), func(a, b *history.Op) int { return cmp.Compare(a.End, b.End) })
	all := jobs{}
	for _, o := range ops {
		all.add(x, o)
	}
	for _, o := range ops {
		for _, s := range o.Statuses {
			r.Checked++
			all[s.Job].checkStatus(r, o, s)
		}
		checkLeaseIsLive(x, r, o)
		all.checkWoken(x, r, o)
	}
}

func (all jobs) add(x *index, o *history.Op) {
	if l := x.leases[o.TokenOp]; l != nil && o.Applied() {
		j := all.named(history.JobOf(l.recv))
		j.causes = append(j.causes, o)
		if o.Kind == history.Ack && o.Outcome == history.OK {
			j.endings = append(j.endings, ending{o, history.Succeeded, o.Payload})
		}
	}
	if o.Kind == history.Cancel && o.Applied() {
		j := all.named(o.Key)
		j.causes = append(j.causes, o)
	}
	for _, s := range o.Statuses {
		if j := all.named(s.Job); s.State == history.Succeeded || s.State == history.Cancelled {
			j.endings = append(j.endings, ending{o, s.State, s.Result})
		}
	}
}

// caused reports whether an operation of the given kind and payload can have taken effect before the response to o.
func (j *job) caused(kind history.Kind, payload string, o *history.Op) bool {
	return slices.ContainsFunc(j.causes, func(c *history.Op) bool { return c.Kind == kind && c.Payload == payload && c.Start < o.End })
}

func (j *job) checkStatus(r *report, o *history.Op, s history.Status) {
	showsResult := o.Kind != history.Cancel
	// A send-and-wait whose wait fails looks like one that has timed out.
	isLinearizable := o.Status != http.StatusAccepted
	switch {
	case s.Kind == "result_unreadable":
	case s.Progress != "" && !j.caused(history.Report, s.Progress, o):
		r.add("progress-invented", fmt.Sprintf("%s has the progress %.40q, which no live lease has reported", j.name, s.Progress), o)
	case s.Unfinished():
		if isLinearizable && len(j.endings) > 0 && j.endings[0].op.End < o.Start {
			r.add("ending-missed", fmt.Sprintf("%s had ended, but a later request at %s finds it %s", j.name, o.Node, s.State), j.endings[0].op, o)
		}
	case s.State == history.Succeeded && showsResult && !j.caused(history.Ack, s.Result, o):
		r.add("result-invented", fmt.Sprintf("%s has the result %.40q at %s, which no ack has stored", j.name, s.Result, o.Node), o)
	case s.State == history.Succeeded, s.State == history.Cancelled && j.caused(history.Cancel, "", o):
		j.checkOneEnding(r, ending{o, s.State, s.Result})
	default:
		r.add("job-lost", fmt.Sprintf("%s is %s at %s, which no client has caused", j.name, cmp.Or(s.State, s.Kind), o.Node), o)
	}
}

// checkOneEnding compares an ending with all others of the job. A cancellation shows no result.
func (j *job) checkOneEnding(r *report, e ending) {
	for _, other := range j.endings {
		showResults := e.op.Kind != history.Cancel && other.op.Kind != history.Cancel
		if e.state != other.state || showResults && e.result != other.result {
			r.add("two-endings", fmt.Sprintf("%s has %s with %.40q, and has %s with %.40q", j.name, other.state, other.result, e.state, e.result), other.op, e.op)
			return
		}
	}
}

// checkLeaseIsLive verifies that a lease stores no report or result once a later lease of its message has been granted.
func checkLeaseIsLive(x *index, r *report, o *history.Op) {
	l := x.leases[o.TokenOp]
	storesOutput := o.Kind == history.Report || o.Kind == history.Ack
	if l == nil || !storesOutput || o.Outcome != history.OK {
		return
	}
	for _, later := range l.message.deliveries {
		if later.expires > l.expires && later.recv.End < o.Start {
			r.add("stale-lease-works", fmt.Sprintf("the %s of a stale lease of %s was accepted", o.Kind, l.message.id), later.recv, o)
		}
	}
}

// checkWoken verifies that a wait has returned soon after the last of its jobs had ended.
func (all jobs) checkWoken(x *index, r *report, o *history.Op) {
	followsAFault := len(x.faults) > 0 && x.faults[0].Start < o.End
	if o.WaitSeconds == 0 || len(o.Statuses) == 0 || followsAFault {
		return
	}
	dueAt := o.Start
	for _, s := range o.Statuses {
		endings := all[s.Job].endings
		if len(endings) == 0 {
			return
		}
		dueAt = max(dueAt, endings[0].op.End)
	}
	if o.End > dueAt+wakeTime {
		r.add("waiter-not-woken", fmt.Sprintf("a wait at %s went on for %v after its jobs had ended", o.Node, time.Duration(o.End-dueAt)), o)
	}
}
