package cli

import (
	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

func queuePauseCommand() *cobra.Command {
	return setsPaused(true, &cobra.Command{
		Use:   "pause QUEUE",
		Short: "Have a queue deliver nothing until it is resumed",
		Long: `Have a queue deliver nothing until it is resumed: receivers wait, as at an empty one.
Sends are stored, and who has a lease can settle it. Retention goes on, so raise it
before a pause that may outlast it.`,
		Example: `  spoolraft queue pause jobs`,
	})
}

func queueResumeCommand() *cobra.Command {
	return setsPaused(false, &cobra.Command{
		Use:        "resume QUEUE",
		Short:      "Have a paused queue deliver again",
		SuggestFor: []string{"unpause", "continue", "start"},
		Example:    `  spoolraft queue resume jobs`,
	})
}

func setsPaused(paused bool, c *cobra.Command) *cobra.Command {
	var r remote
	c.Args = cobra.ExactArgs(1)
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		q, err := api.UpdateQueue(c.Context(), args[0], client.Settings{Paused: &paused})
		return r.printQueue(c, q, advise(err, "Do it again: twice is the same as once."))
	})
}
