package faulttest

import (
	"cmp"
	"fmt"
	"time"
)

// ending says how a run of the producer ended.
type ending struct {
	exit        error  // nil if it exited with 0
	report      string // the line of its output that reports a failure, if there is one
	outlasted   bool   // whether it was still running when a lasting fault ran out of patience
	sawRecovery bool   // the same for a fault whose length was given
}

// judge decides a case's outcome, and which mistake it shows.
func (c producerCase) judge(v Verdict, end ending, attemptTimeout time.Duration) Result {
	r, exit := Result{Case: c.name, Verdict: v, report: end.report}, end.exit
	missed := v.Injected == 0 && c.name != caseNone
	excused := c.mayGiveUp && !missed
	lossIsLogged := end.report != "" && len(v.Lost) > 0
	waited := time.Duration(v.LongestWaitMs) * time.Millisecond
	switch {
	case len(v.Repeated) > 0:
		r.Outcome, r.Mistake = outcomeRepeated, c.repeatMistake(v)
	case len(v.Unexpected) > 0 && (exit == nil || excused):
		r.Outcome, r.Mistake = outcomeChanged, mistakeChanged
	case exit == errHung && excused:
		r.Outcome, r.Reason = outcomeLeftOut, "The producer was still waiting when it was stopped. Raise --hang-after to see how it ends."
		r.Unchecked = c.hides
	case exit == errHung:
		r.Outcome, r.Mistake = outcomeHung, mistakeHang
	case exit != nil && excused:
		r.Outcome, r.Passed, r.Reason = outcomePassed, true, "The producer reported the failure with "+exit.Error()+"."
	case exit != nil, lossIsLogged && !excused:
		r.Outcome, r.Mistake = outcomeError, c.givesUp+keyAdvice(v)
	case len(v.Lost) > 0 && !lossIsLogged:
		r.Outcome, r.Mistake = outcomeLost, c.loses
	case end.report != "" && excused:
		r.Outcome, r.Passed, r.Reason = outcomePassed, true, fmt.Sprintf("The producer exited with 0, and only its output shows the failure: %q. An exit with an error is safer.", end.report)
	case c.kind == slow && waited > attemptTimeout:
		r.Outcome, r.Mistake = outcomeNoTimeout, mistakeNoTimeout
	case missed && c.onlyFor != "":
		r.Outcome, r.Reason = outcomeLeftOut, "The fault happens only to "+c.onlyFor+"."
	case missed:
		r.Outcome = outcomeUntested
	case end.outlasted:
		r.Outcome, r.Outlasted, r.Reason = outcomeLeftOut, true, "The producer stored every line, but had not given up when the fault ended. To see how it does, raise --hang-after."
		r.Unchecked = c.hides
	case end.sawRecovery:
		r.Outcome, r.Passed, r.Reason = outcomePassed, true, "The producer retried until the fault ended. To see how it gives up, omit --outage."
		r.Unchecked = c.hides
	default:
		r.Outcome, r.Passed = outcomePassed, true
	}
	if missed && r.failed() {
		r.Mistake = mistakeNoFault
	}
	r.Seen = seen(v, r.Outcome)

	lost := "silently lost"
	if exit != nil {
		r.Exit = exit.Error()
	}
	if exit != nil || lossIsLogged {
		lost = "not stored"
	}
	r.facts = fmt.Sprintf("%d sent, %d stored, %s", v.Sent, v.Stored, howMany(int(v.Injected), "fault"))
	if r.failed() {
		r.facts += some(v.Lost, lost) + some(v.Repeated, "repeated") + some(v.Unexpected, "never sent")
	}
	if r.Outcome == outcomeNoTimeout {
		r.facts += fmt.Sprintf("; waited %v for a response", waited)
	}
	return r
}

// seen returns what the cluster saw that bears on an outcome.
func seen(v Verdict, outcome string) string {
	dependsOnKeys := outcome == outcomeRepeated || outcome == outcomeError
	switch {
	case outcome == outcomeChanged:
		return v.change
	case dependsOnKeys && v.keyless > 0:
		return "The cluster saw sends without a deduplication key."
	case outcome == outcomeRepeated && v.named > 0:
		return "The cluster saw named calls without a deduplication key, so the repeats were new calls."
	case outcome == outcomeRepeated && v.keyed > 0:
		return "The cluster saw sends with deduplication keys, so the repeats did not reuse them."
	}
	return ""
}

// repeatMistake explains a repeat. It names both causes only if the cluster cannot tell, as with SQS.
func (c producerCase) repeatMistake(v Verdict) string {
	switch {
	case v.keyless > 0:
		return mistakeKeyless
	case v.named > 0:
		return mistakeNewCall
	case v.keyed > 0:
		return cmp.Or(c.repeats, mistakeNewKey)
	}
	return cmp.Or(c.repeats, mistakeNoKey)
}

// keyAdvice returns what a producer that gave up must do about its keys before it retries more.
func keyAdvice(v Verdict) string {
	if v.keyless > 0 {
		return hintKey
	}
	return ""
}
