package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/offline"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const exitCodesHelp = `Exit codes:
  0  success
  1  failure: nothing changed (unreachable server, unreadable file or failed read)
  2  invalid arguments, input or configuration: nothing was attempted
  3  no message was available
  4  rejected by the server: nothing changed
  5  unknown or partial outcome: something may have changed
  6  serve only: the node was removed from the cluster, or its data directory was retired
  7  send --wait and find --wait only: the message ended without success`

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
	addAliases(root)
	completeValues(root)
	return root
}

// aliases has the names that other tools use for the same commands.
var aliases = map[string][]string{
	"list": {"ls"}, "get": {"view"}, "create": {"new"}, "update": {"edit"}, "delete": {"rm"}, "remove": {"rm"}, "recv": {"receive"},
}

func addAliases(c *cobra.Command) {
	c.Aliases = aliases[c.Name()]
	for _, sub := range c.Commands() {
		addAliases(sub)
	}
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
	case code == exit.Usage:
		fmt.Fprintf(stderr, "spoolraft: %s. See: %s --help\n", term.OneLine(err), ran.CommandPath())
	default:
		fmt.Fprintf(stderr, "spoolraft: %s\n", term.OneLine(err))
	}
	if signaled, ok := errors.AsType[exit.Interruption](err); ok {
		signaled.Raise()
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
	version := root.Flags().BoolP("version", "v", false, "print the version of this binary")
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
	root.AddCommand(clusterCommand(), keyCommand(), faultsCommand(), benchCommand(), backupCommand(), spoolCommand(), queueCommand(), topicCommand(), scheduleCommand(), applyCommand(), statsCommand(), sendCommand(), publishCommand(), recvCommand(), workCommand())
	root.AddCommand(settleCommands()...)
	for _, c := range offline.Commands() {
		c.GroupID = groupServer
		root.AddCommand(c)
	}
	root.AddCommand(peekCommand(), exportCommand(), inspectCommand(), recoverCommand(), runNowCommand(), messagesCommand(), findCommand(), cancelCommand(), versionCommand(), contextCommand(), channelCommand(), connectorCommand())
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
		return exit.Done
	case errors.Is(err, errNothing):
		return exit.Nothing
	case errors.As(err, &code):
		return code.ExitCode()
	case !errors.As(err, &call):
		return exit.Usage
	case call.Outcome == client.Refused:
		return exit.Refused
	case call.Outcome == client.Unknown:
		return exit.Unknown
	default:
		return exit.Failed
	}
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

// noteWarning prints a warning from the server.
func noteWarning(stderr io.Writer, warning string) {
	term.Notef(stderr, "warning: %s", cell(term.InFlagWords(warning)))
}
