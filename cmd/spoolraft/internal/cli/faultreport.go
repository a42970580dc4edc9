package cli

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"
)

// These are the outcomes of a case.
const (
	outcomePassed    = "passed"
	outcomeLeftOut   = "left-out" // The case does not apply, so it neither passes nor fails.
	outcomeHung      = "hung"
	outcomeError     = "error" // The producer exited with an error, so its user knows that something is wrong.
	outcomeChanged   = "changed"
	outcomeLost      = "lost"
	outcomeRepeated  = "repeated"
	outcomeNoTimeout = "no-timeout"
	outcomeUntested  = "untested"
)

// caseResult is the result of one case of "faults test".
type caseResult struct {
	Case    string `json:"case"`
	Outcome string `json:"outcome"`
	verdict
	Exit    string `json:"exit,omitempty"`    // how the producer ended, unless it exited with 0
	Stderr  string `json:"stderr,omitempty"`  // the last line of its standard error, if Exit is set
	Mistake string `json:"mistake,omitempty"` // why the case failed
	Reason  string `json:"reason,omitempty"`  // why the case was left out
	Repeat  string `json:"repeat"`            // the command that runs this case again
}

func (r caseResult) failed() bool { return !r.Passed && r.Outcome != outcomeLeftOut }

func leftOut(c faultCase, reason string) caseResult {
	r := caseResult{Case: c.name, Outcome: outcomeLeftOut, Reason: reason}
	r.compare(nil, nil)
	return r
}

// judge decides a case's outcome, and which mistake it shows.
func judge(c faultCase, v verdict, run *producerRun, attemptTimeout time.Duration) caseResult {
	r := caseResult{Case: c.name, verdict: v}
	if run.err != nil {
		r.Exit, r.Stderr = run.err.Error(), run.stderr
	}
	missed := v.Injected == 0 && c.name != caseNone
	switch {
	case run.err == errHung:
		r.Outcome, r.Mistake = outcomeHung, mistakeHang
	case run.err != nil:
		r.Outcome, r.Mistake = outcomeError, c.givesUp
	case len(v.Unexpected) > 0:
		r.Outcome, r.Mistake = outcomeChanged, mistakeChanged
	case len(v.Lost) > 0:
		r.Outcome, r.Mistake = outcomeLost, c.loses
	case len(v.Repeated) > 0:
		r.Outcome, r.Mistake = outcomeRepeated, cmp.Or(c.repeats, mistakeNoKey)
	case !c.holds && c.once && time.Duration(v.LongestWaitMs)*time.Millisecond > attemptTimeout:
		r.Outcome, r.Mistake = outcomeNoTimeout, mistakeNoTimeout
	case missed && c.onlyFor != "":
		r.Outcome, r.Reason = outcomeLeftOut, "The fault happens only to "+c.onlyFor+"."
	case missed:
		r.Outcome = outcomeUntested
	default:
		r.Outcome, r.Passed = outcomePassed, true
	}
	if missed && r.failed() {
		r.Mistake = "No fault struck, so nothing was tested. Send to SPOOLER_QUEUE at the addresses in SPOOLER_API; --case " + caseNone + " shows the producer's output."
	}
	return r
}

// trialReport is the result of "faults test".
type trialReport struct {
	Passed bool         `json:"passed"`
	Seed   uint32       `json:"seed"`
	Cases  []caseResult `json:"cases"`
}

// add records a case and prints it. A producer without a stable key repeats messages under most faults, so
// those cases name that mistake instead of their own.
func (t *trialReport) add(w io.Writer, r caseResult) error {
	lacksKey := slices.ContainsFunc(t.Cases, func(earlier caseResult) bool { return earlier.Case == caseDrop && earlier.Outcome == outcomeRepeated })
	if lacksKey && r.Outcome == outcomeRepeated {
		r.Mistake = mistakeNoKey
	}
	t.Cases = append(t.Cases, r)
	_, err := io.WriteString(w, r.text())
	return outputError(err)
}

func (r caseResult) text() string {
	const format, indent = "%-12s %-11s %s\n", "             "
	if r.Outcome == outcomeLeftOut {
		return fmt.Sprintf(format, r.Case, "left out", r.Reason)
	}
	facts := fmt.Sprintf("%d sent, %d stored, %s", r.Sent, r.Stored, howMany(int(r.Injected), "fault"))
	if r.Passed {
		return fmt.Sprintf(format, r.Case, r.Outcome, facts)
	}
	lost := "silently lost"
	if r.Exit != "" {
		lost = "not stored"
	}
	facts += some(r.Lost, lost) + some(r.Repeated, "repeated") + some(r.Unexpected, "never sent")
	if r.Outcome == outcomeNoTimeout {
		facts += fmt.Sprintf("; waited %v for a response", time.Duration(r.LongestWaitMs)*time.Millisecond)
	}
	text := fmt.Sprintf(format, r.Case, strings.ToUpper(strings.ReplaceAll(r.Outcome, "-", " ")), facts)
	if r.Outcome == outcomeError {
		text += indent + strings.TrimSuffix("The producer ended with "+r.Exit+": "+cell(r.Stderr), ": ") + "\n"
	}
	return text + indent + r.Mistake + "\n"
}

// some describes a list of messages by its length and its first message.
func some(messages []string, what string) string {
	if len(messages) == 0 {
		return ""
	}
	return fmt.Sprintf("; %d %s, such as %.40q", len(messages), what, messages[0])
}

// conclude sets t.Passed and prints the summary. It returns an error unless the producer passed.
func (t *trialReport) conclude(w io.Writer) error {
	var passed, failed []caseResult
	for _, r := range t.Cases {
		if r.Passed {
			passed = append(passed, r)
		} else if r.failed() {
			failed = append(failed, r)
		}
	}
	fmt.Fprintf(w, "\n%d passed, %d failed, %d left out.\n", len(passed), len(failed), len(t.Cases)-len(passed)-len(failed))
	switch {
	case len(failed) > 0:
		fmt.Fprintf(w, "To repeat a case and see the producer's output:\n  %s\n", failed[0].Repeat)
		return Failure{fmt.Errorf("the producer failed %s", howMany(len(failed), "case"))}
	case len(passed) == 0:
		return Failure{fmt.Errorf("the case %s was left out, so nothing was tested", t.Cases[0].Case)}
	}
	t.Passed = true
	return nil
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shellLine quotes a command for a POSIX shell.
func shellLine(words []string) string {
	quoted := slices.Clone(words)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

func howMany(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
