package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func clusterAddCommand() *cobra.Command {
	var (
		r    remote
		wait term.Seconds
	)
	c := &cobra.Command{
		Use:   "add NODE",
		Short: "Show how to start a new node, and wait until it is a voter",
		Long: `Show how to start a new node, and wait until it is a voter. A node joins when you start
it on an empty directory, before or after this command. A node with the name of a dead
member replaces that member.

The exit code is 0 once the node is a voter, and 1 if that takes longer than --wait or
there is a second cluster. It is 4 if a request for the status is refused.`,
		Example: `  spoolraft cluster add n4
  spoolraft cluster add n4 --wait 0   # only print the instructions`,
		Args: cobra.ExactArgs(1),
	}
	wait = term.Seconds(10 * time.Minute)
	c.Flags().VarP(&wait, "wait", "w", "wait up to this long for the node to become a voter")
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		w := watcher{c, &r, api, time.Duration(wait)}
		name := args[0]
		o, err := w.statusWithPeers(name)
		if err != nil {
			return err
		}
		if !votes(o, name) {
			if err := explainStart(c, o, name); err != nil {
				return err
			}
		}
		if wait == 0 {
			return nil
		}
		o, err = w.until(func(o client.Cluster) (bool, string) { return votes(o, name), progress(o, name) })
		if err != nil {
			return err
		}
		o = r.surveyed(c.Context(), o)
		switch {
		case splitOf(o) != "":
			return exit.Failure{Err: errors.New(splitOf(o))}
		case !votes(o, name):
			return exit.Failure{Err: fmt.Errorf("%s is not a voter after %v: %s", name, time.Duration(wait), progress(o, name))}
		case r.json:
			return r.printResponse(c, nil)
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "%s votes. %s\n", name, describe(o))
		return exit.OutputError(err)
	})
}

// statusWithPeers waits for a status that is healthy or lists other nodes than the named one. If the nodes have just
// started, the first response may come from the new node, which does not know any other node yet.
func (w watcher) statusWithPeers(name string) (client.Cluster, error) {
	if w.timeout == 0 {
		return w.once()
	}
	return w.until(func(o client.Cluster) (bool, string) { return o.Healthy || len(othersOf(o, name)) > 0, problems(o) })
}

// votes reports whether the cluster is healthy and the named node is a reachable voter.
func votes(o client.Cluster, name string) bool {
	return o.Healthy && slices.ContainsFunc(o.Nodes, func(n client.Node) bool {
		return n.Name == name && n.Reachable && n.Role != client.RoleJoining && n.Role != client.RoleNonVoter
	})
}

// progress describes how far the named node is in joining the cluster.
func progress(o client.Cluster, name string) string {
	found := named(o, name)
	there := slices.IndexFunc(found, func(n client.Node) bool { return n.Reachable })
	switch {
	case !o.Healthy:
		return problems(o)
	case there >= 0:
		return name + " is " + stateOf(found[there])
	case len(found) > 0 && found[0].Role != client.RoleNonVoter:
		return name + " is " + stateOf(found[0]) + "; a new node with its name would replace it"
	case len(found) > 0:
		return name + " is " + stateOf(found[0])
	case splitOf(o) != "":
		return name + " has not joined yet, and may belong to a second cluster; see spoolraft cluster status"
	default:
		return name + " has not joined yet"
	}
}

// othersOf returns the gossip addresses of all nodes except the named one.
func othersOf(o client.Cluster, name string) (addresses []string) {
	for _, n := range o.Nodes {
		if n.GossipAddress != "" && n.Name != name {
			addresses = append(addresses, n.GossipAddress)
		}
	}
	return addresses
}

// explainStart prints the command that starts the node. It writes to standard error, because
// standard output carries only the result.
func explainStart(c *cobra.Command, o client.Cluster, name string) error {
	join := othersOf(o, name)
	switch {
	case len(join) == 0 && o.Healthy:
		return exit.Failure{Err: errors.New("this cluster cannot accept more nodes, because spoolraft dev runs its nodes in one process without gossip")}
	case len(join) == 0:
		return exit.Failure{Err: fmt.Errorf("%s knows of no cluster that %s could join: %s", o.SeenBy, name, problems(o))}
	}
	if len(join) == 1 && strings.HasPrefix(join[0], "127.") {
		fmt.Fprintf(c.ErrOrStderr(), `%s accepts peers only from its own machine. To add a node on another machine, first restart
it with --advertise set to an address that the other nodes can reach, and with either
--peer-tls and --gossip-keys or --trusted-network.

`, o.SeenBy)
	}
	// The value for --expect includes the new node and is therefore at least 2. The new node then cannot
	// bootstrap a cluster alone if it finds no peers.
	expect := max(o.Voters, len(join)+1)
	fmt.Fprintf(c.ErrOrStderr(), `Start %s on its machine, unless it is running already. It needs an empty or reset directory.
If cluster prepare has written its files, install_node starts it. Otherwise give it the
other nodes' --tls, --peer-tls, --gossip-keys or --trusted-network, and these flags:

  spoolraft serve --node-id %s --data DIRECTORY --keys FILE --join %s --expect %d

`, name, name, strings.Join(join, ","), expect)
	return nil
}
