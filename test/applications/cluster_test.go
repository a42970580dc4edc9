package applications

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// leaseSeconds is short, because the messages of a killed worker wait for that long.
const leaseSeconds = 3

// faultyCluster is three nodes that drop some responses after they have processed the requests.
type faultyCluster struct {
	*client.Client
	t        *testing.T
	nodes    []*parts.Node
	dropped  map[string]uint64 // by operation, the successful responses that were dropped and have been counted
	dropRate float64
	kills    int
}

// startFaultyCluster drops responses to receives, to settlements and to the given kind of send.
func startFaultyCluster(t *testing.T, send string) *faultyCluster {
	return startClusterThatDrops(t, 0.05, send, "receives", "settlements")
}

func startClusterThatDrops(t *testing.T, rate float64, operations ...string) *faultyCluster {
	return dropResponsesOf(t, parts.StartCluster(t, 3, "--faults"), rate, operations...)
}

func dropResponsesOf(t *testing.T, nodes []*parts.Node, rate float64, operations ...string) *faultyCluster {
	c := &faultyCluster{Client: connect(t, nodes...), t: t, nodes: nodes, dropped: map[string]uint64{}, dropRate: rate}
	for _, operation := range operations {
		c.dropped[operation] = 0
	}
	for _, n := range nodes {
		c.dropResponses(n)
	}
	return c
}

// dropResponses gives a node its rules, which it forgets when it restarts. The first response of each kind
// is always dropped, so that a small run has the fault too.
func (c *faultyCluster) dropResponses(n *parts.Node) {
	node := connect(c.t, n)
	for operation := range c.dropped {
		for _, rule := range []client.FaultRule{{Count: 1}, {Probability: c.dropRate}} {
			rule.Fault, rule.Operation = "drop", operation
			await.UntilState(c.t, n.Name+" accepts a rule", func() (bool, error) {
				_, err := node.AddFault(c.t.Context(), rule)
				return err == nil, err
			})
		}
	}
}

func (c *faultyCluster) countDropped(n *parts.Node) {
	rules, err := connect(c.t, n).Faults(c.t.Context())
	must(c.t, err)
	for _, rule := range rules {
		c.dropped[rule.Operation] += rule.HiddenSuccesses
	}
}

// awaitLeader waits until the cluster can survive the loss of a node, and then returns the leader.
func (c *faultyCluster) awaitLeader() (leader *parts.Node) {
	await.UntilState(c.t, "all nodes are healthy", func() (bool, any) {
		status, err := c.Cluster(c.t.Context())
		i := slices.IndexFunc(c.nodes, func(n *parts.Node) bool { return n.Name == status.Leader })
		if err != nil || i < 0 || status.MayFail == 0 {
			return false, []any{status, err}
		}
		leader = c.nodes[i]
		return true, nil
	})
	return leader
}

// crash kills a node and starts it again.
func (c *faultyCluster) crash(n *parts.Node) {
	c.countDropped(n)
	n.Kill()
	c.kills++
	n.Start(c.t)
	c.dropResponses(n)
}

// checkFaults fails the test unless each kind of fault has happened.
func (c *faultyCluster) checkFaults() {
	for _, n := range c.nodes {
		c.countDropped(n)
	}
	c.t.Logf("%d leaders were killed, and these responses were dropped: %v", c.kills, c.dropped)
	for operation, count := range c.dropped {
		if count == 0 {
			c.t.Errorf("no response to %s was dropped", operation)
		}
	}
	if c.kills == 0 {
		c.t.Error("no leader was killed")
	}
}

// createQueue creates a queue with a deduplication window and the dead-letter queue "dead".
func (c *faultyCluster) createQueue(name string, s client.Settings) {
	c.createQueues([]string{name}, s)
}

func (c *faultyCluster) createQueues(names []string, s client.Settings) {
	_, err := c.CreateQueue(c.t.Context(), "dead", client.Settings{})
	must(c.t, err)
	s.LeaseTimeoutSeconds, s.DedupWindowSeconds, s.DeadLetterQueue = new(leaseSeconds), new(86_400), new("dead")
	for _, name := range names {
		_, err = c.CreateQueue(c.t.Context(), name, s)
		must(c.t, err)
	}
}

func (c *faultyCluster) stats(queue string) client.Stats {
	s, err := c.Stats(c.t.Context(), client.List{}, queue)
	must(c.t, err)
	return s.Queues.Items[0].Stats
}

// supervisor restarts an application's programs whenever they exit, until the test ends.
type supervisor struct {
	t      *testing.T
	env    []string
	killed atomic.Int64 // how many processes SIGKILL has ended
}

func (c *faultyCluster) supervisor(env ...string) *supervisor {
	own := []string{"SPOOLER_API=" + strings.Join(parts.URLs(c.nodes), ","), "SPOOLER_KEY=dev", "SPOOLER_SPOOL=default"}
	return &supervisor{t: c.t, env: slices.Concat(os.Environ(), own, env)}
}

// run keeps a program running. Only SIGKILL may end it.
func (s *supervisor) run(program string, args ...string) {
	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := s.t.Context(); ; s.killed.Add(1) {
			cmd := exec.CommandContext(ctx, program, args...)
			cmd.Env = s.env
			out, err := cmd.CombinedOutput()
			if ctx.Err() != nil {
				return
			}
			if cmd.ProcessState == nil || cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
				s.t.Errorf("%s ended by itself: %v\n%s", program, err, out)
				return
			}
		}
	})
}

func connect(t *testing.T, nodes ...*parts.Node) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev", RetryFor: 3 * time.Minute})
	must(t, err)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
