package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/checker"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// Summary holds the statistics and checker results of a run.
type Summary struct {
	Header  history.Header
	Kinds   []KindCount
	Faults  []FaultCount
	Gap     Gap
	Results []checker.Result
	Ops     int
	Began   time.Duration // the time at which the clients and faults started
	Length  time.Duration
}

// KindCount counts the outcomes of one kind of operation.
type KindCount struct {
	Kind                 history.Kind
	OK, Refused, Unknown int
}

// FaultCount counts one kind of fault.
type FaultCount struct {
	Name       string
	Count      int
	Failed     int // the number that could not be injected or healed
	recoveries []time.Duration
}

// Recovery returns the median and the maximum time from a fault of this kind until a new send
// succeeded. It returns false if no successful send followed any of the faults.
func (f *FaultCount) Recovery() (median, longest time.Duration, ok bool) {
	if len(f.recoveries) == 0 {
		return 0, 0, false
	}
	slices.Sort(f.recoveries)
	return f.recoveries[len(f.recoveries)/2], f.recoveries[len(f.recoveries)-1], true
}

// Gap is the longest period of the run in which no write succeeded.
type Gap struct{ From, To time.Duration }

// Length returns the duration of the gap.
func (g Gap) Length() time.Duration { return g.To - g.From }

// Passed reports whether the run had no violations.
func (s *Summary) Passed() bool { return len(s.Violations()) == 0 }

// Violations returns the violations of all checkers.
func (s *Summary) Violations() []checker.Violation { return checker.Violations(s.Results) }

// Summarize computes the summary of a run from its history and checker results.
func Summarize(h *history.History, results []checker.Result) *Summary {
	s := &Summary{Header: h.Header, Results: results, Ops: len(h.Ops), Gap: longestGap(h)}
	if at, ok := h.PhaseStart(history.PhaseRun); ok {
		s.Began = time.Duration(at)
	}
	kinds := map[history.Kind]*KindCount{}
	for _, o := range h.Ops {
		k := kinds[o.Kind]
		if k == nil {
			k = &KindCount{Kind: o.Kind}
			kinds[o.Kind] = k
		}
		switch o.Outcome {
		case history.OK:
			k.OK++
		case history.Refused:
			k.Refused++
		default:
			k.Unknown++
		}
		s.Length = max(s.Length, time.Duration(o.End))
	}
	for _, k := range kinds {
		s.Kinds = append(s.Kinds, *k)
	}
	slices.SortFunc(s.Kinds, func(a, b KindCount) int { return cmp.Compare(a.Kind, b.Kind) })
	s.countFaults(h)
	return s
}

// countFaults counts the faults of each kind, and measures how soon sends succeeded after each.
func (s *Summary) countFaults(h *history.History) {
	var sends []*history.Op // the successful sends, sorted by start time
	for _, o := range h.Ops {
		if o.Kind == history.Send && o.Outcome == history.OK {
			sends = append(sends, o)
		}
	}
	soonest := make([]int64, len(sends)) // soonest[i] is the earliest end time in sends[i:].
	for i := len(sends) - 1; i >= 0; i-- {
		soonest[i] = sends[i].End
		if i+1 < len(sends) {
			soonest[i] = min(soonest[i], soonest[i+1])
		}
	}
	for _, f := range h.Faults {
		i := slices.IndexFunc(s.Faults, func(c FaultCount) bool { return c.Name == f.Name })
		if i < 0 {
			i = len(s.Faults)
			s.Faults = append(s.Faults, FaultCount{Name: f.Name})
		}
		s.Faults[i].Count++
		if f.Error != "" {
			s.Faults[i].Failed++
		}
		next, _ := slices.BinarySearchFunc(sends, f.Struck, func(o *history.Op, at int64) int { return cmp.Compare(o.Start, at) })
		if f.Struck > 0 && next < len(sends) {
			s.Faults[i].recoveries = append(s.Faults[i].recoveries, time.Duration(soonest[next]-f.Struck))
		}
	}
}

// isChange reports whether an operation of this kind is a write.
func isChange(k history.Kind) bool {
	switch k {
	case history.Inspect, history.QueueGet, history.ReadStats, history.ReadItems:
		return false
	}
	return true
}

