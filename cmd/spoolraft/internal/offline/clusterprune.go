package offline

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func clusterPruneCommand() *cobra.Command {
	var dryRun, force bool
	c := &cobra.Command{
		Use:   "prune [--data DIR]",
		Short: "Delete the old data that a restore, a recovery or a reset has kept",
		Long: `Delete the old data that a restore, a recovery or a reset has kept in DIR/replaced-TIME.
It may hold messages that the cluster lacks, so the command first describes it on standard error.

The node can keep running. It must be a voter that has all payloads, or a member that is short
of disk space. --force deletes the old data anyway, which makes room for a restore.`,
		Example: `  spoolraft cluster prune --dry-run
  spoolraft cluster prune --data /var/lib/spoolraft`,
		Args: cobra.NoArgs,
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "describe the old data on standard output, and delete nothing")
	c.Flags().BoolVarP(&force, "force", "f", false, "delete the old data even if the node has no other")
	return onData(c, func(c *cobra.Command, dir string) error {
		if !storage.Exists(dir) {
			return exit.Failure{Err: fmt.Errorf("%s does not exist: check --data", dir)}
		}
		description := describeOldData(dir)
		if dryRun {
			_, err := io.WriteString(c.OutOrStdout(), description)
			return exit.OutputError(err)
		}
		fmt.Fprint(c.ErrOrStderr(), description)
		prune := storage.Prune
		if force {
			prune = storage.DeleteOldData
		}
		deleted, err := prune(dir)
		for _, path := range deleted {
			fmt.Fprintf(c.OutOrStdout(), "Deleted %s.\n", path)
		}
		switch {
		case errors.Is(err, storage.ErrStillNeeded):
			return exit.Failure{Err: fmt.Errorf("nothing was deleted: %w. Start the node and wait until it is ready, or give --force if a backup or the other nodes have all that you need", err)}
		case err != nil:
			return exit.Failure{Err: err}
		}
		return nil
	})
}

func describeOldData(dir string) (text string) {
	for _, old := range storage.ListOldData(dir) {
		text += fmt.Sprintf("%s takes %d MiB. ", old.Path, mebibytes(old.Bytes))
		switch {
		case old.ClusterID == "":
			text += "It is damaged, or from a node without a cluster.\n"
		case old.Foreign:
			text += fmt.Sprintf("It is the data of %s in the former cluster %s, and may hold messages that exist nowhere else. "+
				"To count them, run: spoolraft cluster recover --data %s\n", old.NodeID, old.ClusterID, old.Path)
		default:
			text += fmt.Sprintf("It is an earlier copy that %s had of this cluster's data.\n", old.NodeID)
		}
	}
	if text == "" {
		return dir + " holds no old data.\n"
	}
	return text
}

// mebibytes rounds up.
func mebibytes(bytes uint64) uint64 { return (bytes + 1<<20 - 1) >> 20 }
