package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// faultTestFlags are the flags that "faults test" and "faults test-consumer" share.
type faultTestFlags struct {
	options       *faulttest.Options
	role          string // producer or consumer
	cases         []string
	only, skipped []string
	sent          string
	junit         string
	asJSON        bool
}

func (t *faultTestFlags) register(f *pflag.FlagSet) {
	f.SetInterspersed(false)
	f.StringVar(&t.sent, "sent", "", "file that lists the payloads to send, one per line; - is standard input")
	f.StringSliceVar(&t.only, "case", nil, "run only these `cases`, separated by commas; a single one shows the "+t.role+"'s output: "+strings.Join(t.cases, ", "))
	f.StringSliceVar(&t.skipped, "skip", nil, "do not run these `cases`, separated by commas")
	f.StringVar(&t.junit, "junit", "", "also write the report to this `file`, as JUnit XML")
	f.StringVar(&t.options.Decode, "decode", "", "shell `command` that reads one of the producer's payloads and prints its line, for a format such as gzip or Protocol Buffers")
	f.Uint32Var(&t.options.Seed, "seed", 0, "random seed; the same seed selects the same faults (default: random)")
	f.BoolVar(&t.options.FIFO, "fifo", false, "use FIFO queues, for an SQS "+t.role+" that uses message groups")
	f.DurationVar(&t.options.Outage, "outage", 15*time.Second, "length of an outage; make it longer than the "+t.role+" retries, to see how it gives up")
	f.BoolVar(&t.asJSON, "json", false, "print JSON at the end, and the progress to standard error")
}

// complete rejects invalid arguments, and fills in the options.
func (t *faultTestFlags) complete(c *cobra.Command, argv []string) error {
	o := t.options
	switch {
	case len(argv) == 0:
		return exit.Usagef("the %s is missing: put its command after --", t.role)
	case t.sent == "":
		return exit.Usagef("--sent is required before the command: it names the file that lists the payloads to send")
	case o.Outage < time.Second || o.Outage > 30*time.Minute:
		return exit.Usagef("--outage must be from 1s to 30m")
	}
	if err := cmp.Or(t.selectCases(), checkOutputFile("junit", t.junit)); err != nil {
		return err
	}
	if _, err := exec.LookPath(argv[0]); err != nil {
		return exit.Usagef("the %s cannot be run: %v", t.role, err)
	}
	lines, err := readLines(c.InOrStdin(), t.sent)
	if err != nil {
		return err
	}
	if o.Lines = slices.DeleteFunc(lines, blank); len(o.Lines) == 0 {
		return exit.Usagef("--sent has no lines, so there is nothing to send")
	}
	if !c.Flags().Changed("seed") {
		o.Seed = rand.Uint32N(1_000_000)
	}
	if len(o.Cases) == 1 {
		o.Output = c.ErrOrStderr()
	}
	o.Command, o.Warn = argv, func(text string) { term.Notef(c.ErrOrStderr(), "warning: %s", cell(text)) }
	return nil
}

// selectCases applies --case and --skip.
func (t *faultTestFlags) selectCases() error {
	isUnknown := func(name string) bool { return !slices.Contains(t.cases, name) }
	switch {
	case slices.ContainsFunc(t.only, isUnknown):
		return exit.Usagef("--case must be one of %s", strings.Join(t.cases, ", "))
	case slices.ContainsFunc(t.skipped, isUnknown):
		return exit.Usagef("--skip must be one of %s", strings.Join(t.cases, ", "))
	}
	for _, name := range t.cases {
		isWanted := len(t.only) == 0 || slices.Contains(t.only, name)
		if isWanted && !slices.Contains(t.skipped, name) {
			t.options.Cases = append(t.options.Cases, name)
		}
	}
	if len(t.options.Cases) == 0 {
		return exit.Usagef("--skip leaves no case to run")
	}
	return nil
}

// runTest runs a test and prints its report. A stop signal ends ctx, and a second one ends hurry.
func (t *faultTestFlags) runTest(c *cobra.Command, report *faulttest.Report, test func(ctx, hurry context.Context) error) error {
	hurry, abort := context.WithCancel(context.Background())
	defer abort()
	cleaned := make(chan struct{})
	ctx, stop := exit.UntilSignalThen(c.Context(), func() {
		abort()
		select {
		case <-cleaned:
		case <-time.After(time.Second):
		}
	})
	defer stop()
	defer close(cleaned)

	progress := c.OutOrStdout()
	if t.asJSON {
		progress = c.ErrOrStderr()
	}
	if err := t.writeJUnit(report); err != nil {
		return err
	}
	fmt.Fprintf(progress, "%s\n\n", report.Heading)
	var unwritten error
	t.options.Report = func(r faulttest.Result) error {
		r.Repeat = t.repeatCommand(c, r.Case)
		_, err := io.WriteString(progress, term.Visible(report.Add(r)))
		unwritten = cmp.Or(unwritten, exit.OutputError(err), t.writeJUnit(report))
		return unwritten
	}
	err := test(ctx, hurry)
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case unwritten != nil:
		err = unwritten
	case err != nil:
		err = exit.Failure{Err: err}
	}
	return t.conclude(c, progress, report, err)
}

// conclude ends the report in each of its forms. stopped is the error that has ended the test early, or nil.
func (t *faultTestFlags) conclude(c *cobra.Command, progress io.Writer, report *faulttest.Report, stopped error) error {
	if stopped != nil {
		report.Stopped = stopped.Error()
	}
	err := report.Conclude(progress)
	if err != nil {
		err = cmp.Or[error](stopped, exit.Failure{Err: err})
	}
	err = errors.Join(err, t.writeJUnit(report))
	// Scripts tell an error of the test from a verdict by the missing JSON.
	hasBrokenDown := stopped != nil && !errors.As(stopped, new(exit.Interruption))
	if t.asJSON && !hasBrokenDown {
		err = errors.Join(err, term.PrintJSON(c.OutOrStdout(), report))
	}
	return err
}

// writeJUnit writes the file of --junit. It is written before the test and after each case too, so that a test that
// is killed leaves its results, and never the file of an earlier run.
func (t *faultTestFlags) writeJUnit(report *faulttest.Report) error {
	if t.junit == "" {
		return nil
	}
	err := os.MkdirAll(filepath.Dir(t.junit), 0o777)
	if err == nil {
		err = os.WriteFile(t.junit, report.JUnit(), 0o666)
	}
	if err != nil {
		return exit.Failure{Err: fmt.Errorf("the file of --junit could not be written: %w", err)}
	}
	return nil
}

// repeatCommand returns the command line that runs one case again. It omits the API key.
func (t *faultTestFlags) repeatCommand(c *cobra.Command, name string) string {
	words := strings.Fields(c.CommandPath())
	c.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"case", "skip", "parallel", "seed", "json", "junit", "key"}, f.Name) {
			words = append(words, "--"+f.Name+"="+f.Value.String())
		}
	})
	return shellLine(slices.Concat(words, []string{"--case=" + name, "--seed=" + count(t.options.Seed), "--"}, t.options.Command))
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
