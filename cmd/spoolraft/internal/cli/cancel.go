package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func cancelCommand() *cobra.Command {
	var (
		r             remote
		question      confirmation
		tenant, group string
	)
	c := &cobra.Command{
		Use:   "cancel (ID | QUEUE --group GROUP [--tenant TENANT])",
		Short: "Cancel a message by its ID, or the messages of a group that are not leased",
		Long: `Cancel a message that waits or runs, and print its status. The ID may also be a stable ID or a
result token. A message that has ended in another way stays as it is, and the command then fails.

With --group, discard the group's messages that are not leased, including delayed and failed ones.
The command lists the group once and retries lost responses itself, so it never removes a
later send. Running it again is a new cancellation.

It prints the messages that it cancelled, those that are running, and those that changed
meanwhile. Use "spoolraft find --trail" to learn what became of a changed one.`,
		GroupID: groupMessages,
		Example: `  spoolraft cancel 7-1
  spoolraft cancel reminders --group user-7
  spoolraft cancel invoices --group invoice-42 --tenant acme`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().StringVarP(&group, "group", "g", "", "group whose messages are discarded")
	c.Flags().StringVarP(&tenant, "tenant", "t", "", "tenant whose group it is (default: the messages without a tenant)")
	question.add(c, &r, usageOfQuestion)
	c.PreRun = func(c *cobra.Command, _ []string) { r.retry(repeatFor, c.ErrOrStderr()) }
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		switch {
		case group == "" && tenant != "":
			return exit.Usagef("--tenant needs --group")
		case group == "":
			if err := question.confirm("this cancels the message " + args[0]); err != nil {
				return err
			}
			return r.cancelMessage(c, api, args[0])
		}
		if err := question.confirm("this discards the messages of the group " + group + " in the queue " + args[0]); err != nil {
			return err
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

func (r *remote) cancelMessage(c *cobra.Command, api *client.Client, id string) error {
	status, err := api.CancelMessage(c.Context(), client.Ref{ID: id})
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusBadRequest {
		return exit.Usagef("%q is not a message ID such as 7-1, a stable ID or a result token; to cancel a group of that queue, add --group", id)
	}
	if err != nil {
		return advise(err, "The message may be cancelled. It is safe to repeat the command.")
	}
	if r.json {
		err = r.printResponse(c, nil)
	} else {
		err = table(c.OutOrStdout(), messageStatusRows(status))
	}
	if err == nil && status.State != client.StateCancelled {
		return exit.Failure{Err: fmt.Errorf("nothing was cancelled, because message %s had already ended: its state is %s", status.ID, status.State)}
	}
	return err
}

func idList(ids []string) string { return term.OrDash(strings.Join(ids, " ")) }
