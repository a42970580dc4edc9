package faulttest

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// These types have the shape of the reports of Ant and pytest, which CI services read.
type (
	junitSuites struct {
		XMLName xml.Name   `xml:"testsuites"`
		Suite   junitSuite `xml:"testsuite"`
	}
	junitSuite struct {
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Errors   int         `xml:"errors,attr"`
		Skipped  int         `xml:"skipped,attr"`
		Time     string      `xml:"time,attr"`
		Cases    []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Name    string     `xml:"name,attr"`
		Class   string     `xml:"classname,attr"`
		Time    string     `xml:"time,attr"`
		Failure *junitNote `xml:"failure"`
		Error   *junitNote `xml:"error"`
		Skipped *junitNote `xml:"skipped"`
		Output  string     `xml:"system-out,omitempty"`
	}
	junitNote struct {
		Message string `xml:"message,attr"`
		Type    string `xml:"type,attr,omitempty"`
		Text    string `xml:",chardata"`
	}
)

// JUnit returns the report as JUnit XML. A test that has not finished, or has tested nothing, gets a further case with
// an error, so that no CI service shows it as a success.
func (t *Report) JUnit() []byte {
	suite := junitSuite{Name: "spoolraft.faults." + t.role}
	var seconds float64
	for _, r := range t.Cases {
		c := t.junitCase(r)
		if c.Failure != nil {
			suite.Failures++
		}
		if c.Skipped != nil {
			suite.Skipped++
		}
		suite.add(c, r.Seconds)
		seconds += r.Seconds
	}
	for _, name := range t.NotRun {
		suite.add(junitCase{Name: name, Skipped: &junitNote{Message: "The case was not run."}}, 0)
		suite.Skipped++
	}
	if problem := t.problem(); problem != "" {
		suite.add(junitCase{Name: "whole test", Error: &junitNote{Message: term.Visible(problem)}}, 0)
		suite.Errors++
	}
	suite.Time = fmt.Sprintf("%.3f", seconds)
	text, _ := xml.MarshalIndent(junitSuites{Suite: suite}, "", "  ") // The encoder replaces what XML cannot hold.
	return []byte(xml.Header + string(text) + "\n")
}

func (s *junitSuite) add(c junitCase, seconds float64) {
	c.Class = s.Name
	c.Time = fmt.Sprintf("%.3f", seconds)
	s.Cases = append(s.Cases, c)
	s.Tests++
}

func (t *Report) junitCase(r Result) junitCase {
	c := junitCase{Name: r.Case}
	outcome, notes := t.describe(r)
	if r.Unchecked != "" {
		notes = append(notes, "This mistake went unchecked: "+r.Unchecked)
	}
	text := term.Visible(strings.Join(notes, "\n"))
	switch {
	case r.failed():
		c.Failure = &junitNote{Type: r.Outcome, Message: term.Visible(outcome + ": " + cmp.Or(r.Mistake, r.facts))}
		c.Failure.Text = text + "\n\nTo repeat the case:\n" + term.Visible(r.Repeat)
		c.Output = term.Visible(r.Output)
	case r.Passed:
		c.Output = text
	default:
		c.Skipped = &junitNote{Message: text}
	}
	return c
}
