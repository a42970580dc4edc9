package nemesis

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// maxClockJump is the largest offset that the clock fault applies.
const maxClockJump = 10 * time.Second

func clock(_ context.Context, e *env) (activeFault, error) {
	c := e.cluster.(deploy.Clocked)
	node := e.some(1)[0]
	offset := e.dice.Between(100*time.Millisecond, maxClockJump).Round(time.Millisecond)
	if e.dice.Chance(0.5) {
		offset = -offset
	}
	err := c.SetClock(node, offset)
	return activeFault{target: node, detail: offset.String(), heal: func(context.Context) error { return c.SetClock(node, 0) }}, err
}

// clockBesideDead kills one node and shifts the clock of a second node. The second node is the leader at
// least half of the time. In a cluster of three, the two running nodes then disagree about the time, and
// no third clock can break the tie.
func clockBesideDead(ctx context.Context, e *env) (activeFault, error) {
	wrong, err := e.leaderOrAny(ctx)
	if err != nil {
		return activeFault{}, err
	}
	down := dice.Pick(e.dice, e.others([]string{wrong}))
	offset := e.dice.Between(time.Minute, 48*time.Hour).Round(time.Second)
	c := e.cluster.(deploy.Clocked)
	heal := func(context.Context) error { return errors.Join(c.SetClock(wrong, 0), e.cluster.Start(down)) }
	return activeFault{target: wrong, detail: fmt.Sprintf("%v, while %s is down", offset, down), heal: heal},
		errors.Join(e.cluster.Kill(down), c.SetClock(wrong, offset))
}

// leaderOrAny returns the leader half of the time, and a random running node otherwise.
func (e *env) leaderOrAny(ctx context.Context) (string, error) {
	any, err := e.anyRunning()
	if e.dice.Chance(0.5) {
		if leader, err := e.leader(ctx); err == nil {
			return leader, nil
		}
	}
	return any, err
}

// onDisk returns a fault that acts on the disk of the leader or of a random node.
func onDisk(what func(d deploy.Disked, e *env, node string) (detail string, undo func() error, err error)) func(context.Context, *env) (activeFault, error) {
	return func(ctx context.Context, e *env) (activeFault, error) {
		node, err := e.leaderOrAny(ctx)
		if err != nil {
			return activeFault{}, err
		}
		detail, undo, err := what(e.cluster.(deploy.Disked), e, node)
		return activeFault{target: node, detail: detail, heal: func(context.Context) error { return undo() }}, err
	}
}

var diskFull = onDisk(func(d deploy.Disked, e *env, node string) (string, func() error, error) {
	left := e.dice.Int64N(256 << 10)
	return fmt.Sprintf("%d bytes left", left), func() error { return d.LeaveFree(node, -1) }, d.LeaveFree(node, left)
})

var hungFsync = onDisk(func(d deploy.Disked, _ *env, node string) (string, func() error, error) {
	return "", func() error { return d.HangSyncs(node, false) }, d.HangSyncs(node, true)
})

const (
	// idleTime is how long [hungIdle] pauses all requests before it blocks fsync. By then, all leases and
	// delays have expired, so the cluster has nothing left to write.
	idleTime = 6 * time.Second
	// stepDownTimeout is how long a node may remain the leader after its disk hangs. It is less than the 15
	// seconds after which such a node exits, so that the exit cannot be mistaken for stepping down.
	stepDownTimeout = 13 * time.Second
	pollInterval    = 100 * time.Millisecond
)

