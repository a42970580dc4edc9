//go:build docker

package soak

import (
	"os"
	"path/filepath"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// patience bounds each wait for the cluster.
const patience = 3 * time.Minute

// step is something that an operator does, or that happens to a node, under load.
type step struct {
	name string
	run  func()
}

// steps returns a cycle's steps. Only the first cycle restarts all nodes, so that later ones can show a leak.
func (y *cycle) steps() (steps []step) {
	if y.number == 1 {
		steps = []step{{"a held upgrade with a rollback", y.upgrade}, {"a rolling restart and a new webhook secret", y.rotateSecret}}
	}
	return append(steps,
		step{"renewed certificates", y.renewCertificates},
		step{"a backlog in Kafka", y.catchUpWithKafka}, // It comes early, so that the nodes forget its acks before they are measured.
		step{"a backup", y.backUp},
		step{"a rotated API key", y.rotateKey},
		step{"a frozen leader", y.freeze},
		step{"a node's reboot", y.reboot},
		step{"a replaced node", y.replace},
	)
}

// operate spreads the steps over the cycle, and leaves the last third for the backlogs to drain.
func (y *cycle) operate() {
	steps := y.steps()
	interval := *cycleTime * 2 / 3 / time.Duration(len(steps))
	for i, s := range steps {
		sleep.For(y.t.Context(), time.Until(y.began.Add(time.Duration(i+1)*interval)))
		began := time.Now()
		s.run()
		y.checkAlive()
		y.t.Logf("cycle %d: %s took %.0f s from %s", y.number, s.name, time.Since(began).Seconds(), began.Format(time.TimeOnly))
	}
	sleep.For(y.t.Context(), time.Until(y.began.Add(*cycleTime)))
}

func (c *cluster) restart(v version, nodes ...*node) {
	for _, n := range nodes {
		c.stop(n)
		c.rejoin(n, v)
	}
}

func (c *cluster) rejoin(n *node, v version) {
	c.start(n, v)
	c.awaitReady(n)
	c.awaitHealthy()
}

func (y *cycle) upgrade() {
	y.environment = append(y.environment, "SPOOLRAFT_UPGRADE=manual")
	for _, v := range []version{y.current, y.released, y.current} {
		began := time.Now()
		y.restart(v, y.nodes...)
		y.excused = append(y.excused, period{began, time.Now()}) // The old release has its own faults when it stops or starts.
		sleep.For(y.t.Context(), *cycleTime/60)
	}
	if out, err := y.command(y.current.binary, "cluster", "finish-upgrade").CombinedOutput(); err != nil {
		y.t.Errorf("the upgrade cannot be finished: %v\n%s", err, out)
	}
}

func (c *cluster) backUp() {
	file := filepath.Join(c.out, "cluster.backup")
	c.cli("backup", file)
	c.cli("backup", "verify", file)
	c.cli("backup", "confirm")
	must(c.t, os.Remove(file))
}

func (y *cycle) lead(n *node) {
	await.UntilState(y.t, n.name+" leads", func() (bool, error) {
		status, err := y.api.Cluster(y.t.Context())
		if err == nil && status.Leader != n.name {
			_, err = y.api.TransferLead(y.t.Context(), n.name)
		}
		return status.Leader == n.name, err
	})
}

// freeze is the only step that nobody planned. It lasts until the workers and the alerts have noticed it.
func (y *cycle) freeze() {
	// The thawed node may still run a request that its client has repeated, so the key must outlast the freeze.
	const longest = windowSeconds * time.Second * 3 / 4
	n := y.troubled()
	y.lead(n)
	began := time.Now()
	y.docker("pause", n.container)
	y.awaitWorkers(began.Add(longest))
	if took := time.Since(began); isTimed() && took > dropTime+*maxWait {
		y.t.Errorf("cycle %d: the workers took %v to leave the frozen node", y.number, took)
	}
	y.expect("an alert is pending for the frozen node", began.Add(longest), func() bool {
		return y.alertsSince(began, `alertname="SpoolraftNodeLost"`) != nil
	})
	y.frozen = period{began, time.Now()}
	y.docker("unpause", n.container)
	y.awaitHealthy()
	y.excused = append(y.excused, period{began, time.Now()})
	// The nodes are compared in the same roles. Both have led, whichever won the election, because a former
	// leader keeps its connections.
	y.lead(y.nodes[1])
	y.lead(y.nodes[0])
}

func (c *cluster) reboot() {
	c.stop(c.troubled())
	sleep.For(c.t.Context(), *cycleTime/20)
	c.rejoin(c.troubled(), c.current)
}

func (c *cluster) replace() {
	n := c.troubled()
	c.stop(n)
	c.awaitDropped(n) // The manual asks for this, because an empty node cannot serve until it has joined.
	must(c.t, os.RemoveAll(n.dataDir))
	c.start(n, c.current)
	c.cli("cluster", "add", n.name)
	c.awaitHealthy()
}
