package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
)

// all lists every fault, in the same order as the documentation.
var all = []Fault{
	{"kill", "kill -9 of one node", nothing, kill(one), 1 * time.Second, 4 * time.Second, 0},
	{"kill-leader", "kill -9 of the leader", nothing, kill(theLeader), 1 * time.Second, 4 * time.Second, 0},
	{"kill-majority", "kill -9 of a majority at once", nothing, kill(aMajority), 1 * time.Second, 3 * time.Second, 0},
	{"kill-all", "kill -9 of every node at once", nothing, kill(everyone), 500 * time.Millisecond, 2 * time.Second, 0},
	{"pause", "one node is frozen with SIGSTOP", nothing, pause(one), 2 * time.Second, 6 * time.Second, 0},
	{"pause-leader", "the leader is frozen with SIGSTOP", nothing, pause(theLeader), 2 * time.Second, 6 * time.Second, 0},
	{"pause-late", "the leader is frozen for a long time, and traffic to it is delayed after it resumes", links, pauseLate, 5 * time.Second, 15 * time.Second, 0},
	{"stop", "one node is stopped gracefully", nothing, stop(one), 1 * time.Second, 3 * time.Second, 0},
	{"stop-leader", "the leader is stopped gracefully", nothing, stop(theLeader), 1 * time.Second, 3 * time.Second, 0},
	{"rolling", "a graceful rolling restart of all nodes", nothing, rolling, 0, 0, 0},
	{"join", "a new node joins, or a node that joined is removed permanently", growth, join, 0, 0, 0},
	{"leave", "a node is removed, and joins again with an empty directory", growth, leave, 0, 0, 0},
	{"upgrade", "a node is upgraded or rolled back (requires --older)", versions, upgrade, 0, 0, 0},
	{"transfer", "an operator transfers leadership", growth, transfer, 0, 0, 0},

	{"partition", "the network is partitioned into two groups", isolation, partition, 2 * time.Second, 8 * time.Second, 0},
	{"partition-leader", "the leader is isolated from the other nodes", isolation, partitionLeader, 2 * time.Second, 8 * time.Second, 0},
	{"partition-oneway", "traffic to or from one node is blocked in one direction", links, partitionOneWay, 2 * time.Second, 8 * time.Second, 0},
	{"partition-pair", "two nodes cannot reach each other, but the others can reach both", links, partitionPair, 2 * time.Second, 8 * time.Second, 0},
	{"slow", "links between nodes have high latency and jitter", links, slow, 3 * time.Second, 8 * time.Second, 0},
	{"lossy", "links between nodes stall and reset", links, lossy, 3 * time.Second, 8 * time.Second, 0},
	{"drop-answers", "responses to clients are dropped after the request was processed", links, dropRandomResponses, 1 * time.Second, 4 * time.Second, 0},

	{"clock", "a node's clock jumps forwards or backwards, and back", clocks, clock, 2 * time.Second, 6 * time.Second, maxClockJump.Milliseconds()},
	{"clock-beside-dead", "one node is down while another node's clock is wrong by hours", clocks, clockBesideDead, 4 * time.Second, 8 * time.Second, maxClockJump.Milliseconds()},

	{"disk-full", "a node's disk fills up", disks, diskFull, 3 * time.Second, 6 * time.Second, 0},
	{"hung-fsync", "fsync hangs on one node", disks, hungFsync, 3 * time.Second, 10 * time.Second, 0},
	{"hung-idle", "fsync hangs on the leader while there are no requests", disks, hungIdle, 0, 0, 0},
	{"kill-full", "kill -9 of every node just as a log segment fills up", disks, killFull, 500 * time.Millisecond, 2 * time.Second, 0},
	{"broken-fsync", "fsync fails on one node", disks, brokenFsync, 2 * time.Second, 5 * time.Second, 0},
	{"power-one", "one node loses power and the writes that it had not fsynced", disks, power(one), 500 * time.Millisecond, 2 * time.Second, 0},
	{"power-majority", "a majority loses power at once", disks, power(aMajority), 500 * time.Millisecond, 2 * time.Second, 0},
	{"power-all", "every node loses power at once", disks, power(everyone), 500 * time.Millisecond, 2 * time.Second, 0},
	{"power-hung", "fsync hangs on the leader and the rest of a majority, every node loses power, and that majority restarts first", disks, powerHung, 100 * time.Millisecond, 500 * time.Millisecond, 0},

	{"bitflip-log", "one bit of a node's log is flipped", stores, bitflip("log"), 3 * time.Second, 5 * time.Second, 0},
	{"bitflip-vote", "one bit of a node's vote store is flipped", stores, bitflip("vote"), 3 * time.Second, 5 * time.Second, 0},
	{"bitflip-snapshot", "one bit of a node's snapshot is flipped", stores, bitflip("snapshot"), 3 * time.Second, 5 * time.Second, 0},
	{"bitflip-any", "one bit of any file of a node is flipped", stores, bitflip("any"), 3 * time.Second, 5 * time.Second, 0},
	{PayloadRot, "bits flip in different payloads on all nodes while they run", disks, payloadRot, 0, 0, 0},
	{Replace, "a node is replaced by one with an empty disk; no node may exit", growth, replace, 0, 0, 0},
	{"old-copy", "a node is started on an older copy of its data directory", stores, oldCopy, 0, 0, 0},
	{"clone", "a clone of a node runs alongside the original", clones, clone, 0, 0, 0},
	{"wipe", "a node loses its data directory", stores, wipe, 3 * time.Second, 5 * time.Second, 0},
	{"new-address", "a node restarts with new addresses", addresses, newAddress, 1 * time.Second, 3 * time.Second, 0},
	{"lag", "a node stays down until it needs a snapshot", nothing, kill(one), 10 * time.Second, 15 * time.Second, 0},
}

