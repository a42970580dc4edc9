package offline

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func clusterReinstateCommand() *cobra.Command {
	var strict bool
	c := onData(&cobra.Command{
		Use:   "reinstate [--data DIR]",
		Short: "Undo a reset, or the retirement of a data directory",
		Long: `Undo a reset, or the retirement of a data directory that was mistaken for a stale copy or a
clone. The node must be stopped. Its log and messages are not changed.

After a reset, the command moves the old data back, unless the node has joined a cluster since.
It undoes a restore or a recovery in the same way, while the node waits or has not been started.

First stop any other process that runs as this node, and start every other member that
you can. The members check the node again when it starts, and it may retire again.
A removed node cannot be reinstated. See docs/operations/recovery.md.

The exit code is 1 if the directory cannot be used.`,
		Example: `  spoolraft cluster reinstate --data /var/lib/spoolraft`,
		Args:    cobra.NoArgs,
	}, func(c *cobra.Command, data string) error {
		node, was, err := storage.Reinstate(data)
		if err != nil {
			return exit.Failure{Err: fmt.Errorf("the node was not reinstated: %w", err)}
		}
		if was == "" && strict {
			return exit.Failure{Err: fmt.Errorf("nothing was undone: %s is not retired, and has no reset or restore that can still be undone. "+
				"If you start it, it uses its current data. %s", node, storage.SeeRecovery)}
		}
		result := "%s was reinstated. Start it on %s.\n"
		if was == "" {
			result = "%s is not retired. Nothing in %s was changed.\n"
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), result, node, data)
		return exit.OutputError(err)
	})
	c.Flags().BoolVar(&strict, "strict", false, "fail if there is nothing to undo")
	return c
}
