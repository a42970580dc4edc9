package offline

import "github.com/spf13/cobra"

// Commands returns the offline commands at the root of the command tree.
func Commands() []*cobra.Command {
	return []*cobra.Command{certCommand(), debugCommand(), restoreCommand()}
}

// ClusterCommands returns the subcommands of "spoolraft cluster" that work on a data directory.
func ClusterCommands() []*cobra.Command {
	return []*cobra.Command{clusterRecoverCommand(), clusterResetCommand(), clusterBootstrapCommand(), clusterReinstateCommand(), clusterPruneCommand()}
}
