package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// Violation describes behavior that a correct cluster never shows.
type Violation struct {
	Checker string  `json:"checker"`
	Rule    string  `json:"rule"`
	Text    string  `json:"text"`
	Ops     []int64 `json:"ops"` // the ids of the operations that show the violation, sorted
	// At is the time of the last event that shows the violation. It is 0 if the evidence was
	// collected after the run.
	At int64 `json:"at"`
}

// Result holds the findings of one checker.
type Result struct {
	Checker    string      `json:"checker"`
	Checked    int         `json:"checked"` // the number of items checked
	What       string      `json:"what"`    // the kind of item, such as "messages" or "keys"
	Note       string      `json:"note,omitempty"`
	Violations []Violation `json:"violations"`
}

// maxViolations limits the number of violations that one checker reports.
const maxViolations = 20

// report collects one checker's findings.
type report struct {
	Result
	more int
}

func (r *report) add(rule, text string, ops ...*history.Op) {
	if len(r.Violations) >= maxViolations {
		r.more++
		return
	}
	v := Violation{Checker: r.Checker, Rule: rule, Text: text}
	for _, o := range ops {
		if o != nil && !slices.Contains(v.Ops, o.ID) {
			v.Ops = append(v.Ops, o.ID)
			v.At = max(v.At, o.End)
		}
	}
	slices.Sort(v.Ops)
	r.Violations = append(r.Violations, v)
}

// checker is a named set of rules. Its "what" field names the kind of item that it counts, such as
// "messages".
type checker struct {
	name, what string
	check      func(*index, *report)
}

// plainCheckers returns the checkers for workloads that leave some outcomes unknown.
func plainCheckers() []checker {
	return []checker{
		{"health", "phases", checkHealth},
		{"messages", "messages", checkMessages},
		{"keys", "keys", checkKeys},
		{"leases", "leases", checkLeases},
		{"settles", "settles", checkSettles},
		{"atomicity", "ack-and-sends", checkAtomicity},
		{"answers", "operations", checkResponses},
		{"reads", "reads", checkReads},
		{"order", "messages", checkOrder},
		{"linearizable", "operations", checkLinearizable},
		{"channels", "keys", checkChannels},
		{"revocations", "operations", checkRevocations},
		{"hashes", "comparisons", checkHashes},
		{"log", "sends", checkLog},
	}
}

// retrySafeCheckers returns the checkers for workloads that repeat each request until they know
// its outcome.
func retrySafeCheckers(l *ledger) []checker {
	checkers := []checker{
		{"health", "phases", checkHealth},
		{"accounting", "messages", withoutIndex(l.checkAccounting)},
		{"envelopes", "deliveries", withoutIndex(l.checkEnvelopes)},
		{"exclusive", "leases", withoutIndex(l.checkExclusive)},
		{"groups", "leases", withoutIndex(l.checkGroups)},
		{"prefixes", "batch items", withoutIndex(l.checkPrefixes)},
		{"retries", "redeliveries", withoutIndex(l.checkRetries)},
		{"receive-keys", "keys", withoutIndex(l.checkReceiveKeys)},
		{"receipts", "settlements", withoutIndex(l.checkReceipts)},
		{"dead-letters", "moves", withoutIndex(l.checkDeadLetters)},
		{"progress", "long polls", withoutIndex(l.checkProgress)},
		{"answers", "operations", checkResponses},
		{"hashes", "comparisons", checkHashes},
	}
	if l.h.Header.Workload == workload.OrderedPipeline {
		checkers = append(checkers, checker{"pipeline", "messages", withoutIndex(l.checkPipeline)})
	}
	return checkers
}

// resultCheckers returns the checkers for the workload that waits for results.
func resultCheckers() []checker {
	return []checker{
		{"health", "phases", checkHealth},
		{"results", "statuses", checkResults},
		{"answers", "operations", checkResponses},
		{"hashes", "comparisons", checkHashes},
	}
}

// withoutIndex adapts a check that does not need the index to the signature of a checker.
func withoutIndex(check func(*report)) func(*index, *report) {
	return func(_ *index, r *report) { check(r) }
}

// Check runs every checker that applies to the history's workload.
func Check(h *history.History) []Result {
	x, checkers := newIndex(h), plainCheckers()
	if workload.RetrySafe(h.Header.Workload) {
		checkers = retrySafeCheckers(newLedger(x))
	} else if workload.UsesSQS(h.Header.Workload) {
		checkers = sqsCheckers(x)
	} else if h.Header.Workload == workload.Results {
		checkers = resultCheckers()
	}
	var results []Result
	for _, c := range checkers {
		r := &report{Result: Result{Checker: c.name, What: c.what}}
		c.check(x, r)
		results = append(results, r.Result)
	}
	return results
}

// Violations returns the violations of all results, sorted by the last operation of each.
func Violations(results []Result) []Violation {
	var all []Violation
	for _, r := range results {
		all = append(all, r.Violations...)
	}
	slices.SortStableFunc(all, func(a, b Violation) int {
		return cmp.Compare(slices.Max(append(a.Ops, 0)), slices.Max(append(b.Ops, 0)))
	})
	return all
}

// checkHealth verifies that the cluster recovered after the last fault, that the harness
// completed all phases, and that no node crashed or exited unexpectedly.
func checkHealth(x *index, r *report) {
	steps := []struct{ before, after, rule, text string }{
		{history.PhaseHeal, history.PhaseRetry, "not-well-again", "after the last fault was healed, not every node became ready"},
		{history.PhaseRetry, history.PhaseRead, "keys-stay-open", "after the last fault was healed, the workload could not resolve all of its requests and messages"},
		{history.PhaseDrain, history.PhaseEnd, "not-drained", "the queues could not be emptied by receiving and acking"},
	}
	for _, s := range steps {
		_, begun := x.h.PhaseStart(s.before)
		if !begun {
			continue
		}
		r.Checked++
		if _, done := x.h.PhaseStart(s.after); !done {
			var last *history.Op
			if n := len(x.h.Ops); n > 0 {
				last = x.h.Ops[n-1]
			}
			r.add(s.rule, s.text, last)
		}
	}
	for _, f := range x.h.Faults {
		switch {
		case f.Name == FaultPanic:
			r.add("crashed", f.Target+" crashed: "+f.Detail)
		case f.Broken != "":
			r.add("promise-broken", fmt.Sprintf("%s: %s", f.Name, f.Broken))
		case f.Name == FaultExit && !mayExit(x.h.Header.Faults):
			r.add("exited", f.Target+" exited unexpectedly: "+f.Detail)
		}
	}
}

// mayExit reports whether any of the faults can make a correct node exit.
func mayExit(faults []string) bool {
	return slices.ContainsFunc(faults, func(name string) bool {
		return strings.HasPrefix(name, "bitflip-") || strings.HasSuffix(name, "-fsync") ||
			strings.HasPrefix(name, "power-") || slices.Contains([]string{"disk-full", "wipe", "hung-idle", "old-copy", "clone"}, name)
	})
}

// The runner records unexpected node failures as faults with these names.
const (
	FaultPanic = "node-crash" // The node's log shows a panic or a data race.
	FaultExit  = "node-exit"  // The node exited and was restarted.
)
