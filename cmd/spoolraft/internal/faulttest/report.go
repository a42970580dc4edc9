package faulttest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// These are the outcomes of a case.
const (
	outcomePassed    = "passed"
	outcomeLeftOut   = "left-out" // The case does not apply, so it neither passes nor fails.
	outcomeHung      = "hung"
	outcomeError     = "error"  // The program exited with an error, so its user knows that something is wrong.
	outcomeExited    = "exited" // The consumer exited with 0.
	outcomeChanged   = "changed"
	outcomeLost      = "lost"
	outcomeRepeated  = "repeated"
	outcomeNoTimeout = "no-timeout"
	outcomeUntested  = "untested"
)

// caseNone has no faults. If it fails, a test ends, because the other cases would blame their faults.
const caseNone = "none"

// Result is the result of one case. For a consumer, Stored counts the effects.
type Result struct {
	Case    string `json:"case"`
	Outcome string `json:"outcome"`
	Verdict
	Outlasted bool    `json:"outlasted,omitempty"` // whether it was left out only because the producer never gave up
	Attempts  int     `json:"attempts,omitempty"`  // how many timings the case sampled; Injected of them hit the handler
	Exit      string  `json:"exit,omitempty"`      // how the program ended, unless it exited with 0
	Stderr    string  `json:"stderr,omitempty"`    // the error that it printed
	Seen      string  `json:"seen,omitempty"`      // what the cluster saw
	Mistake   string  `json:"mistake,omitempty"`   // why the case failed
	Remedy    string  `json:"remedy,omitempty"`
	Reason    string  `json:"reason,omitempty"`    // why the case was left out, or how it passed
	Unchecked string  `json:"unchecked,omitempty"` // the mistake that the case could not look for, because the producer never gave up
	Output    string  `json:"output,omitempty"`    // the end of what the program printed in a failed case
	Seconds   float64 `json:"seconds"`
	Repeat    string  `json:"repeat"` // the command that runs this case again

	facts   string // the counts, in words
	report  string // see [ending]
	isCheck bool   // whether the case was not selected, and has passed as a check of the setup
}

func (r Result) failed() bool { return !r.Passed && r.Outcome != outcomeLeftOut }

func (r *Result) keepOutput(output *outputTail) {
	if r.failed() {
		r.Output = output.String()
	}
}

func (r *Result) took(d time.Duration) { r.Seconds = float64(d.Milliseconds()) / 1000 }

func leftOut(name, reason string) Result {
	r := Result{Case: name, Outcome: outcomeLeftOut, Reason: reason}
	r.Compare(nil, nil)
	return r
}

// some describes a list of messages by its length and its first message.
func some(messages []string, what string) string {
	if len(messages) == 0 {
		return ""
	}
	return fmt.Sprintf("; %d %s, such as %.40q", len(messages), what, messages[0])
}

// Report is the result of a test.
type Report struct {
	Passed  bool     `json:"passed"`
	Seed    uint32   `json:"seed"`
	Cases   []Result `json:"cases"`
	NotRun  []string `json:"notRun"`            // the cases that were not selected, or did not finish
	Stopped string   `json:"stopped,omitempty"` // why the test ended early, unless a case says so

	Heading       string `json:"-"` // the text before the first case
	concluded     bool
	outlastRemedy string // what to change if the producer never gave up
	role          string // producer or consumer
	width         int    // of the column with the cases' names
}

// Add records a case, and returns its text. That may quote the program's output.
func (t *Report) Add(r Result) string {
	t.NotRun = slices.DeleteFunc(t.NotRun, func(name string) bool { return name == r.Case })
	if r.isCheck {
		return ""
	}
	t.Cases = append(t.Cases, r)
	outcome, notes := t.describe(r)
	return fmt.Sprintf("%-*s %-11s %s\n", t.width, r.Case, outcome, strings.Join(notes, "\n"+strings.Repeat(" ", t.width+1)))
}

// describe returns a case's outcome and the lines that explain it.
func (t *Report) describe(r Result) (outcome string, notes []string) {
	outcome, notes = strings.ReplaceAll(r.Outcome, "-", " "), []string{r.facts, r.Reason}
	switch {
	case r.Outcome == outcomeLeftOut:
		notes = []string{r.Reason}
	case r.Outcome == outcomeError && r.Exit == "" && r.report != "":
		notes = append(notes, "The "+t.role+" reported: "+r.report)
	case r.Outcome == outcomeError:
		notes = append(notes, strings.TrimSuffix("The "+t.role+" ended with "+r.Exit+": "+r.Stderr, ": "))
	case r.failed() && r.Stderr != "":
		notes = append(notes, "The "+t.role+" printed: "+r.Stderr)
	}
	if r.failed() {
		outcome = strings.ToUpper(outcome)
	}
	return outcome, slices.DeleteFunc(append(notes, r.Seen, r.Mistake, r.Remedy), blank)
}

// Conclude sets t.Passed and prints the summary. It returns an error unless the program passed.
// The caller first sets t.Stopped if the test has ended early.
func (t *Report) Conclude(w io.Writer) error {
	var passed, failed []Result
	for _, r := range t.Cases {
		if r.Passed {
			passed = append(passed, r)
		} else if r.failed() {
			failed = append(failed, r)
		}
	}
	fmt.Fprintf(w, "\n%d passed, %d failed, %d left out.\n", len(passed), len(failed), len(t.Cases)-len(passed)-len(failed))
	if len(t.NotRun) > 0 {
		fmt.Fprintf(w, "Not run: %s.\n", strings.Join(t.NotRun, ", "))
	}
	if slices.ContainsFunc(passed, func(r Result) bool { return r.Attempts > 0 }) {
		fmt.Fprintln(w, "Cases with attempts sample timings, so they can miss a short gap. Other seeds, or more lines with a longer --kill-for, try more timings.")
	}
	if len(failed) > 0 {
		fmt.Fprintf(w, "To repeat a case and see the %s's output:\n  %s\n", t.role, failed[0].Repeat)
	}
	t.printUnchecked(w)
	t.concluded = true
	switch {
	case t.problem() != "":
		return errors.New(t.problem())
	case len(failed) > 0:
		return fmt.Errorf("the %s failed %s", t.role, howMany(len(failed), "case"))
	}
	t.Passed = true
	return nil
}

// problem returns why the test cannot pass even if no case has failed, or "".
func (t *Report) problem() string {
	hasVerdict := slices.ContainsFunc(t.Cases, func(r Result) bool { return r.Outcome != outcomeLeftOut })
	switch {
	case !t.concluded:
		return "the test did not finish"
	case t.Stopped != "":
		return t.Stopped
	case !hasVerdict:
		return fmt.Sprintf("the case %s was left out, so nothing was tested", t.Cases[0].Case)
	}
	return ""
}

// printUnchecked names the mistakes that a producer may have hidden by outlasting their cases.
func (t *Report) printUnchecked(w io.Writer) {
	unchecked := slices.DeleteFunc(slices.Clone(t.Cases), func(r Result) bool { return r.Unchecked == "" })
	if len(unchecked) == 0 {
		return
	}
	fmt.Fprintln(w, "The producer was still retrying when these cases ended, so these mistakes went unchecked:")
	for _, r := range unchecked {
		fmt.Fprintf(w, "  %-*s %s\n", t.width, r.Case, r.Unchecked)
	}
	fmt.Fprintln(w, t.outlastRemedy)
}

func howMany(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
