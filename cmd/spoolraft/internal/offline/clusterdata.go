package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/installed"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/nearmiss"
)

// onData sets up a command that works on a node's data directory. If the flag is missing, the command takes
// the directory from the environment, as the node does, or from the installed service.
func onData(c *cobra.Command, run func(c *cobra.Command, dir string) error) *cobra.Command {
	flag := c.Flags().String("data", "", "data directory of the node (env SPOOLRAFT_DATA; default: that of the installed systemd service)")
	c.RunE = func(c *cobra.Command, _ []string) error {
		dir := *flag
		if !c.Flags().Changed("data") { // An empty flag may be an unset shell variable, and must not select a node.
			named, err := nearmiss.Getenv("SPOOLRAFT_DATA")
			if err != nil {
				return exit.Usagef("nothing was changed: %v", err)
			}
			dir = cmp.Or(named, installedNode().Data)
		}
		if dir == "" {
			return exit.Usagef("--data is required: give the node's data directory")
		}
		return run(c, dir)
	}
	return c
}

func installedNode() installed.Node { return installed.Find(os.Getenv("DESTDIR")) }

// nodeOn returns the settings of the node that runs on dir, as far as the environment or the installed service
// gives them. Data is empty unless one of them names that directory.
func nodeOn(dir string) installed.Node {
	n := installed.Node{ID: os.Getenv("SPOOLRAFT_NODE_ID"), LogStore: os.Getenv("SPOOLRAFT_LOG_STORE")}
	isDir := func(path string) bool { return path != "" && filepath.Clean(path) == filepath.Clean(dir) }
	if service := installedNode(); isDir(service.Data) {
		return installed.Node{ID: cmp.Or(n.ID, service.ID), Data: dir, LogStore: cmp.Or(n.LogStore, service.LogStore)}
	}
	if isDir(os.Getenv("SPOOLRAFT_DATA")) {
		n.Data = dir
	}
	return n
}

// notReplaced returns the error of a command that failed to replace a directory's data.
func notReplaced(outcome string, err error) error {
	if errors.Is(err, storage.ErrUnfinished) {
		return exit.Failure{Err: err}
	}
	return exit.Failure{Err: fmt.Errorf("%s: %w", outcome, err)}
}

// noteOnAside says where the previous data of a directory is, if there was any.
func noteOnAside(dir, aside string) string {
	if aside == "" {
		return ""
	}
	return fmt.Sprintf("The previous contents of %s are now in %s.\n", dir, aside)
}

func clusterBootstrapCommand() *cobra.Command {
	wait := term.Seconds(2 * time.Minute)
	c := &cobra.Command{
		Use:   "bootstrap [--data DIR]",
		Short: "Create a new, empty cluster from waiting nodes",
		Long: `Create a new, empty cluster from nodes that run with --bootstrap manual. Start all of
them, and run this command once, on the machine of any one. If that node has or finds a
cluster, no other is created.

The command also lets a restored or recovered node serve, if it waits for nodes of another
cluster that are gone for good.

Keep the command out of startup scripts. After the loss of all disks it would create an
empty cluster, which knows no deduplication keys, before you can restore a backup.

If the node is in no cluster after --wait, the command withdraws its request and exits with 1.`,
		Example: `  spoolraft cluster bootstrap --data /var/lib/spoolraft`,
		Args:    cobra.NoArgs,
	}
	c.Flags().Var(&wait, "wait", "wait up to this long for the nodes to find each other")
	return onData(c, func(c *cobra.Command, dir string) error {
		ctx, stop := exit.UntilSignal(c.Context())
		defer stop()
		ctx, cancel := context.WithTimeout(ctx, time.Duration(wait))
		defer cancel()
		id, err := storage.RequestBootstrap(ctx, dir)
		if err != nil {
			return exit.Failure{Err: fmt.Errorf("no cluster was created: %w", err)}
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "This node is in the cluster %s.\n", id)
		return exit.OutputError(err)
	})
}

func clusterResetCommand() *cobra.Command {
	return onData(&cobra.Command{
		Use:   "reset [--data DIR]",
		Short: "Move a stopped node's data aside, so that it joins as a new node",
		Long: `Move a stopped node's data aside, so that it joins as a new node. Use this on the other
nodes after a restore or a recovery, or to replace a damaged or removed node.

The data is kept in DIR/replaced-TIME, and no node starts on it. The node waits until it finds
a cluster, as with --bootstrap manual. Until it has joined one, cluster reinstate undoes the reset.`,
		Example: `  spoolraft cluster reset --data /var/lib/spoolraft`,
		Args:    cobra.NoArgs,
	}, func(c *cobra.Command, dir string) error {
		node := nodeOn(dir)
		if node.Data == "" && !storage.Exists(dir) {
			if used := cmp.Or(os.Getenv("SPOOLRAFT_DATA"), installedNode().Data); used != "" {
				return exit.Failure{Err: fmt.Errorf("the node was not reset: %s does not exist, and this machine's node uses %s. Check --data", dir, used)}
			}
			fmt.Fprintf(c.ErrOrStderr(), "Warning: %s does not exist. Unless the node has lost its disk, check --data.\n", dir)
		}
		aside, err := storage.Reset(dir)
		if err != nil {
			return notReplaced("the node was not reset", err)
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "%sStart the node to let it join the cluster.\n", cmp.Or(noteOnAside(dir, aside), dir+" held no data.\n"))
		return exit.OutputError(err)
	})
}
