package cli

import (
	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

func queuePauseCommand() *cobra.Command {
	return setsPaused(true, &cobra.Command{
		Use:   "pause QUEUE",
		Short: "Pause deliveries from a queue",
		Long: `Pause deliveries from a queue. Consumers wait as if it were empty. Sends are still
stored and existing leases can be settled. Any retention keeps running.`,
		Example: `  spoolraft queue pause jobs`,
	})
}

func queueResumeCommand() *cobra.Command {
	return setsPaused(false, &cobra.Command{
		Use:        "resume QUEUE",
		Short:      "Resume deliveries from a paused queue",
		SuggestFor: []string{"unpause", "continue", "start"},
		Example:    `  spoolraft queue resume jobs`,
	})
}

func setsPaused(paused bool, c *cobra.Command) *cobra.Command {
	var r remote
	c.Args = cobra.ExactArgs(1)
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		q, err := api.UpdateQueue(c.Context(), args[0], client.Settings{Paused: &paused})
		return r.printQueue(c, q, advise(err, "It is safe to repeat the command."))
	})
}
