package cli

import (
	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

func runNowCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:        "run-now HANDLE",
		Short:      "End the wait of a delayed message",
		SuggestFor: []string{"promote", "retry-now"},
		Long: `Make a delayed message visible now, whether it waits for a backoff, a delay or a delivery
time. It keeps its retry count. For all messages of a queue, use "spoolraft queue run-now".`,
		GroupID: groupMessages,
		Example: `  spoolraft run-now "$HANDLE"`,
		Args:    cobra.ExactArgs(1),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		return advise(api.RunNow(c.Context(), args[0]), "It is safe to repeat the command.")
	})
}

func queueRunNowCommand() *cobra.Command {
	return jobCommand(client.Job{Action: client.RecoverAll, State: "delayed"}, &cobra.Command{
		Use:        "run-now QUEUE",
		Short:      "End the backoff of all messages that wait for a retry",
		SuggestFor: []string{"promote", "retry"},
		Long: `Make all messages that wait for a retry visible now, for example after an outage. They keep
their retry counts. Messages that were sent for later stay delayed and count as skipped,
unless you use --include-later.` + jobHelp,
		Example: `  spoolraft queue run-now invoices
  spoolraft queue run-now reminders --include-later --tenant acme`,
	})
}

// runsNow reports whether a job ends delays, which the API expresses as a recovery of delayed messages.
func runsNow(j client.Job) bool { return j.Action == client.RecoverAll && j.State == "delayed" }
