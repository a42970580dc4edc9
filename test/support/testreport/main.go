// The testreport command reads the events of go test -json, and prints each package's result and the output of the tests
// that did not pass. It leaves the exit status to go test.
//
// It replaces a tool such as gotestsum, which the first make test would have to download and compile.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
)

func main() {
	verbose := flag.Bool("v", false, "print all output as it arrives")
	skippedPath := flag.String("skipped", os.DevNull, "the `file` to which to add the tests that this machine could not run")
	flag.Parse()
	log.SetFlags(0)
	skipped, err := os.OpenFile(*skippedPath, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	r := report{out: os.Stdout, verbose: *verbose}
	err = r.read(os.Stdin)
	_, writeErr := skipped.WriteString(r.skippedTests())
	if err := errors.Join(err, writeErr, skipped.Close()); err != nil {
		log.Fatal(err)
	}
}

// event is a line of go test -json. Test is empty if it concerns a whole package.
type event struct{ Action, Package, Test, Output string }

type report struct {
	out     io.Writer
	verbose bool
	held    map[string]map[string][]string // the output that may still be needed, by package and test
	counts  map[string]int                 // the tests, by result
	skipped map[string][]string            // the tests, by reason
}

func (r *report) read(events io.Reader) error {
	r.held, r.counts, r.skipped = map[string]map[string][]string{}, map[string]int{}, map[string][]string{}
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(r.out, lines.Text())
			continue
		}
		r.add(e)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.counts["pass"], r.counts["fail"], r.counts["skip"])
	return lines.Err()
}

func (r *report) add(e event) {
	if r.held[e.Package] == nil {
		r.held[e.Package] = map[string][]string{}
	}
	if r.verbose || e.Action == "build-output" {
		fmt.Fprint(r.out, e.Output)
	}
	isResult := e.Action == "pass" || e.Action == "fail" || e.Action == "skip"
	switch {
	case isResult && e.Test == "":
		r.endPackage(e)
	case isResult:
		r.endTest(e)
	case e.Output != "" && !strings.HasPrefix(e.Output, "=== "):
		r.held[e.Package][e.Test] = append(r.held[e.Package][e.Test], e.Output)
	}
}

func (r *report) endTest(e event) {
	r.counts[e.Action]++
	output := r.held[e.Package][e.Test]
	delete(r.held[e.Package], e.Test)
	switch e.Action {
	case "fail":
		r.printHeld(output...)
	case "skip":
		reason := reasonIn(output)
		if intended := strings.HasPrefix(reason, "needs TEST_TIER=") || strings.HasPrefix(reason, "is excluded: "); !intended {
			r.skipped[reason] = append(r.skipped[reason], e.Package+" "+e.Test)
		}
	}
}

func (r *report) printHeld(lines ...string) {
	if !r.verbose {
		fmt.Fprint(r.out, strings.Join(lines, ""))
	}
}

// reasonIn returns the last line that a skipped test has logged.
func reasonIn(output []string) string {
	for _, line := range slices.Backward(output) {
		if place, text, ok := strings.Cut(line, ": "); ok && strings.Contains(place, ".go:") {
			return strings.TrimSpace(text)
		}
	}
	return "no reason was given"
}

func (r *report) endPackage(e event) {
	held := r.held[e.Package]
	delete(r.held, e.Package)
	switch own := held[""]; {
	case e.Action == "fail": // After a panic or a timeout, some tests have no result. The package's own output comes last.
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(held))) {
			r.printHeld(held[test]...)
		}
	case e.Action == "pass" && len(own) > 0:
		r.printHeld(own[len(own)-1])
	}
}

// skippedTests returns each reason for a skip, followed by the tests that gave it.
func (r *report) skippedTests() string {
	var text strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		fmt.Fprintf(&text, "%s\n    %s\n", reason, strings.Join(r.skipped[reason], "\n    "))
	}
	return text.String()
}
