package server

import "github.com/spf13/cobra"

// idleCommand returns the command that keeps a container running without a node, so that an operator can
// run other commands on the container's volume. The command exists because the container image has no
// sleep program.
func idleCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "idle",
		Short:   "Keep this container running without a node, until it is stopped",
		Example: `  spoolraft idle`,
		Args:    cobra.NoArgs,
		Hidden:  true,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, stop := untilSignal(c.Context())
			defer stop()
			<-ctx.Done()
			return nil
		},
	}
}
