package server

import (
	"bufio"
	"context"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// holdInterval is the pause before each check. The first one also lets proxies stop routing to the pod.
	holdInterval = 5 * time.Second
	// staleChecks is the number of checks during which a DNS cache may still list a deleted pod.
	staleChecks = 8
	// uselessChecks is the number of consecutive checks in which this node or all other pods must be unready
	// to end the hold. It outlasts an election.
	uselessChecks = 4
	// turnChecks is the number of consecutive checks in which it must be this pod's turn, if too many pods
	// were deleted at once. It outlasts the shutdown of the previous pod.
	turnChecks = 20
)

// holdCommand returns the hook that Kubernetes runs before it stops a pod. The node keeps voting until the
// hook returns.
func holdCommand() *cobra.Command {
	var (
		limit   time.Duration
		logFile string
	)
	c := &cobra.Command{
		Use:     "hold NAME",
		Short:   "Wait until the quorum does not need the node in this container",
		Long:    "Wait until the quorum does not need the node in this container. NAME must resolve to the pods\nthat are ready and are not being deleted.",
		Example: `  spoolraft hold spoolraft-ready --limit 1h`,
		Args:    cobra.ExactArgs(1),
		Hidden:  true,
	}
	c.Flags().DurationVar(&limit, "limit", time.Hour, "stop waiting after this long")
	c.Flags().StringVar(&logFile, "log", "", "append the log to this `file`, because Kubernetes discards the output of a hook")
	c.RunE = func(c *cobra.Command, args []string) error {
		node := configWithoutFlags()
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
		hold(ctx, slog.New(slog.NewJSONHandler(log, nil)).With("node", node.NodeID), func() podView {
			v := viewOf(url, node.NodeID)
			ready, _ := net.DefaultResolver.LookupHost(ctx, args[0]) // The name does not exist while no pod is ready.
			var all []string
			for _, address := range node.Join {
				host, _, _ := net.SplitHostPort(address)
				found, _ := net.DefaultResolver.LookupHost(ctx, host)
				all = append(all, found...)
			}
			v.place(node.Advertise, ready, all)
			return v
		})
		return nil
	}
	return c
}

// podView is what a deleted pod knows about its cluster. It needs two sources: only Kubernetes knows which
// other pods are being deleted, and only the node knows the members and the links between them.
type podView struct {
	others int  // the other pods that are ready and are not being deleted
	listed bool // whether DNS still lists this pod, and so perhaps others that were deleted with it
	first  bool // whether this pod has the lowest address among those that are deleted or unready

	unready bool
	members int  // 0 if unknown
	mayFail bool // whether any one voter may fail
	faulty  bool // whether this node has a slow, full or damaged disk or a bad link, and the others are a quorum without it
}

// place records where the pod with the address self stands among the ready pods and all pods.
func (v *podView) place(self string, ready, all []string) {
	if v.others, v.listed = len(ready), slices.Contains(ready, self); v.listed {
		v.others--
	}
	rest := slices.DeleteFunc(all, func(address string) bool { return slices.Contains(ready, address) })
	v.first = len(rest) > 0 && slices.Min(rest) == self
}

// streak counts the consecutive checks in which a condition was true.
type streak int

func (s *streak) add(on bool) {
	if *s++; !on {
		*s = 0
	}
}

// hold returns once the node may stop, or ctx is done.
func hold(ctx context.Context, logger *slog.Logger, look func() podView) {
	var useless, turn streak
	warned := false
	for check := 0; sleep.For(ctx, holdInterval); check++ {
		v := look()
		useless.add(v.unready || v.others == 0)
		turn.add(v.first && v.mayFail)
		switch {
		case useless == uselessChecks, turn == turnChecks:
			return
		case useless > 0, v.listed && check < staleChecks:
		case (v.mayFail || v.faulty) && v.others > v.members/2:
			return
		case !warned:
			warned = true
			logger.Warn("this pod was deleted, but keeps running because the quorum needs it: repair or remove the nodes that spoolraft cluster status names, or raise the number of replicas again",
				"members", v.members, "otherReadyPods", v.others)
		}
	}
	if warned {
		logger.Error("the hold has reached its time limit, so the node stops although the quorum needs it")
	}
}

// viewOf asks the node at url. It uses the endpoints that need no API key.
func viewOf(url, node string) podView {
	if askReady(url+"/readyz") != nil {
		return podView{unready: true}
	}
	metrics, err := localClient.Get(url + "/metrics")
	if err != nil {
		return podView{}
	}
	defer metrics.Body.Close()
	v, lines := podView{}, bufio.NewScanner(metrics.Body)
	reachable, othersCut := 0, false
	for lines.Scan() {
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "spoolraft_member_reachable{"):
			v.members++
			if strings.HasSuffix(line, " 1") {
				reachable++
			}
		case strings.HasPrefix(line, "spoolraft_voters_may_fail "):
			v.mayFail = !strings.HasSuffix(line, " 0")
		case line == "spoolraft_disk_full 1", strings.HasPrefix(line, "spoolraft_file_damaged{"),
			strings.HasPrefix(line, "spoolraft_cluster_fault{") && strings.Contains(line, strconv.Quote(node)):
			v.faulty = true
		case strings.HasPrefix(line, `spoolraft_cluster_fault{kind="link_down"`):
			othersCut = true
		}
	}
	if lines.Err() != nil {
		return podView{}
	}
	// Kubernetes lists the pod of a dead machine as ready for most of a minute, and knows nothing of links.
	v.faulty = v.faulty && reachable-1 > v.members/2 && !othersCut
	return v
}
