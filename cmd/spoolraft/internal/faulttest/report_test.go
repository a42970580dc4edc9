package faulttest

import (
	"encoding/xml"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func parseJUnit(t *testing.T, report *Report) junitSuite {
	t.Helper()
	var parsed junitSuites
	if err := xml.Unmarshal(report.JUnit(), &parsed); err != nil {
		t.Fatalf("%v:\n%s", err, report.JUnit())
	}
	return parsed.Suite
}

func TestNoOutputBreaksTheJUnitFile(t *testing.T) {
	pieces := []string{"]]>", "</system-out>", "<a>", "&", `"`, "\x00", "\x1b[31m", "\xff", "\uffff", "\r\n", "é"}
	random := rand.New(rand.NewPCG(1, 3))
	for range 200 {
		var text string
		for range 8 {
			text += pieces[random.IntN(len(pieces))]
		}
		report := new(Producer).NewReport()
		report.Add(Result{Case: caseDrop, Outcome: outcomeError, Stderr: text, Output: text + "<the end>", Repeat: "again " + text})
		got := parseJUnit(t, report).Cases[0]
		if !strings.HasSuffix(got.Output, "<the end>") || !strings.Contains(got.Failure.Text, "again ") {
			t.Fatalf("%q: got %+v", text, got)
		}
	}
}

func TestJUnitIsGreenOnlyIfTheTestPassed(t *testing.T) {
	results := []Result{{Outcome: outcomePassed, Verdict: Verdict{Passed: true}}, {Outcome: outcomeLost}, {Outcome: outcomeLeftOut}, {Outcome: outcomeLeftOut, Outlasted: true}}
	for _, result := range results {
		for facts := range 1 << 2 {
			report := new(Producer).NewReport()
			result.Case = caseUnknown
			report.Add(result)
			if facts&1 != 0 {
				report.Stopped = "stopped by a signal"
			}
			passed := facts&2 != 0 && report.Conclude(io.Discard) == nil
			suite := parseJUnit(t, report)
			isGreen := suite.Failures+suite.Errors == 0
			if isGreen != passed || report.Passed != passed || passed && (report.Stopped != "" || !result.Passed) || suite.Tests != len(ProducerCases())+suite.Errors {
				t.Errorf("%+v with %02b: passed is %v, but got %+v", result, facts, passed, suite)
			}
		}
	}
}

func TestTheLastLinesNameWhatAnOutlastedCaseHides(t *testing.T) {
	for _, c := range producerCases(time.Second, 1) {
		if c.kind != lasting && c.kind != killsQuorum && c.kind != killsAll {
			continue
		}
		for _, end := range []ending{{outlasted: true}, {sawRecovery: true}, {exit: errHung}} {
			report := (&Producer{Patience: 75 * time.Second}).NewReport()
			report.Add(c.judge(Verdict{Injected: 1}, end, time.Second))
			var text strings.Builder
			_ = report.Conclude(&text)
			if c.hides == "" || !strings.HasSuffix(text.String(), c.hides+"\n"+report.outlastRemedy+"\n") {
				t.Errorf("%s with %+v:\n%s", c.name, end, &text)
			}
		}
	}
}

func TestAdviceFollowsTheKeysThatTheClusterSaw(t *testing.T) {
	for _, c := range producerCases(time.Second, 1)[1:] {
		for _, exit := range []error{nil, errors.New("exit status 1")} {
			for repeats := range 2 {
				advice := func(v Verdict) string {
					v.Injected = 1
					v.Repeated = make([]string, repeats)
					return new(Producer).NewReport().Add(c.judge(v, ending{exit: exit}, time.Second))
				}
				if got := advice(Verdict{keyed: 1}); strings.Contains(got, "no deduplication key") || strings.Contains(got, hintKey) {
					t.Errorf("a producer with keys reads: %s", got)
				}
				if got := advice(Verdict{named: 1}); strings.Contains(got, hintKey) || repeats > 0 && !strings.Contains(got, mistakeNewCall) {
					t.Errorf("a producer that names its calls reads: %s", got)
				}
				if got := advice(Verdict{keyless: 1}); repeats > 0 && !strings.Contains(got, mistakeKeyless) {
					t.Errorf("a producer without keys reads: %s", got)
				}
			}
		}
	}
}

func TestResultsAreReportedInOrderHoweverTheyFinish(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 4))
	for range 100 {
		names := ProducerCases()
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		finished := names[:random.IntN(len(names)+1)]
		var reported []string
		a := newAgenda(producerCases(time.Second, 1), func(r Result) error {
			reported = append(reported, r.Case)
			return nil
		})
		for _, name := range finished {
			_ = a.finish(Result{Case: name})
		}
		_ = a.reportRest()
		want := slices.DeleteFunc(ProducerCases(), func(name string) bool { return !slices.Contains(finished, name) })
		if !slices.Equal(reported, want) {
			t.Fatalf("%v finished, and %v were reported", finished, reported)
		}
	}
}