// longestGap returns the longest period without a successful write while the clients were
// running.
func longestGap(h *history.History) Gap {
	from, ok := h.PhaseStart(history.PhaseRun)
	if !ok {
		return Gap{}
	}
	to, ok := h.PhaseStart(history.PhaseHeal)
	if !ok {
		to = from
	}
	if worked := from + h.Header.TimeMs*int64(time.Millisecond); h.Header.TimeMs > 0 {
		to = min(to, worked) // The clients may stop before the last fault is healed.
	}
	var ends []int64
	for _, o := range h.Ops {
		if o.Outcome == history.OK && isChange(o.Kind) && o.End > from && o.End < to {
			ends = append(ends, o.End)
		}
	}
	slices.Sort(ends)
	longest := Gap{time.Duration(from), time.Duration(from)}
	last := from
	for _, end := range append(ends, to) {
		if g := (Gap{time.Duration(last), time.Duration(end)}); g.Length() > longest.Length() {
			longest = g
		}
		last = end
	}
	return longest
}

// Write prints the summary for a terminal.
func (s *Summary) Write(w io.Writer) {
	h := s.Header
	fmt.Fprintf(w, "\n%s, faults %s, %s deployment of %d nodes, seed %d\n", h.Workload, orNone(h.Faults), h.Deploy, len(h.Nodes), h.Seed)
	if h.DropResponses > 0 {
		fmt.Fprintf(w, "%.0f%% of responses dropped\n", 100*h.DropResponses)
	}
	if h.LinkDelay > 0 {
		fmt.Fprintf(w, "%v of one-way latency between nodes\n", h.LinkDelay)
	}
	if h.FsyncDelay > 0 {
		fmt.Fprintf(w, "each fsync takes up to %v\n", h.FsyncDelay)
	}
	if h.DiskBytes > 0 {
		fmt.Fprintf(w, "a backlog of %d MiB on disks of %d MiB\n", h.BacklogBytes>>20, h.DiskBytes>>20)
	}
	if h.Plant != "" {
		fmt.Fprintf(w, "planted bug: %s\n", h.Plant)
	}
	fmt.Fprintf(w, "%d operations by %d clients in %v\n\n", s.Ops, h.Concurrency, s.Length.Round(100*time.Millisecond))
	fmt.Fprintf(w, "  %-14s %8s %8s %8s\n", "operation", "ok", "refused", "unknown")
	for _, k := range s.Kinds {
		fmt.Fprintf(w, "  %-14s %8d %8d %8d\n", k.Kind, k.OK, k.Refused, k.Unknown)
	}
	fmt.Fprintln(w)
	for _, f := range s.Faults {
		fmt.Fprintf(w, "  fault %-18s %4d times", f.Name, f.Count)
		if f.Failed > 0 {
			fmt.Fprintf(w, ", %d of them with an error", f.Failed)
		}
		if median, longest, ok := f.Recovery(); ok {
			fmt.Fprintf(w, "; the next send succeeded %v later (median), %v at most", median.Round(time.Millisecond), longest.Round(time.Millisecond))
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "  longest time without a successful write: %v, starting at %v\n\n", s.Gap.Length().Round(time.Millisecond), s.Gap.From.Round(time.Millisecond))
	for _, r := range s.Results {
		fmt.Fprintf(w, "  %-14s %8d %s", r.Checker, r.Checked, r.What)
		if n := len(r.Violations); n > 0 {
			fmt.Fprintf(w, ", %d VIOLATIONS", n)
		}
		if r.Note != "" {
			fmt.Fprintf(w, " (%s)", r.Note)
		}
		fmt.Fprintln(w)
	}
	s.writeVerdict(w)
}

// shownViolations is the number of violations in the text summary. The HTML report shows all of
// them.
const shownViolations = 5

func (s *Summary) writeVerdict(w io.Writer) {
	violations := s.Violations()
	if len(violations) == 0 {
		fmt.Fprint(w, "\nPASSED: no violation.\n")
		return
	}
	fmt.Fprintf(w, "\nFAILED: %d violations. The first:\n", len(violations))
	for _, v := range violations[:min(len(violations), shownViolations)] {
		fmt.Fprintf(w, "  %s/%s: %s", v.Checker, v.Rule, v.Text)
		if len(v.Ops) > 0 {
			fmt.Fprintf(w, " (operations %s)", numbers(v.Ops))
		}
		fmt.Fprintln(w)
	}
}

func orNone(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}

func numbers(ids []int64) string {
	var parts []string
	for _, id := range ids {
		parts = append(parts, fmt.Sprint(id))
	}
	return strings.Join(parts, ", ")
}