// need is a capability that a fault requires of a deployment.
type need int

const (
	nothing need = iota
	isolation
	links
	clocks
	disks
	stores
	addresses
	growth
	versions
	clones
)

// missing returns an error if the deployment lacks the capability.
func (n need) missing(c deploy.Cluster) error {
	switch n {
	case isolation:
		return has[deploy.Isolator](c)
	case links:
		return has[deploy.Networked](c)
	case clocks:
		return has[deploy.Clocked](c)
	case stores:
		return has[deploy.Stored](c)
	case addresses:
		return has[deploy.Movable](c)
	case growth:
		return has[deploy.Growable](c)
	case clones:
		return has[deploy.Clonable](c)
	case disks:
		if err := has[deploy.Disked](c); err != nil {
			return err
		}
		return c.(deploy.Disked).HasDisks()
	case versions:
		if err := has[deploy.Versioned](c); err != nil {
			return err
		}
		return c.(deploy.Versioned).HasVersions()
	}
	return nil
}

func has[T any](c deploy.Cluster) error {
	if _, ok := c.(T); !ok {
		return errors.New("this deployment cannot do that; use --deploy process")
	}
	return nil
}

// choose selects the nodes that a fault affects.
type choose func(ctx context.Context, e *env) ([]string, error)

func one(_ context.Context, e *env) ([]string, error) {
	node, err := e.anyRunning()
	return []string{node}, err
}

func theLeader(ctx context.Context, e *env) ([]string, error) {
	node, err := e.leader(ctx)
	return []string{node}, err
}

func aMajority(_ context.Context, e *env) ([]string, error) { return e.some(e.majority()), nil }
func everyone(_ context.Context, e *env) ([]string, error)  { return e.cluster.Nodes(), nil }

func kill(targets choose) func(context.Context, *env) (activeFault, error) {
	return func(ctx context.Context, e *env) (activeFault, error) {
		nodes, err := targets(ctx, e)
		if err != nil {
			return activeFault{}, err
		}
		var errs []error
		for _, node := range nodes {
			errs = append(errs, e.cluster.Kill(node))
		}
		return activeFault{target: list(nodes), heal: func(context.Context) error { return e.startAll(nodes...) }}, errors.Join(errs...)
	}
}

func pause(targets choose) func(context.Context, *env) (activeFault, error) {
	return func(ctx context.Context, e *env) (activeFault, error) {
		nodes, err := targets(ctx, e)
		if err != nil {
			return activeFault{}, err
		}
		err = e.cluster.Pause(nodes[0], true)
		return activeFault{target: nodes[0], heal: func(context.Context) error { return e.cluster.Pause(nodes[0], false) }}, err
	}
}

// stopTimeout is how long a graceful stop may take.
const stopTimeout = 20 * time.Second

func stop(targets choose) func(context.Context, *env) (activeFault, error) {
	return func(ctx context.Context, e *env) (activeFault, error) {
		nodes, err := targets(ctx, e)
		if err != nil {
			return activeFault{}, err
		}
		err = e.stop(ctx, nodes[0])
		return activeFault{target: nodes[0], heal: func(context.Context) error { return e.startAll(nodes...) }}, err
	}
}

func (e *env) stop(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return e.cluster.Stop(ctx, node)
}

// readyTimeout is how long a node may take to become ready again.
const readyTimeout = 30 * time.Second

// awaitReady waits until each of the nodes is ready or has left the cluster.
func (e *env) awaitReady(ctx context.Context, timeout time.Duration, nodes ...string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, node := range nodes {
		for e.present(node) && e.cluster.Ready(ctx, node) != nil {
			if !sleep(ctx, 100*time.Millisecond) {
				return fmt.Errorf("%s does not become ready", node)
			}
		}
	}
	return nil
}

func rolling(ctx context.Context, e *env) (activeFault, error) {
	nodes := e.some(len(e.cluster.Nodes()))
	active := activeFault{target: list(nodes), heal: func(context.Context) error { return e.startAll(nodes...) }}
	for _, node := range nodes {
		if err := errors.Join(e.stop(ctx, node), e.cluster.Start(node)); err != nil {
			return active, err
		}
		if err := e.awaitReady(ctx, readyTimeout, node); err != nil && ctx.Err() == nil {
			return active, err
		}
		if ctx.Err() != nil {
			break
		}
	}
	return active, nil
}
