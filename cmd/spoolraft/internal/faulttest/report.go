package faulttest

import (
	"fmt"
	"io"
	"slices"
	"strings"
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
	Unproven  bool   `json:"unproven,omitempty"`  // whether it passed only by a guess, which --strict does not make
	Outlasted bool   `json:"outlasted,omitempty"` // whether it was left out only because the producer never gave up
	Attempts  int    `json:"attempts,omitempty"`  // how many timings the case sampled; Injected of them hit the handler
	Exit      string `json:"exit,omitempty"`      // how the program ended, unless it exited with 0
	Stderr    string `json:"stderr,omitempty"`    // the error that it printed
	Mistake   string `json:"mistake,omitempty"`   // why the case failed
	Remedy    string `json:"remedy,omitempty"`
	Reason    string `json:"reason,omitempty"` // why the case was left out, or how it passed
	Repeat    string `json:"repeat"`           // the command that runs this case again

	facts   string  // the counts, in words
	printed printed // by a producer
	report  string  // see [ending]
}

func (r Result) failed() bool { return !r.Passed && r.Outcome != outcomeLeftOut }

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
	Passed bool     `json:"passed"`
	Seed   uint32   `json:"seed"`
	Cases  []Result `json:"cases"`

	Heading string `json:"-"` // the text before the first case
	strict  bool
	role    string // producer or consumer
	width   int    // of the column with the cases' names
}

// Add records a case, and returns its text. That may quote the program's output.
func (t *Report) Add(r Result) string {
	t.Cases = append(t.Cases, r)
	outcome, notes := strings.ReplaceAll(r.Outcome, "-", " "), []string{r.facts, r.Reason}
	switch {
	case r.Outcome == outcomeLeftOut:
		notes = []string{r.Reason}
	case r.Unproven:
		outcome = "unproven"
		notes = []string{r.facts, r.Reason, "That this line reports the loss is only a guess."}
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
	notes = slices.DeleteFunc(append(notes, r.Mistake, r.Remedy), blank)
	return fmt.Sprintf("%-*s %-11s %s\n", t.width, r.Case, outcome, strings.Join(notes, "\n"+strings.Repeat(" ", t.width+1)))
}

// Conclude sets t.Passed and prints the summary. It returns an error unless the program passed.
func (t *Report) Conclude(w io.Writer) error {
	var passed, failed []Result
	var unproven, outlasted []string
	for _, r := range t.Cases {
		if r.Outlasted {
			outlasted = append(outlasted, r.Case)
		}
		if r.Unproven {
			unproven = append(unproven, r.Case)
		}
		if r.Passed {
			passed = append(passed, r)
		} else if r.failed() {
			failed = append(failed, r)
		}
	}
	fmt.Fprintf(w, "\n%d passed, %d failed, %d left out.\n", len(passed), len(failed), len(t.Cases)-len(passed)-len(failed))
	if slices.ContainsFunc(passed, func(r Result) bool { return r.Attempts > 0 }) {
		fmt.Fprintln(w, "Cases with attempts sample timings, so they can miss a short gap. Other seeds, or more lines with a longer --kill-for, try more timings.")
	}
	if len(outlasted) > 0 {
		fmt.Fprintf(w, "How the producer gives up is not tested, because it was still retrying in these cases: %s. Raise --hang-after.\n", strings.Join(outlasted, ", "))
	}
	if len(unproven) > 0 {
		fmt.Fprintf(w, "These passes are unproven, because lines were lost and the producer exited with 0: %s.\n", strings.Join(unproven, ", "))
		fmt.Fprintln(w, "Add --strict, and either exit with an error or give the wording of a failure to --reports.")
	}
	keepsReleasedExitCode := !t.strict && len(outlasted) > 0
	switch {
	case len(failed) > 0:
		fmt.Fprintf(w, "To repeat a case and see the %s's output:\n  %s\n", t.role, failed[0].Repeat)
		return fmt.Errorf("the %s failed %s", t.role, howMany(len(failed), "case"))
	case len(passed) == 0 && !keepsReleasedExitCode:
		return fmt.Errorf("the case %s was left out, so nothing was tested", t.Cases[0].Case)
	}
	t.Passed = true
	return nil
}

func howMany(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
