package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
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
	options *faulttest.Options
	role    string // producer or consumer
	cases   []string
	sent    string
	asJSON  bool
}

func (t *faultTestFlags) register(f *pflag.FlagSet) {
	f.SetInterspersed(false)
	f.StringVar(&t.sent, "sent", "", "file that lists the payloads to send, one per line; - is standard input")
	f.StringVar(&t.options.Only, "case", "", "run only this case, and show the "+t.role+"'s output: "+strings.Join(t.cases, ", "))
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
	case o.Only != "" && !slices.Contains(t.cases, o.Only):
		return exit.Usagef("--case must be one of %s", strings.Join(t.cases, ", "))
	case o.Outage < time.Second || o.Outage > 30*time.Minute:
		return exit.Usagef("--outage must be from 1s to 30m")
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
	if o.Only != "" {
		o.Output = c.ErrOrStderr()
	}
	o.Command, o.Warn = argv, func(text string) { term.Notef(c.ErrOrStderr(), "warning: %s", cell(text)) }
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
	fmt.Fprintf(progress, "%s\n\n", report.Heading)
	var unwritten error
	t.options.Report = func(r faulttest.Result) error {
		r.Repeat = t.repeatCommand(c, r.Case)
		_, unwritten = io.WriteString(progress, term.Visible(report.Add(r)))
		return unwritten
	}
	err := test(ctx, hurry)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case unwritten != nil:
		return exit.OutputError(unwritten)
	case err != nil:
		return exit.Failure{Err: err}
	}
	if err = report.Conclude(progress); err != nil {
		err = exit.Failure{Err: err}
	}
	if t.asJSON {
		err = errors.Join(err, term.PrintJSON(c.OutOrStdout(), report))
	}
	return err
}

// repeatCommand returns the command line that runs one case again. It omits the API key.
func (t *faultTestFlags) repeatCommand(c *cobra.Command, name string) string {
	words := strings.Fields(c.CommandPath())
	c.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"case", "seed", "json", "key"}, f.Name) {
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
