package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/checker"
	"github.com/spoolraft/spoolraft/jepsen/internal/report"
	"github.com/spoolraft/spoolraft/test/support/mutant"
)

// planted holds the options of the command that plants bugs in the server, one at a time, to check that
// they are detected.
type planted struct {
	bugs  []mutant.Bug
	tries int
	seed  uint64 // the first try's seed, incremented for each later try; 0 selects the bug's own seed
	out   string
}

// finding is the result of the search for one bug.
type finding struct {
	bug     mutant.Bug
	seed    uint64
	tries   int
	by      *checker.Violation // the violation that an expected checker reported, or nil
	after   time.Duration      // the time from the start of the workload to that violation
	others  []string           // other checkers that also reported violations
	problem error              // why the run could not be completed, or nil
}

func parsePlanted(args []string, errOut io.Writer) (*planted, error) {
	p := &planted{}
	f := flag.NewFlagSet("jepsen planted", flag.ContinueOnError)
	f.SetOutput(errOut)
	only := f.String("only", "", "comma-separated bugs to plant (default: all); see jepsen list")
	quick := f.Bool("quick", false, "plant only the bugs that are detected within seconds")
	f.IntVar(&p.tries, "tries", 3, "maximum number of harness runs per bug; each is longer than the last")
	f.Uint64Var(&p.seed, "seed", 0, "seed of each bug's first run, incremented for each later run (0: the bug's own seed)")
	f.StringVar(&p.out, "out", "", "directory for each run's results (default: a new temporary directory)")
	if err := f.Parse(args); err != nil {
		return nil, usageError{err}
	}
	bugs, err := mutant.Select(mutant.ServerBugs, strings.FieldsFunc(*only, func(r rune) bool { return r == ',' })...)
	if err != nil {
		return nil, usageError{err}
	}
	p.bugs = slices.DeleteFunc(bugs, func(m mutant.Bug) bool { return *quick && !m.Quick })
	if p.tries < 1 || f.NArg() > 0 {
		return nil, usageError{errors.New("--tries must be positive, and there are no arguments")}
	}
	return p, nil
}

// plantedCommand plants each bug, and prints whether and how soon it was detected.
func plantedCommand(ctx context.Context, args []string, out, errOut io.Writer) error {
	p, err := parsePlanted(args, errOut)
	if err != nil {
		return err
	}
	if p.out == "" {
		if p.out, err = os.MkdirTemp("", "jepsen-"); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "%d bugs, results in %s\n", len(p.bugs), p.out)
	defer os.Remove(p.binary(mutant.Server))
	defer os.Remove(p.binary(mutant.Simulator))
	if err := p.build(ctx); err != nil {
		return err
	}
	var all []finding
	for _, m := range p.bugs {
		for _, runHarness := range p.searches(m) {
			found, err := runHarness(ctx, m)
			if err != nil {
				return err
			}
			all = append(all, found)
			fmt.Fprintf(out, "%s: %s\n", m.Name, found.verdict())
		}
	}
	if err := writeFindings(all, out); err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(f finding) bool { return f.by == nil }) {
		return errUnnoticed
	}
	return nil
}

// build builds the server and the simulator, each with all bugs.
func (p *planted) build(ctx context.Context) error {
	for _, program := range []string{mutant.Server, mutant.Simulator} {
		if err := mutant.Build(ctx, program, mutant.ServerBugs, p.binary(program)); err != nil {
			return err
		}
	}
	return nil
}

// binary returns the path of a program that [planted.build] builds. The path is never a bare name, which would be looked up in PATH.
func (p *planted) binary(program string) string { return p.out + "/planted-" + filepath.Base(program) }

// searches returns the methods that must each detect the deliberately planted bug m: a run of the fault
// harness, a run of the simulator, or both.
func (p *planted) searches(m mutant.Bug) (all []func(context.Context, mutant.Bug) (finding, error)) {
	if m.Run != "" {
		all = append(all, p.runHarness)
	}
	if m.Rules != nil {
		all = append(all, p.simulate)
	}
	return all
}

// runHarness runs the harness with the bug until the bug is detected, up to p.tries times.
func (p *planted) runHarness(ctx context.Context, m mutant.Bug) (f finding, err error) {
	for try := range p.tries {
		o, err := p.options(m, try)
		if err != nil {
			return f, err
		}
		if err := os.RemoveAll(o.out); err != nil { // Remove the results of an earlier run.
			return f, err
		}
		f = finding{bug: m, seed: o.seed, tries: try + 1}
		var log bytes.Buffer
		s, err := o.execute(ctx, &log)
		if ctx.Err() != nil {
			return f, fmt.Errorf("the runs were interrupted: %w", ctx.Err())
		}
		if err != nil {
			f.problem = err
			fmt.Fprintf(&log, "%v\n", err)
		}
		// The verdict does not depend on this log, so a write error is ignored.
		_ = os.WriteFile(filepath.Join(o.out, "run.txt"), log.Bytes(), 0o644)
		if s != nil {
			f.judge(s)
		}
		if f.by != nil {
			break
		}
	}
	return f, nil
}

// options returns the options for one try with the bug.
func (p *planted) options(m mutant.Bug, try int) (*options, error) {
	args := append(strings.Fields(m.Run), "--plant", m.Name, "--out", filepath.Join(p.out, fmt.Sprintf("%s-%d", m.Name, try+1)))
	o, err := parse(args, io.Discard)
	if err != nil {
		return nil, fmt.Errorf("the run of %s: %w", m.Name, err)
	}
	if p.seed > 0 {
		o.seed = p.seed
	}
	o.seed += uint64(try)
	o.duration *= time.Duration(try + 1) // A busy machine does less work in the same time.
	o.binary = p.binary(mutant.Server)
	return o, nil
}

// judge records the earliest violation that an expected checker reported.
func (f *finding) judge(s *report.Summary) {
	for _, v := range s.Violations() {
		if !slices.Contains(f.bug.Checkers, v.Checker) {
			if !slices.Contains(f.others, v.Checker) {
				f.others = append(f.others, v.Checker)
			}
			continue
		}
		at := time.Duration(v.At)
		if at == 0 {
			at = s.Length
		}
		if after := at - s.Began; f.by == nil || after < f.after {
			f.by, f.after = &v, after
		}
	}
}

func (f *finding) verdict() string {
	switch {
	case f.by != nil:
		return fmt.Sprintf("found by %s/%s after %.1f s: %s", f.by.Checker, f.by.Rule, f.after.Seconds(), f.by.Text)
	case f.problem != nil:
		return fmt.Sprintf("NOT FOUND, the run could not be completed: %v", f.problem)
	default:
		return "NOT FOUND"
	}
}

func writeFindings(all []finding, out io.Writer) error {
	fmt.Fprintln(out)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "bug\tfound by\tafter\tseed\truns\tfound too by")
	for _, f := range all {
		by, after := "NOT FOUND", "-"
		if f.by != nil {
			by, after = f.by.Checker+"/"+f.by.Rule, strconv.FormatFloat(f.after.Seconds(), 'f', 1, 64)+" s"
		}
		others := "-"
		if len(f.others) > 0 {
			others = strings.Join(f.others, ", ")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\n", f.bug.Name, by, after, f.seed, f.tries, others)
	}
	return w.Flush()
}
