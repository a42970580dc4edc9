package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

const (
	settlePause    = 100 * time.Millisecond
	longestRefusal = time.Minute // the longest time for which a fault injection rule can close a node's port
	maxShown       = 20          // how many messages of each kind the text output lists
)

func faultsCheckCommand() *cobra.Command {
	var r remote
	var sent string
	var wait term.Seconds = term.Seconds(2 * time.Minute)
	var limit time.Duration
	const flagLimit = "attempt-timeout"
	c := &cobra.Command{
		Use:   "check QUEUE --sent FILE",
		Short: "Compare a queue with what a producer sent during a fault test",
		Long: `Compare a queue with a file that lists what a producer sent, one payload per line. Run it
after the producer has finished and before anything is received. It waits for delayed
sends and closed ports, removes all fault rules, and reads every message without leasing it.
In its summary, "calls struck" counts the requests that got a fault.

The exit code is 0 if each line is stored as often as it occurs in the file. It is 1 if
the counts differ, if no fault was injected, or if the producer waited longer than
--attempt-timeout for a delayed response, which shows that it lacks a request timeout.`,
		Example: `  spoolraft faults check orders --sent orders.txt
  spoolraft faults check orders --sent orders.txt --attempt-timeout 5s`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().StringVar(&sent, "sent", "", "file that lists the sent payloads, one per line; - is standard input")
	c.Flags().VarP(&wait, "wait", "w", "how long to wait for sends that are still in flight")
	c.Flags().DurationVar(&limit, flagLimit, time.Minute, "longest time that the producer may wait for one response; only a longer delay fault tests it")
	c.PreRun = func(c *cobra.Command, _ []string) {
		var reported sync.Once
		r.retryFor = longestRefusal
		r.onRetry = func(e *client.Error) {
			reported.Do(func() {
				fmt.Fprintf(c.ErrOrStderr(), "spoolraft: waiting for up to a minute, as a rule may have closed a port: %s\n", term.OneLine(e))
			})
		}
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if sent == "" {
			return exit.Usagef("--sent is required: it names the file that lists the sent payloads")
		}
		want, err := readLines(c.InOrStdin(), sent)
		if err != nil {
			return err
		}
		v, err := r.endFaults(c.Context(), c.ErrOrStderr(), time.Duration(wait))
		if err != nil {
			return err
		}
		stored, err := faulttest.Payloads(c.Context(), api, args[0])
		if err != nil {
			return exit.Partly(err, "the fault rules were removed, but the queue could not be read")
		}
		v.Compare(want, stored)
		waited := time.Duration(v.LongestWaitMs) * time.Millisecond
		v.Passed = v.Injected > 0 && !v.Differs() && waited <= limit
		if r.json {
			err = term.PrintJSON(c.OutOrStdout(), v)
		} else {
			err = printVerdict(c.OutOrStdout(), v)
		}
		switch {
		case err != nil:
			return err
		case v.Injected == 0:
			return exit.Failure{Err: errors.New("no fault was injected, so nothing was tested: check that the rules match the requests")}
		case v.Differs():
			return exit.Failure{Err: errors.New("the stored messages differ from the sent ones")}
		case !v.Passed:
			return exit.Failure{Err: fmt.Errorf("the program waited %v for a response, longer than --%s (%v): give each attempt a timeout, and retry when it expires", waited, flagLimit, limit)}
		case waited > 0:
			fmt.Fprintf(c.ErrOrStderr(), "spoolraft: the program waited out a delay of %v; to test its request timeout, inject a delay longer than --%s (%v)\n", waited, flagLimit, limit)
		}
		return nil
	})
}

// endFaults waits for the sends in flight and removes the fault injection rules from all nodes. It returns
// the rules' statistics.
func (r *remote) endFaults(ctx context.Context, stderr io.Writer, wait time.Duration) (v faulttest.Verdict, err error) {
	set, err := r.faultSet(ctx, stderr, "its faults are not counted and it keeps its rules")
	if err != nil {
		return v, err
	}
	if err := set.awaitSends(ctx, wait); err != nil {
		return v, err
	}
	for _, n := range set.nodes {
		for _, rule := range n.state.Items {
			v.Count(rule)
		}
	}
	return v, set.clear(ctx)
}

func readLines(stdin io.Reader, name string) (lines []string, err error) {
	text, err := textfile.ReadInput(stdin, name, textfile.MaxDataBytes())
	if err != nil {
		return nil, exit.Failure{Err: err}
	}
	for line := range strings.Lines(string(text.Data)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return lines, nil
}

func printVerdict(w io.Writer, v faulttest.Verdict) error {
	var b strings.Builder
	for _, kind := range []struct {
		what     string
		messages []string
	}{{"lost", v.Lost}, {"repeated", v.Repeated}, {"never sent", v.Unexpected}} {
		for i, m := range kind.messages {
			if i == maxShown {
				fmt.Fprintf(&b, "%s: %d more\n", kind.what, len(kind.messages)-i)
				break
			}
			fmt.Fprintf(&b, "%s: %s\n", kind.what, term.Visible(m))
		}
	}
	fmt.Fprintf(&b, "%d sent, %d stored; %d calls struck, of which %d had succeeded\n", v.Sent, v.Stored, v.Injected, v.HiddenSuccesses)
	_, err := io.WriteString(w, b.String())
	return exit.OutputError(err)
}
