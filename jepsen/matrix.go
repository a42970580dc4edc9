package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/nemesis"
	"github.com/spoolraft/spoolraft/jepsen/internal/report"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
	"github.com/spoolraft/spoolraft/test/support/mutant"
)

// matrix is a set of runs that combines each workload with each fault.
type matrix struct {
	workloads, faults []string
	runArgs           []string // the flags that are passed to every run
	out, binary       string
	seed              uint64 // the first run's seed, incremented for each later run; 0 for random seeds
	parallel          int
}

// cell is one run of a matrix and its verdict.
type cell struct {
	Workload string `json:"workload"`
	Faults   string `json:"faults"`
	Seed     uint64 `json:"seed"`
	Verdict  string `json:"verdict"`
	Ops      int    `json:"operations"`
	OK       int    `json:"ok"`
	Refused  int    `json:"refused"`
	Unknown  int    `json:"unknown"`
	Injected int    `json:"injected"`
	GapMs    int64  `json:"longestGapMs"`
}

// These are the possible verdicts of a cell.
const (
	verdictPassed = "passed"
	verdictFailed = "FAILED"
	verdictNoRun  = "no run"
)

func parseMatrix(args []string, errOut io.Writer) (*matrix, error) {
	m := &matrix{}
	f := flag.NewFlagSet("jepsen matrix", flag.ContinueOnError)
	f.SetOutput(errOut)
	workloads := f.String("workloads", strings.Join(workload.Names(), ","), "comma-separated workloads")
	// Leave the upgrade fault out of the default list, because it needs a second binary.
	usual := slices.DeleteFunc(nemesis.Names(), func(name string) bool { return name == "upgrade" })
	faults := f.String("faults", strings.Join(usual, " "), "space-separated faults; faults joined by commas are injected in the same run")
	f.StringVar(&m.out, "out", "", "directory for the table and each run's results (default: a new temporary directory)")
	f.StringVar(&m.binary, "binary", "", "server binary (default: build ./cmd/spoolraft)")
	f.Uint64Var(&m.seed, "seed", 0, "seed of the first run, incremented for each later run (0: random seeds)")
	f.IntVar(&m.parallel, "parallel", 1, "number of concurrent runs")
	f.Usage = func() {
		fmt.Fprintln(errOut, "Usage: jepsen matrix [flags] [-- flags of run]")
		f.PrintDefaults()
	}
	if err := f.Parse(args); err != nil {
		return nil, usageError{err}
	}
	m.workloads, m.faults, m.runArgs = strings.Split(*workloads, ","), strings.Fields(*faults), f.Args()
	if m.parallel < 1 {
		return nil, usageError{errors.New("--parallel must be positive")}
	}
	for i := range m.cells() {
		if _, err := m.options(i, errOut); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// cells returns the number of runs.
func (m *matrix) cells() int { return len(m.workloads) * len(m.faults) }

// options returns the options of run i.
func (m *matrix) options(i int, errOut io.Writer) (*options, error) {
	w, faults := m.workloads[i/len(m.faults)], m.faults[i%len(m.faults)]
	args := append([]string{}, m.runArgs...)
	args = append(args, "--workload", w, "--faults", faults, "--binary", m.binary,
		"--out", filepath.Join(m.out, w+"+"+strings.ReplaceAll(faults, ",", "+")))
	if m.seed > 0 {
		args = append(args, "--seed", strconv.FormatUint(m.seed+uint64(i), 10))
	}
	return parse(args, errOut)
}

// matrixCommand runs each workload with each fault, prints a table of the results and saves it as JSON. A
// failed run does not stop the others.
func matrixCommand(ctx context.Context, args []string, out, errOut io.Writer) error {
	m, err := parseMatrix(args, errOut)
	if err != nil {
		return err
	}
	if err := m.prepare(ctx, errOut); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d runs, results in %s\n", m.cells(), m.out)
	cells := m.runAll(ctx, out, errOut)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("the runs were interrupted: %w", err)
	}
	if err := m.writeTable(cells, out); err != nil {
		return err
	}
	return verdictOf(cells)
}

// prepare creates the results directory, and builds the server once for all runs.
func (m *matrix) prepare(ctx context.Context, errOut io.Writer) (err error) {
	for i := range m.cells() {
		o, err := m.options(i, errOut)
		if err == nil {
			err = o.refuseUsedOut()
		}
		if err != nil {
			return err
		}
	}
	if m.out == "" {
		m.out, err = os.MkdirTemp("", "jepsen-")
	} else {
		err = os.MkdirAll(m.out, 0o755)
	}
	if err != nil || m.binary != "" {
		return err
	}
	m.binary = filepath.Join(m.out, "spoolraft")
	return mutant.Build(ctx, mutant.Server, nil, m.binary)
}

// runAll executes the runs, m.parallel at a time, and prints the verdict of each when it ends.
func (m *matrix) runAll(ctx context.Context, out, errOut io.Writer) []cell {
	cells := make([]cell, m.cells())
	next := make(chan int)
	var workers sync.WaitGroup
	var printing sync.Mutex
	started, done := time.Now(), 0
	for range m.parallel {
		workers.Go(func() {
			for i := range next {
				cells[i] = m.runOne(ctx, i, errOut)
				printing.Lock()
				done++
				c := &cells[i]
				fmt.Fprintf(out, "%7.0f s  %d of %d  %s + %s: %s, %d operations\n", time.Since(started).Seconds(),
					done, len(cells), c.Workload, c.Faults, c.Verdict, c.Ops)
				printing.Unlock()
			}
		})
	}
	for i := range cells {
		if ctx.Err() == nil {
			next <- i
		}
	}
	close(next)
	workers.Wait()
	return cells
}

func (m *matrix) runOne(ctx context.Context, i int, errOut io.Writer) cell {
	o, err := m.options(i, errOut)
	if err != nil {
		return cell{Verdict: err.Error()} // parseMatrix has already validated the options.
	}
	c := cell{Workload: o.workload, Faults: o.faults, Seed: o.seed, Verdict: verdictNoRun}
	var log bytes.Buffer
	s, err := o.execute(ctx, &log)
	if err != nil {
		fmt.Fprintf(&log, "%v\n", err)
		fmt.Fprintf(errOut, "jepsen: %s + %s: %v\n", o.workload, o.faults, err)
	}
	// The verdict does not depend on this log, so a write error is ignored.
	_ = os.WriteFile(filepath.Join(o.out, "run.txt"), log.Bytes(), 0o644)
	if s != nil {
		c.count(s)
	}
	return c
}

// count copies the verdict and statistics of a test run into c, the run's entry in the test matrix.
func (c *cell) count(s *report.Summary) {
	c.Verdict = verdictPassed
	if !s.Passed() {
		c.Verdict = verdictFailed
	}
	c.Ops, c.GapMs = s.Ops, s.Gap.Length().Milliseconds()
	for _, k := range s.Kinds {
		c.OK, c.Refused, c.Unknown = c.OK+k.OK, c.Refused+k.Refused, c.Unknown+k.Unknown
	}
	for _, f := range s.Faults {
		c.Injected += f.Count - f.Failed
	}
}

func (m *matrix) writeTable(cells []cell, out io.Writer) error {
	var text bytes.Buffer
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "workload\tfaults\tverdict\tinjected\toperations\tok\trefused\tunknown\tlongest gap\tseed")
	for _, c := range cells {
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%d\t%d\t%.1f s\t%d\n", c.Workload, c.Faults, c.Verdict, c.Injected,
			c.Ops, c.OK, c.Refused, c.Unknown, float64(c.GapMs)/1000, c.Seed)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s", text.Bytes())
	data, err := json.MarshalIndent(cells, "", "  ")
	return errors.Join(err,
		os.WriteFile(filepath.Join(m.out, "matrix.txt"), text.Bytes(), 0o644),
		os.WriteFile(filepath.Join(m.out, "matrix.json"), data, 0o644))
}

// verdictOf returns the overall result of the runs. A violation takes precedence over a run
// that could not be completed.
func verdictOf(cells []cell) error {
	missing := 0
	for _, c := range cells {
		switch c.Verdict {
		case verdictFailed:
			return errViolation
		case verdictPassed:
		default:
			missing++
		}
	}
	if missing > 0 {
		return fmt.Errorf("%d of %d runs could not be completed", missing, len(cells))
	}
	return nil
}
