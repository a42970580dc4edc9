package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const flagAllWithRetention = "all-with-retention"

func queueUpdateCommand() *cobra.Command {
	var (
		r        remote
		s        settingFlags
		guard    lossGuard
		uid      string
		selected term.Seconds
	)
	c := &cobra.Command{
		Use:   "update QUEUE",
		Short: "Change the settings of a queue",
		Long: `Change the settings of a queue. Omitted settings keep their values. A change that loses
something needs --force: a new --dedup-window forgets all deduplication keys, a shorter
--retention expires messages, and a shorter --result-retention removes results.`,
		Example: `  spoolraft queue update jobs --max-retries 10
  spoolraft queue update jobs --recv-rate-limit off
  spoolraft queue update --all-with-retention 4d --retention 0`,
		Args: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed(flagAllWithRetention) {
				return cobra.ExactArgs(0)(c, args)
			}
			return cobra.ExactArgs(1)(c, args)
		},
	}
	s.add(c.Flags())
	guard.add(c, &r)
	c.Flags().BoolVar(&s.noDeadLetters, flagNoDeadLetters, false, "keep failed messages in this queue")
	c.MarkFlagsMutuallyExclusive(flagDeadLetters, flagNoDeadLetters)
	c.Flags().StringVar(&uid, "uid", "", "update the queue only if it has this UID, and not if it has been recreated")
	c.Flags().Var(&selected, flagAllWithRetention, "instead of QUEUE, remove this retention from every queue of the spool that has it; requires --retention 0")
	c.MarkFlagsMutuallyExclusive("uid", flagAllWithRetention)
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		settings := s.given(c.Flags())
		removesRetention := c.Flags().Changed(flagRetention) && s.retention == 0
		onlyRetention := settings == client.Settings{RetentionSeconds: settings.RetentionSeconds}
		switch {
		case len(args) == 1 && settings == client.Settings{}:
			return exit.Usagef("nothing to change: give at least one setting")
		case len(args) == 1:
			if err := guard.checkUpdate("the queue "+args[0], func() (client.Losses, error) { return api.QueueLosses(c.Context(), args[0], settings) }); err != nil {
				return err
			}
			settings.Force = true
			q, err := api.UpdateQueueByUID(c.Context(), args[0], uid, settings)
			return r.printQueue(c, q, err)
		case !removesRetention || !onlyRetention || r.json:
			return exit.Usagef("--%s requires --retention 0, and takes no other setting and no --json", flagAllWithRetention)
		}
		return removeRetention(c, api, selected.Whole())
	})
}

// removeRetention removes the retention of every queue that has the given one, and names each. It is safe to repeat.
func removeRetention(c *cobra.Command, api *client.Client, seconds int) error {
	updated := 0
	for list := (client.List{}); ; {
		page, err := api.Queues(c.Context(), list)
		if err != nil {
			return err
		}
		for _, q := range page.Items {
			if q.Settings.RetentionSeconds != seconds {
				continue
			}
			if _, err := api.UpdateQueueByUID(c.Context(), q.Name, q.UID, client.Settings{RetentionSeconds: new(0)}); err != nil {
				return advise(fmt.Errorf("queue %s: %w", q.Name, err), "Repeat the command.")
			}
			updated++
			fmt.Fprintln(c.OutOrStdout(), q.Name)
		}
		if page.Next == "" {
			term.Notef(c.ErrOrStderr(), "removed the retention of %s from %d of the spool's queues", retention(seconds), updated)
			return nil
		}
		list.After = page.Next
	}
}
