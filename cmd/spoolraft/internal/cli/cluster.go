package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/offline"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/internal/warning"
)

func clusterCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "cluster",
		Short:   "Prepare or inspect a cluster, change its members or leader, or recover it",
		GroupID: groupServer,
		Long: `Inspect a cluster, add and remove nodes, or transfer leadership. These commands work
through any node and need an API key with the admin scope. prepare writes the files of new
nodes. bootstrap, recover, reset, prune and reinstate work on a node's data directory.
See docs/operations/membership.md, and docs/operations/recovery.md for lost nodes.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft cluster status
  spoolraft cluster add n4
  spoolraft cluster remove n2
  spoolraft cluster transfer n3`,
	}
	c.AddCommand(clusterPrepareCommand(), clusterStatusCommand(), clusterAddCommand(), clusterRemoveCommand(), clusterTransferCommand(),
		clusterFinishUpgradeCommand())
	c.AddCommand(offline.ClusterCommands()...)
	return c
}

func clusterStatusCommand() *cobra.Command {
	var (
		r    remote
		wait term.Seconds
	)
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the nodes and how many more can fail",
		Long: `Show the nodes, how many more can fail, and the age of the last confirmed backup.
LAG is the number of log entries by which a node trails the leader. CLOCK is how far its
clock is ahead of the leader's.

The exit code is 0 if a quorum of the voters is healthy and writes are not stalled, and 1
otherwise. With --wait, it is 0 as soon as every node is healthy and no broken link or
slow disk lowers the number that may fail, and 1 if that takes too long. It is always 1
if the nodes report a second cluster, or if different clusters answer at the --api addresses.
It is 4 if a request for the status is refused.`,
		Example: `  spoolraft cluster status
  spoolraft cluster status --wait 1m
  spoolraft cluster status --json`,
		Args: cobra.NoArgs,
	}
	c.Flags().VarP(&wait, "wait", "w", "wait up to this long for every node to be healthy")
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		w := watcher{c, &r, api, time.Duration(wait)}
		o, err := w.until(func(o client.Cluster) (bool, string) { return wait == 0 || allHealthy(o), problems(o) })
		if err != nil {
			return err
		}
		o = r.surveyed(c.Context(), o)
		if r.json {
			err = r.printResponse(c, nil)
		} else {
			err = printCluster(c, o)
		}
		switch {
		case err != nil:
			return err
		case splitOf(o) != "":
			return exit.Failure{Err: errors.New(splitOf(o))}
		case wait > 0 && !allHealthy(o):
			return exit.Failure{Err: fmt.Errorf("not every node is healthy after %v: %s", time.Duration(wait), problems(o))}
		case !o.Healthy && onlyLacksSpace(o):
			return exit.Failure{Err: errors.New("the cluster has no healthy quorum: " + problems(o) + ". See docs/operations/capacity.md#the-disk-is-full")}
		case !o.Healthy && o.Leader != "" && !slices.ContainsFunc(o.Nodes, isLost) && certificateProblemOf(o) == "":
			return exit.Failure{Err: errors.New("the cluster has no healthy quorum: " + problems(o) + ". See docs/operations/health.md")}
		case !o.Healthy && o.ClusterID != "" && certificateProblemOf(o) == "":
			return exit.Failure{Err: errors.New("the cluster has no healthy quorum: " + problems(o) + ". " + storage.SeeRecovery)}
		case !o.Healthy: // The node's own warning says what it waits for, or which certificate is rejected.
			return exit.Failure{Err: errors.New("the cluster has no healthy quorum: " + problems(o))}
		}
		return nil
	})
}

// allHealthy reports whether every node is a healthy voter that the cluster can depend on.
func allHealthy(o client.Cluster) bool {
	return o.Healthy && o.Well == len(o.Nodes) && !weakened(o) && splitOf(o) == ""
}

// onlyLacksSpace reports whether some disks are full while all nodes run, which is no case for a recovery.
func onlyLacksSpace(o client.Cluster) bool {
	return slices.ContainsFunc(o.Nodes, func(n client.Node) bool { return n.DiskFull }) && !slices.ContainsFunc(o.Nodes, isLost)
}

