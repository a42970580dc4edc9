package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spoolraft/spoolraft/jepsen/internal/nemesis"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
	"github.com/spoolraft/spoolraft/test/support/mutant"
)

// These are the exit codes.
const (
	exitPassed    = 0
	exitViolation = 1
	exitUsage     = 2
	exitNoRun     = 3 // The run could not be completed, so there is no verdict on the cluster.
)

// errViolation means that the cluster violated a guarantee.
var errViolation = errors.New("the contract was violated")

// errUnnoticed means that the expected checkers did not detect a bug that was deliberately planted in the
// server.
var errUnnoticed = errors.New("not every planted bug was found")

// usageError reports an invalid command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(command(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// command runs one subcommand and returns the exit code.
func command(ctx context.Context, args []string, out, errOut io.Writer) int {
	err := dispatch(ctx, args, out, errOut)
	var usage usageError
	switch {
	case err == nil, errors.Is(err, flag.ErrHelp):
		return exitPassed
	case errors.Is(err, errViolation):
		return exitViolation
	case errors.Is(err, errUnnoticed):
		fmt.Fprintf(errOut, "jepsen: %v\n", err)
		return exitViolation
	case errors.As(err, &usage):
		fmt.Fprintf(errOut, "jepsen: %v\nSee: jepsen help\n", err)
		return exitUsage
	default:
		fmt.Fprintf(errOut, "jepsen: %v\n", err)
		return exitNoRun
	}
}

func dispatch(ctx context.Context, args []string, out, errOut io.Writer) error {
	if len(args) == 0 {
		args = []string{"help"}
	}
	switch args[0] {
	case "run":
		return runCommand(ctx, args[1:], out, errOut)
	case "matrix":
		return matrixCommand(ctx, args[1:], out, errOut)
	case "planted":
		return plantedCommand(ctx, args[1:], out, errOut)
	case "elections":
		return electionsCommand(ctx, args[1:], out, errOut)
	case "check":
		return checkCommand(args[1:], out, errOut)
	case "list":
		listCommand(out)
		return nil
	case "help", "-h", "--help":
		fmt.Fprint(out, help)
		return nil
	}
	return usageError{fmt.Errorf("there is no command %q", args[0])}
}

func listCommand(out io.Writer) {
	fmt.Fprintf(out, "Workloads:\n%s\nFaults:\n%s\nBugs that can be planted in the server:\n", workload.List(), nemesis.List())
	for _, m := range mutant.ServerBugs {
		fmt.Fprintf(out, "  %-34s%s\n", m.Name, m.Breaks)
	}
	fmt.Fprintf(out, "  %-34sthe disk acknowledges fsync without persisting anything (requires a disk fault)\n\nOther names with --deploy fake:\n", lyingDisk)
	for _, name := range slices.Sorted(maps.Keys(fakeBugs)) {
		fmt.Fprintf(out, "  %-34s%s\n", name, fakeBugs[name])
	}
}

const help = `jepsen injects faults into a cluster and checks its guarantees.

  jepsen run [flags]      Start a cluster, run a workload under faults, and check the history
  jepsen matrix [flags]   Run every workload with every fault, and print a table
  jepsen planted [flags]  Plant bugs in the server, and verify that each is detected
  jepsen elections        Saturate a cluster without faults, and verify that it keeps its leader
  jepsen check DIR        Check the history of an earlier run again
  jepsen list             List the workloads, faults and planted bugs

Add --help to run, matrix, planted or elections to see its flags.

A run prints its seed. The same seed repeats the same random choices. Each run writes
history.jsonl, summary.txt, report.html and the nodes' logs to its directory. A failed
run also keeps the nodes' data.

Exit codes:
  0  The run passed.
  1  A guarantee was violated, or a planted bug was not detected.
  2  The command line is invalid.
  3  The run could not be completed.
`