// hungIdle blocks fsync on the leader while clients send no requests. Another node must soon
// become the leader.
func hungIdle(ctx context.Context, e *env) (activeFault, error) {
	resume := e.quiet()
	defer resume()
	e.sleep(ctx, idleTime)
	leader, err := e.leader(ctx)
	if err != nil {
		return activeFault{}, err
	}
	d := e.cluster.(deploy.Disked)
	active := activeFault{target: leader, heal: func(context.Context) error { return d.HangSyncs(leader, false) }}
	if err := d.HangSyncs(leader, true); err != nil {
		return active, err
	}
	for deadline := e.now().Add(stepDownTimeout); e.cluster.Leader(ctx) == leader; {
		if e.now().After(deadline) {
			active.broken = fmt.Sprintf("%s is still the leader %v after its disk began to hang", leader, stepDownTimeout)
			break
		}
		if !e.sleep(ctx, pollInterval) {
			break
		}
	}
	return active, nil
}

// segmentList is the file in which the log store records that a segment is full.
const segmentList = "log/wal-meta.db"

// fillTime is how long [killFull] waits for the nodes to fill their current log segments.
const fillTime = 15 * time.Second

// killFull kills every node after its last write to a log segment, but before it has recorded that the
// segment is full. All nodes reach this state together, because their segments fill up at the same entry.
func killFull(ctx context.Context, e *env) (activeFault, error) {
	nodes, d := e.cluster.Nodes(), e.cluster.(deploy.Disked)
	ctx, cancel := context.WithTimeout(ctx, fillTime)
	defer cancel()
	var full []<-chan struct{}
	for _, node := range nodes {
		full = append(full, d.HangAt(node, segmentList))
	}
	reached := 0
	for _, f := range full {
		select {
		case <-f:
			reached++
		case <-ctx.Done():
		}
	}
	var errs []error
	for _, node := range nodes {
		errs = append(errs, e.cluster.Kill(node))
	}
	heal := func(context.Context) error {
		for _, node := range nodes {
			errs = append(errs, d.HangSyncs(node, false))
		}
		return e.startAll(nodes...)
	}
	return activeFault{target: list(nodes), detail: fmt.Sprintf("%d of them with a full log segment", reached), heal: heal}, errors.Join(errs...)
}

var brokenFsync = onDisk(func(d deploy.Disked, _ *env, node string) (string, func() error, error) {
	return "", func() error { return d.BreakSyncs(node, false) }, d.BreakSyncs(node, true)
})

func power(targets choose) func(context.Context, *env) (activeFault, error) {
	return func(ctx context.Context, e *env) (activeFault, error) {
		nodes, err := targets(ctx, e)
		if err != nil {
			return activeFault{}, err
		}
		// Half of the time, all writes without an fsync are lost. Otherwise a random share
		// survives.
		keep := 0.0
		if e.dice.Chance(0.5) {
			keep = e.dice.Float64()
		}
		err = e.cluster.(deploy.Disked).PowerLoss(nodes, keep, e.dice)
		detail := fmt.Sprintf("%.0f%% of the unsynced writes survive", 100*keep)
		return activeFault{target: list(nodes), detail: detail, heal: func(context.Context) error { return e.startAll(nodes...) }}, err
	}
}

const (
	// hangTime is how long the [powerHung] fault waits after it blocks fsync on each disk. That is long enough
	// for a log entry to reach a healthy disk, and too short for a leader to step down.
	hangTime = 200 * time.Millisecond
	// headStart is the maximum time for which the quorum that [powerHung] restarts first runs before the other
	// nodes restart.
	headStart = 10 * time.Second
)

// powerHung blocks fsync on a quorum of the nodes, so that only a minority stores the last entries. It
// then cuts the power of all nodes, and lets the quorum elect a leader before the minority restarts. The
// new leader lacks those last entries, so they are lost. If the cluster wrongly acknowledged one of them,
// the checkers report the loss.
func powerHung(ctx context.Context, e *env) (activeFault, error) {
	leader, err := e.leader(ctx)
	if err != nil {
		return activeFault{}, err
	}
	nodes, d := e.cluster.Nodes(), e.cluster.(deploy.Disked)
	followers := slices.DeleteFunc(e.some(len(nodes)), func(node string) bool { return node == leader })
	hung := append(followers[:e.majority()-1], leader)
	var errs []error
	// The leader's disk hangs last, so the leader still writes entries that the hung followers cannot store.
	for _, node := range hung {
		errs = append(errs, d.HangSyncs(node, true))
		e.sleep(ctx, hangTime)
	}
	errs = append(errs, d.PowerLoss(nodes, 0, e.dice))
	for _, node := range hung {
		errs = append(errs, d.HangSyncs(node, false))
	}
	heal := func(ctx context.Context) error {
		err := e.startAll(hung...)
		_ = e.awaitReady(ctx, headStart, hung...) // Another fault may prevent the election.
		return errors.Join(err, e.startAll(nodes...))
	}
	return activeFault{target: list(nodes), detail: "after fsync hung on " + list(hung), heal: heal}, errors.Join(errs...)
}