func isLost(n client.Node) bool { return !n.Reachable }

// weakened reports whether a broken link or a slow disk lets fewer voters fail than the healthy ones would allow.
func weakened(o client.Cluster) bool { return o.MayFail < o.Well-(o.Voters/2+1) }

// problems lists what is wrong with the cluster, or returns "" if nothing is.
func problems(o client.Cluster) string {
	var faults []string
	if !o.Healthy && o.Leader == "" {
		faults = append(faults, o.SeenBy+" knows no leader")
	}
	for _, n := range o.Nodes {
		if state := stateOf(n); state != "up" {
			faults = append(faults, n.Name+" is "+state)
		}
	}
	if (len(faults) == 0 || o.ClusterID == "") && !allHealthy(o) && len(o.WarningDetails) > 0 {
		var texts []string
		for _, w := range o.WarningDetails {
			texts = append(texts, w.Text)
		}
		return strings.Join(texts, "; ")
	}
	if !o.Healthy && len(faults) == 0 {
		faults = append(faults, "the leader is not serving yet")
	}
	if problem := certificateProblemOf(o); problem != "" && len(faults) > 0 {
		faults = append(faults, "and there is a "+problem)
	}
	return strings.Join(faults, ", ")
}

// stateOf returns a short description of a node's state.
func stateOf(n client.Node) string {
	switch {
	case !n.Reachable && n.LastContactMs < 1000:
		return "not reached"
	case !n.Reachable:
		return "not heard of for " + (time.Duration(n.LastContactMs) * time.Millisecond).Round(time.Second).String()
	case n.Role == client.RoleJoining:
		return "waiting to join"
	case n.Outdated:
		return "of a version that can't read the log"
	case n.MissingPayloadBytes > 0:
		state := fmt.Sprintf("catching up (%d MiB of payloads to go)", (n.MissingPayloadBytes+1<<20-1)>>20)
		if n.Full == "disk" {
			state += ", short of disk space"
		}
		return state
	case n.Role == client.RoleNonVoter && max(n.ClockOffsetMs, -n.ClockOffsetMs) > maxClockOffsetMs:
		return "without a vote until its clock agrees with the voters'"
	case n.Role == client.RoleNonVoter || n.LagEntries > maxVoterLag:
		return strings.TrimSuffix(fmt.Sprintf("catching up (%d entries to go): %s", n.LagEntries, n.BehindDetail), ": ")
	case n.Behind != "":
		return "not keeping up: " + n.BehindDetail
	case n.Diverged:
		return "in another state than the leader"
	case n.DiskFull:
		return "without disk space"
	default:
		return "up"
	}
}

// maxVoterLag is the lag beyond which a voter is shown as catching up.
const maxVoterLag = 4096

// maxClockOffsetMs is how far the clock of a node may be off if the node is to become a voter.
const maxClockOffsetMs = 5000

func printCluster(c *cobra.Command, o client.Cluster) error {
	out := c.OutOrStdout()
	fmt.Fprintln(out, describe(o))
	for _, w := range o.WarningDetails {
		fmt.Fprintln(out, "Warning: "+w.Text+".")
	}
	if o.BackupAgeMs != 0 && !warns(o, warning.BackupLate) { // That warning gives the age.
		fmt.Fprintln(out, describeBackup(time.Duration(o.BackupAgeMs)*time.Millisecond))
	}
	rows := [][]string{{"NODE", "ROLE", "STATE", "LAG", "APPLIED", "CLOCK", "VERSION", "API", "PEER", "INSTANCE", "MEMORY", "DISK"}}
	for _, n := range o.Nodes {
		row := []string{n.Name, n.Role, stateOf(n), "-", "-", "-", term.OrDash(n.Version), term.OrDash(n.APIAddress), term.OrDash(n.PeerAddress), n.Instance, share(n.MemoryUsedBytes, n.MemoryBytes), share(n.DiskBytes-n.DiskFreeBytes, n.DiskBytes)}
		if n.Reachable {
			row[3], row[4] = count(n.LagEntries), count(n.AppliedIndex)
			row[5] = (time.Duration(n.ClockOffsetMs) * time.Millisecond).String()
		}
		rows = append(rows, row)
	}
	return table(out, rows)
}

