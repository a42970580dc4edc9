package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func cancelCommand() *cobra.Command {
	var (
		r             remote
		tenant, group string
	)
	c := &cobra.Command{
		Use:   "cancel QUEUE --group GROUP [--tenant TENANT]",
		Short: "Discard the messages of a group that are not leased",
		Long: `Discard the messages of a group that are not leased, including delayed and failed ones.
The command lists the group once and retries lost responses itself, so it never removes a
later send. Running it again is a new cancellation.

It prints the messages that it cancelled, those that are running, and those that changed
meanwhile. Use "spoolraft find --trail" to learn what became of a changed one.`,
		GroupID: groupMessages,
		Example: `  spoolraft cancel reminders --group user-7
  spoolraft cancel invoices --group invoice-42 --tenant acme`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().StringVar(&group, "group", "", "group whose messages are discarded (required)")
	c.Flags().StringVar(&tenant, "tenant", "", "tenant whose group it is (default: the messages without a tenant)")
	c.PreRun = func(c *cobra.Command, _ []string) { r.retry(repeatFor, c.ErrOrStderr()) }
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if group == "" {
			return exit.Usagef("specify the group with --group; to discard one message, use spoolraft discard")
		}
		result, err := api.CancelTenantGroup(c.Context(), args[0], tenant, group)
		if err != nil {
			return advise(err, "Some messages may be cancelled. Repeating the command also cancels those that were sent in the meantime.")
		}
		if r.json {
			return term.PrintJSON(c.OutOrStdout(), result)
		}
		return table(c.OutOrStdout(), [][]string{
			{"Cancelled", idList(result.Cancelled)}, {"Running", idList(result.Running)}, {"Changed", idList(result.Changed)},
		})
	})
}

func idList(ids []string) string { return term.OrDash(strings.Join(ids, " ")) }
