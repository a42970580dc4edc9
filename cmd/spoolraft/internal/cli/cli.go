package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

// The exit codes of every command.
const (
	ExitDone    = 0 // The command succeeded.
	ExitFailed  = 1 // The command failed and changed nothing.
	ExitUsage   = 2 // The arguments or the configuration are invalid, so nothing was attempted.
	ExitNothing = 3 // No message was available.
	ExitRefused = 4 // The server rejected the request, so nothing changed.
	ExitUnknown = 5 // Something may have changed.
	ExitRemoved = 6 // For serve only: the node was removed from the cluster, or must not run because its data directory could endanger the cluster's data.
)

const exitCodesHelp = `Exit codes:
  0  success
  1  failure: nothing changed (unreachable server, unreadable file or failed read)
  2  invalid arguments, input or configuration: nothing was attempted
  3  no message was available
  4  rejected by the server: nothing changed
  5  unknown or partial outcome: something may have changed
  6  serve only: the node was removed from the cluster, or its data directory was retired`

// usageError reports an invalid command line.
type usageError struct{ text string }

func (e usageError) Error() string { return e.text }

func usagef(format string, args ...any) error {
	return usageError{fmt.Sprintf(format, args...)}
}

// errNothing means that no message was available.
var errNothing = errors.New("nothing received")

// Tree returns the root command. The caller passes in the subcommands that run servers, because another
// package implements them.
func Tree(further ...*cobra.Command) *cobra.Command {
	root := newRoot()
	// Call rejectEmpty before adding the server commands, so that it does not apply to them. For those
	// commands an empty flag is valid: it overrides the environment and the configuration file.
	rejectEmpty(root)
	for _, c := range further {
		c.GroupID = groupServer
		root.AddCommand(c)
	}
	takeDecimals(root)
	suggest(root)
	return root
}

// Run executes a command line, without the program's name, and returns its exit code.
func Run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer, further ...*cobra.Command) int {
	root := Tree(further...)
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	ran, err := root.ExecuteContextC(ctx)
	code := exitCode(err)
	switch {
	case err == nil, errors.Is(err, errNothing):
	case code == ExitUsage:
		fmt.Fprintf(stderr, "spoolraft: %s. See: %s --help\n", oneLine(err), ran.CommandPath())
	default:
		fmt.Fprintf(stderr, "spoolraft: %s\n", oneLine(err))
	}
	if signaled, ok := errors.AsType[interruption](err); ok {
		signaled.raise()
	}
	return code
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "spoolraft",
		Short: "A replicated message queue with safe retries",
		Long: `spoolraft is a replicated message queue with safe retries. A send that is repeated
with the same deduplication key, at any node, is stored once.

` + exitCodesHelp,
		Example: `  spoolraft dev
  spoolraft queue create jobs --dedup-window 1h
  spoolraft send jobs 'hello' --dedup-key order-1
  spoolraft recv jobs --ack`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.NoArgs,
	}
	version := root.Flags().Bool("version", false, "print the version of this binary")
	root.RunE = func(c *cobra.Command, _ []string) error {
		if *version {
			return readBuildInfo().print(c.OutOrStdout())
		}
		return c.Help()
	}
	root.SetFlagErrorFunc(noFlag)
	root.AddGroup(
		&cobra.Group{ID: groupServer, Title: "Servers and operations:"},
		&cobra.Group{ID: groupQueues, Title: "Queues:"},
		&cobra.Group{ID: groupMessages, Title: "Messages:"},
		&cobra.Group{ID: groupChannels, Title: "Channels:"},
	)
	root.AddCommand(clusterCommand(), certCommand(), keyCommand(), faultsCommand(), debugCommand(), benchCommand(), backupCommand(), restoreCommand(), spoolCommand(), queueCommand(), topicCommand(), scheduleCommand(), statsCommand(), sendCommand(), publishCommand(), recvCommand(), workCommand())
	root.AddCommand(settleCommands()...)
	root.AddCommand(peekCommand(), inspectCommand(), recoverCommand(), runNowCommand(), messagesCommand(), findCommand(), cancelCommand(), versionCommand(), contextCommand(), channelCommand(), connectorCommand())
	return root
}

const (
	groupServer   = "server"
	groupQueues   = "queues"
	groupMessages = "messages"
	groupChannels = "channels"
)

// exitCode maps an error to an exit code. An unclassified error comes from cobra, and is
// therefore a usage error.
func exitCode(err error) int {
	var (
		call *client.Error
		code interface{ ExitCode() int }
	)
	switch {
	case err == nil:
		return ExitDone
	case errors.Is(err, errNothing):
		return ExitNothing
	case errors.As(err, &code):
		return code.ExitCode()
	case !errors.As(err, &call):
		return ExitUsage
	case call.Outcome == client.Refused:
		return ExitRefused
	case call.Outcome == client.Unknown:
		return ExitUnknown
	default:
		return ExitFailed
	}
}

// Failure wraps an error that is not a usage error and that changed nothing.
type Failure struct{ Err error }

func (f Failure) Error() string { return f.Err.Error() }
func (f Failure) Unwrap() error { return f.Err }

// ExitCode returns ExitFailed.
func (f Failure) ExitCode() int { return ExitFailed }

func oneLine(err error) string {
	return visible(strings.TrimSuffix(strings.Join(strings.Fields(err.Error()), " "), "."))
}

// unfinished is the error of a command that did only part of its work.
type unfinished struct{ text string }

func (u unfinished) Error() string { return u.text }

// ExitCode reports that something may have changed.
func (unfinished) ExitCode() int { return ExitUnknown }

// partly wraps an error that occurred after the command had already changed something, so that the command
// exits with [ExitUnknown]. format and args describe what has changed. If err is nil, partly returns nil.
func partly(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", unfinished{fmt.Sprintf(format, args...)}, err)
}

// afterSome returns the error of a loop that failed after n completed steps. Unless n is 0, it wraps err
// with [partly], so that the command reports the completed steps and exits with [ExitUnknown].
func afterSome(err error, n int, what string) error {
	if n == 0 {
		return err
	}
	return partly(err, "%s: %d. The next step failed", what, n)
}

// advise appends text to the message of err if err is a request error with an unknown outcome. It returns
// other errors unchanged.
func advise(err error, text string) error {
	var e *client.Error
	if !errors.As(err, &e) || e.Outcome != client.Unknown {
		return err
	}
	advised := *e
	advised.Kind = ""
	advised.Message = e.Error() + " " + text
	return &advised
}

// notef prints a warning or a progress note.
func notef(stderr io.Writer, format string, args ...any) {
	fmt.Fprintf(stderr, "spoolraft: "+format+"\n", args...)
}

// noteWarning prints a warning from the server.
func noteWarning(stderr io.Writer, warning string) { notef(stderr, "warning: %s", cell(warning)) }