// describeBackup describes the last confirmed backup. A negative age means that there is none.
func describeBackup(age time.Duration) string {
	if age < 0 {
		return "No backup has been confirmed."
	}
	return fmt.Sprintf("The last backup was confirmed %v ago.", age.Round(time.Second))
}

// share formats usage as a percentage of the total.
func share(used, of int64) string {
	if of == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f%%", 100*float64(used)/float64(of))
}

// describe summarizes the cluster's health in one line.
func describe(o client.Cluster) string {
	switch {
	case o.ClusterID == "":
		return "There is no cluster yet, as " + o.SeenBy + " sees it."
	case o.Healthy:
		how := "is well"
		switch {
		case o.Well < o.Voters || weakened(o) || warnsOfImpairment(o):
			how = "goes on, but not all is well"
		case warns(o, warning.Unknown): // It may be harmless, like a held upgrade, so it changes no exit code.
			how = "goes on, but read its warnings"
		}
		return fmt.Sprintf("Cluster %s %s: %s leads, %d of %d voters are well, %d more may fail.", o.ClusterID, how, o.Leader, o.Well, o.Voters, o.MayFail)
	case o.Leader == "":
		reached := 0
		for _, n := range o.Nodes {
			if n.Reachable && n.Role == client.RoleVoter {
				reached++
			}
		}
		return fmt.Sprintf("Cluster %s has no leader, as %s sees it, which reaches %d of %d voters.", o.ClusterID, o.SeenBy, reached, o.Voters)
	default:
		return fmt.Sprintf("Cluster %s is not well, as %s sees it: %s leads, %d of %d voters are well.", o.ClusterID, o.SeenBy, o.Leader, o.Well, o.Voters)
	}
}

func clusterRemoveCommand() *cobra.Command {
	var (
		r        remote
		question confirmation
		instance string
	)
	c := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node from the cluster permanently",
		Long: `Remove a node from the cluster permanently, whether it is running or not. A leader
transfers leadership first. A running node exits with code 6, and can join again as a
new node on an empty directory. If a new node is replacing a dead one with the same
name, the dead one is removed.

Removal is rejected if the remaining healthy voters could not form a quorum, even
with --force.`,
		Example: `  spoolraft cluster remove n2`,
		Args:    cobra.ExactArgs(1),
	}
	c.Flags().StringVar(&instance, "instance", "", "remove only the node with this instance ID, as shown by cluster status")
	question.add(c, &r, usageOfQuestion)
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		w := watcher{c, &r, api, time.Duration(r.timeout)}
		name := args[0]
		if instance == "" {
			var err error
			if instance, err = w.instanceOf(name); err != nil {
				return err
			}
		}
		if err := question.confirm("this removes the node " + name + " permanently"); err != nil {
			return err
		}
		w.note("removing " + name)
		err := api.RemoveNode(c.Context(), name, instance)
		if call := (*client.Error)(nil); errors.As(err, &call) && call.Outcome == client.Unknown {
			w.note("the outcome is not known yet: " + term.OneLine(err))
			err = w.gone(err, name, instance)
		}
		if err != nil {
			return err
		}
		o, err := w.once()
		if err != nil { // The removal succeeded. This status request may have failed because it went to the removed node.
			fmt.Fprintf(c.OutOrStdout(), "%s was removed.\n", name)
			return nil
		}
		if r.json {
			return r.printResponse(c, nil)
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "%s was removed. %s\n", name, describe(o))
		return exit.OutputError(err)
	})
}

func clusterTransferCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "transfer [NODE]",
		Short: "Transfer leadership to another node",
		Long: `Transfer leadership to the named node, or to any voter that is up to date. Requests
that arrive during the transfer wait briefly and then continue.`,
		Example: `  spoolraft cluster transfer
  spoolraft cluster transfer n3`,
		Args: cobra.MaximumNArgs(1),
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		leader, err := api.TransferLead(c.Context(), strings.Join(args, ""))
		if err != nil || r.json {
			return r.printResponse(c, advise(err, "Run spoolraft cluster status to see the current leader."))
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "%s leads.\n", leader)
		return exit.OutputError(err)
	})
}

