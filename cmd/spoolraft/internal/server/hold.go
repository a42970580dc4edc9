package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// holdInterval is the pause before each check. The first one also lets proxies stop routing to the pod.
	holdInterval = 5 * time.Second
	// holdSocket is an abstract socket, which only the pod's own processes can reach. A connection ends the hold.
	holdSocket = "@spoolraft-hold"
)

// holdCommand returns the hook that Kubernetes runs before it stops a pod. The node keeps voting until the
// hook returns.
func holdCommand() *cobra.Command {
	var (
		limit   time.Duration
		logFile string
		end     bool
	)
	c := &cobra.Command{
		Use:     "hold NAME",
		Short:   "Wait until the quorum does not need the node in this container",
		Long:    "Wait until the quorum does not need the node in this container. NAME must resolve to the pods\nthat are ready and are not being deleted.",
		Example: `  spoolraft hold spoolraft-ready --limit 1h`,
		Hidden:  true,
	}
	c.Flags().DurationVar(&limit, "limit", time.Hour, "stop waiting after this long")
	c.Flags().StringVar(&logFile, "log", "", "append the log to this `file`, because Kubernetes discards the output of a hook")
	c.Flags().BoolVar(&end, "end", false, "end the running hold, even if the cluster then loses its quorum")
	c.Args = cobra.MaximumNArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		if end {
			return endHold(c.OutOrStdout())
		}
		if len(args) == 0 {
			return exit.Usagef("give either the NAME of a service or --end")
		}
		node := Config{*settings.WithoutFlags()}
		url, err := node.localURL()
		if err != nil {
			return err
		}
		log := c.ErrOrStderr()
		if file, err := os.OpenFile(logFile, os.O_WRONLY|os.O_APPEND, 0); err == nil { // A failure must not end the hold.
			defer file.Close()
			log = file
		}
		ctx, cancel := context.WithTimeout(c.Context(), limit)
		defer cancel()
		if l, err := net.Listen("unix", holdSocket); err == nil { // A failure must not end the hold.
			defer l.Close()
			go func() {
				if _, err := l.Accept(); err == nil {
					cancel()
				}
			}()
		}
		hold(ctx, slog.New(slog.NewJSONHandler(log, nil)).With("node", node.NodeID), func() podView {
			v := viewOf(url, node.NodeID)
			v.askKubernetes(ctx, args[0], node.Join)
			return v
		})
		return nil
	}
	return c
}

func endHold(w io.Writer) error {
	c, err := net.Dial("unix", holdSocket)
	if err != nil {
		return exit.Failure{Err: errors.New("this pod is not held, so nothing was changed: a hold begins when the pod is deleted")}
	}
	fmt.Fprintln(w, "The hold has ended, so the node stops.")
	return c.Close()
}

// holdEndings are the reasons to end a hold. One must apply in so many consecutive checks.
var holdEndings = [...]struct {
	checks  int
	applies func(podView) bool
}{
	// Holding the pod helps no live quorum. The checks outlast an election.
	{4, func(v podView) bool { return v.unready || v.replaced || v.alone }},
	// The other pods are a quorum without it.
	{1, func(v podView) bool { return v.canBeSpared() && !v.listed }},
	// The same is true by a list that may be stale. The checks outlast a DNS cache.
	{9, podView.canBeSpared},
	// Too many pods were deleted at once, and it is this one's turn. The checks outlast the previous one's shutdown.
	{20, func(v podView) bool { return v.first && v.mayFail }},
}

func (v podView) canBeSpared() bool { return (v.mayFail || v.faulty) && v.others > v.members/2 }

// hold returns once the node may stop, or ctx is done.
func hold(ctx context.Context, logger *slog.Logger, look func() podView) {
	var streaks [len(holdEndings)]int
	var warnedOfDNS, warnedOfQuorum bool
	for sleep.For(ctx, holdInterval) {
		v := look()
		for i, ending := range holdEndings {
			if streaks[i]++; !ending.applies(v) {
				streaks[i] = 0
			}
			if streaks[i] == ending.checks {
				return
			}
		}
		if endInSight := slices.Max(streaks[:]) > 0; endInSight {
			continue
		}
		if v.lookupError != nil && !warnedOfDNS {
			warnedOfDNS = true
			logger.Warn("this pod was deleted, but keeps running because DNS does not say whether the quorum can spare it; spoolraft hold --end stops it anyway", "error", v.lookupError)
		} else if v.lookupError == nil && !warnedOfQuorum {
			warnedOfQuorum = true
			logger.Warn("this pod was deleted, but keeps running because the quorum needs it: repair or remove the nodes that spoolraft cluster status names, or raise the number of replicas again; spoolraft hold --end stops it anyway",
				"members", v.members, "otherReadyPods", v.others)
		}
	}
	if (warnedOfDNS || warnedOfQuorum) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		logger.Error("the hold has reached its time limit, so the node stops although the quorum may need it")
	}
}