// files maps each kind of file to a pattern for its path in a data directory.
var files = map[string]*regexp.Regexp{
	"log":      regexp.MustCompile(`\.wal$|(^|/)(wal|log)[^/]*\.(db|bolt)$`),
	"vote":     regexp.MustCompile(`(^|/)(raft|stable|votes?)[^/]*\.(db|bolt)$`),
	"snapshot": regexp.MustCompile(`(^|/)snapshots?/.*/[^/]+$`),
	"any":      regexp.MustCompile(``),
}

// destroyData destroys the data of one node while all other nodes are healthy, and restarts the node.
// Healing the returned fault calls the bringBack function. Until then, e.maintenance stays locked, so that
// no other fault can destroy data or change the membership.
func (e *env) destroyData(ctx context.Context, destroy func(s deploy.Stored, node string) (string, error), bringBack func(context.Context, string) error) (activeFault, error) {
	e.maintenance.Lock()
	node := e.some(1)[0]
	if err := e.awaitReady(ctx, readyTimeout, e.cluster.Nodes()...); err != nil {
		e.maintenance.Unlock()
		return activeFault{}, errNoTarget
	}
	detail, err := destroy(e.cluster.(deploy.Stored), node)
	if errors.Is(err, deploy.ErrNoMatch) {
		err = errors.Join(errNoTarget, e.cluster.Start(node))
		e.maintenance.Unlock()
		return activeFault{}, err
	}
	err = errors.Join(err, e.cluster.Start(node))
	heal := func(ctx context.Context) error {
		defer e.maintenance.Unlock()
		return bringBack(ctx, node)
	}
	return activeFault{target: node, detail: detail, heal: heal}, err
}

// refusalTimeout is how long [env.repair] waits for a node to become ready. After this time, it assumes
// that the node has rejected its data directory.
const refusalTimeout = 10 * time.Second

// repair does what an operator would do if a node rejected its data directory. If the node does not become
// ready, repair wipes the directory, so that the node copies the state from its peers.
func (e *env) repair(ctx context.Context, node string) error {
	if e.awaitReady(ctx, refusalTimeout, node) == nil {
		return nil
	}
	return errors.Join(e.cluster.(deploy.Stored).Wipe(node), e.cluster.Start(node), e.awaitReady(ctx, readyTimeout, node))
}

func bitflip(kind string) func(context.Context, *env) (activeFault, error) {
	return func(ctx context.Context, e *env) (activeFault, error) {
		return e.destroyData(ctx, func(s deploy.Stored, node string) (string, error) {
			return s.FlipBit(node, files[kind], e.dice)
		}, e.repair)
	}
}

func wipe(ctx context.Context, e *env) (activeFault, error) {
	return e.destroyData(ctx, func(s deploy.Stored, node string) (string, error) { return "", s.Wipe(node) },
		func(ctx context.Context, node string) error { return e.awaitReady(ctx, readyTimeout, node) })
}

func newAddress(_ context.Context, e *env) (activeFault, error) {
	node, err := e.anyRunning()
	if err != nil {
		return activeFault{}, err
	}
	err = e.cluster.(deploy.Movable).Move(node)
	return activeFault{target: node, heal: func(context.Context) error { return e.startAll(node) }}, err
}