// watcher polls the status of a cluster while it changes.
type watcher struct {
	c       *cobra.Command
	remote  *remote
	api     *client.Client
	timeout time.Duration
}

const watchEvery = 300 * time.Millisecond

// once returns the status without waiting. Any member's status will do, so it searches only if the first node is none.
func (w watcher) once() (client.Cluster, error) {
	o, err := w.remote.firstStatus(w.c.Context(), w.api)
	if err == nil && isFromOutside(o) {
		o = w.remote.search(w.c.Context(), o, surveyTimeout)
	}
	return o, err
}

// until polls the cluster's status until the function done reports true or the timeout passes. It returns
// the last status. It prints the text that done returns whenever that text changes. It keeps polling if a
// node temporarily fails to respond.
func (w watcher) until(done func(client.Cluster) (bool, string)) (o client.Cluster, err error) {
	var said progressFilter
	for end := time.Now().Add(w.timeout); ; {
		var ok bool
		what := ""
		if o, err = w.remote.status(w.c.Context(), w.api, end); err == nil {
			ok, what = done(o)
		} else if !errors.As(err, new(*client.Error)) || refusalOf(err) != nil {
			return o, err
		} else {
			what = term.OneLine(err)
		}
		if ok || time.Until(end) < watchEvery {
			return o, err
		}
		if said.isNews(what) {
			w.note("waiting: " + what)
		}
		if ctx := w.c.Context(); !sleep.For(ctx, watchEvery) {
			return o, exit.Failure{Err: context.Cause(ctx)}
		}
	}
}

// progressFilter suppresses repeated progress messages. A message that differs from the previous one only
// in its numbers is suppressed too, until the interval numbersEvery has passed.
type progressFilter struct {
	last string
	at   time.Time
}

const numbersEvery = 5 * time.Second

func (p *progressFilter) isNews(what string) bool {
	words := func(s string) string {
		return strings.Map(func(r rune) rune {
			if r >= '0' && r <= '9' {
				return -1
			}
			return r
		}, s)
	}
	if what == p.last || words(what) == words(p.last) && time.Since(p.at) < numbersEvery {
		return false
	}
	p.last, p.at = what, time.Now()
	return true
}

func (w watcher) note(what string) { fmt.Fprintln(w.c.ErrOrStderr(), what) }

// instanceOf returns the instance id of the named node, which is about to be removed. While a node is
// being replaced, the old and the new node have the same name. instanceOf then assumes that the
// unreachable node is the old one, and selects it. It returns "" unless exactly one node matches.
func (w watcher) instanceOf(name string) (string, error) {
	o, err := w.once()
	if err != nil || isFromOutside(o) { // A replacement that has not joined yet lists itself, but not the old node.
		return "", err
	}
	found := named(o, name)
	if len(found) > 1 {
		found = slices.DeleteFunc(found, func(n client.Node) bool { return n.Reachable })
	}
	if len(found) != 1 {
		return "", nil // The removal request then fails, and the server explains that the name is unknown or ambiguous.
	}
	return found[0].Instance, nil
}

func named(o client.Cluster, name string) (found []client.Node) {
	return slices.DeleteFunc(slices.Clone(o.Nodes), func(n client.Node) bool { return n.Name != name })
}

// gone waits until the named node has left the cluster. The caller uses it after a removal request has
// failed with an unknown outcome, and passes that request's error as the first argument. If the node stays
// a member, gone returns that error.
func (w watcher) gone(unknown error, name, instance string) error {
	is := func(n client.Node) bool { return n.Name == name && (instance == "" || n.Instance == instance) }
	there := true
	_, err := w.until(func(o client.Cluster) (bool, string) {
		there = !o.Healthy || slices.ContainsFunc(o.Nodes, is)
		return !there, name + " is still a member"
	})
	if err != nil || there {
		return unknown
	}
	return nil
}
