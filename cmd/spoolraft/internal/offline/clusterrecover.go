package offline

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// recoverFlags holds the flags of cluster recover.
type recoverFlags struct {
	data, into, nodeID string
	accepted           bool
}

const flagAccept = "accept-data-loss"

func clusterRecoverCommand() *cobra.Command {
	var f recoverFlags
	c := &cobra.Command{
		Use:   "recover [--data DIR]",
		Short: "Create a new cluster from one surviving node's data",
		Long: `Create a new cluster from one surviving node's data, after a majority of the nodes is
permanently lost or was restored from volume snapshots. If you can restart a quorum on
its current directories, do that instead. The node must be stopped.

Without --` + flagAccept + `, the command describes the directory and changes nothing.
Inspect every surviving directory, and choose the one whose log ends with the highest
term. If the terms are equal, choose the highest entry.
Pass over a node that was still fetching payloads: its directory lists them as missing.

With --` + flagAccept + `, it turns the directory into that of a new one-node cluster.
It keeps the old data in DIR/replaced-TIME, and needs little free space. Run cluster reset on
every other node, and then start all nodes as before. After a crash, run the command again.

Messages whose payloads are damaged are listed, and the rest is recovered without them.

The exit code is 1 if the directory cannot be used, and 2 if --` + flagAccept + ` is missing.`,
		Example: `  spoolraft cluster recover --data /var/lib/spoolraft
  spoolraft cluster recover --data /var/lib/spoolraft --` + flagAccept,
		Args: cobra.NoArgs,
	}
	c.Flags().StringVar(&f.into, "into", "", "write the new cluster's data to this empty or new directory instead, or to DIR if --data is DIR/replaced-TIME")
	c.Flags().StringVar(&f.nodeID, "node-id", "", "name of the node, needed only if the directory has lost its node.json (env SPOOLRAFT_NODE_ID)")
	c.Flags().BoolVar(&f.accepted, flagAccept, false, "recover, accepting the loss of changes that did not reach this node")
	return onData(c, func(c *cobra.Command, dir string) error {
		if f.into == "" && c.Flags().Changed("into") {
			return exit.Usagef("--into is empty: give a directory, or omit the flag to recover in place")
		}
		f.data, f.into = dir, cmp.Or(f.into, dir)
		return f.run(c)
	})
}

func (f *recoverFlags) run(c *cobra.Command) error {
	limitMemory()
	out, line := c.OutOrStdout(), newProgressLine(c.ErrOrStderr())
	r, err := storage.ExamineWithProgress(f.data, line.show)
	line.clear()
	if err != nil {
		return exit.Failure{Err: err}
	}
	defer r.Close()
	if err := f.nameNode(r); err != nil {
		return err
	}
	if _, err := io.WriteString(out, f.account(r)); err != nil {
		return exit.OutputError(err)
	}
	if !f.accepted {
		return exit.UsageError{Text: "nothing was changed; give --" + flagAccept + " to recover"}
	}
	if r.NodeID == "" {
		return exit.Usagef("nothing was changed; give --node-id to say which of the members this node is")
	}
	ctx, stop := exit.UntilSignal(c.Context())
	defer stop()
	made, err := r.RecoverContext(ctx, f.into)
	line.clear()
	if err != nil {
		return notReplaced("the cluster was not recovered", err)
	}
	_, err = fmt.Fprintf(out, `
%sThe cluster %s was created in %s. Start the node on it with start_node, or as you usually do:

  spoolraft serve --node-id %s --data %s ...

Before you start any other node, run spoolraft cluster reset on its data directory.
Keep the old data until you are sure that you need nothing from it.
`, noteOnAside(f.into, r.Aside), made, f.into, r.NodeID, f.into)
	return exit.OutputError(err)
}

// nameNode checks --node-id, and names the node if its directory no longer does.
func (f *recoverFlags) nameNode(r *storage.Remains) error {
	isMember := slices.ContainsFunc(r.Members, func(m string) bool { return strings.HasPrefix(m, f.nodeID+"/") })
	switch {
	case f.nodeID == "", f.nodeID == r.NodeID:
	case r.NodeID != "":
		return exit.Usagef("%s is the data directory of node %q, not of %q; nothing was changed", f.data, r.NodeID, f.nodeID)
	case !isMember:
		return exit.Usagef("--node-id %q is none of the members %s; nothing was changed", f.nodeID, r.Lost())
	}
	r.NodeID = cmp.Or(r.NodeID, f.nodeID, nodeOn(f.data).ID)
	return nil
}

// account describes what the directory holds and what a recovery would lose.
func (f *recoverFlags) account(r *storage.Remains) string {
	var b strings.Builder
	fmt.Fprintf(&b, `What is left in %s:

  node      %s (instance %s)
  cluster   %s
  members   %s
  log       ends with entry %d of term %d, at %s
  state     %d queues, %d messages

`, f.data, cmp.Or(r.NodeID, "unknown"), cmp.Or(r.InstanceID, "unknown"), r.ClusterID, strings.Join(r.Members, ", "), r.LastIndex, r.LastTerm,
		time.UnixMilli(r.NowMs).UTC().Format(time.RFC3339), r.Queues, r.Messages)
	if r.IdentityLost {
		b.WriteString("NOTE: node.json is missing or damaged, so the directory cannot show whether this node was removed, replaced, recovered before or a copy for a drill.\n\n")
	}
	if r.Removed {
		b.WriteString("NOTE: this node was removed from the cluster, which may have continued without it.\n\n")
	}
	if r.Replaced {
		b.WriteString("NOTE: a restore, a recovery or a reset has replaced this data. It lacks all later changes, even if its term is the highest.\n\n")
	}
	if r.Successor != "" {
		fmt.Fprintf(&b, "NOTE: the cluster %s was recovered from this directory before. Recovering again would create a second cluster.\n\n", r.Successor)
	}
	if len(r.Damaged) > 0 {
		fmt.Fprintf(&b, "NOTE: the payloads of %d of the messages are damaged or missing in this directory. Another node's may have them.\n"+
			"Recovering from this one discards:\n\n%s\n", r.Damaged.Messages(), listLosses(r.Damaged))
	}
	others := r.Lost()
	if others == "" {
		others = "nobody"
	}
	fmt.Fprintf(&b, `Recovering from this directory permanently abandons the other nodes (%s):

  - Acknowledged changes that did not reach this node are lost: sends, deduplication keys, acks and
    queue changes. A retried send is then stored, possibly for the second time. If this node was
    connected until the end, only the last moments are affected. Otherwise, everything since it lost
    contact is. This directory cannot show how much that is.
  - The log may end with changes that were never acknowledged. They will take effect.
  - Every lease ends, and its message is delivered again. Existing leases and handles become invalid,
    queues get new uids, and message ids skip at least a billion so that none is used twice.
  - The new cluster has a new id, and the other nodes cannot join it with their current directories.
    Never start them on those again: together they could form the old cluster and accept requests.
`, others)
	return b.String()
}
