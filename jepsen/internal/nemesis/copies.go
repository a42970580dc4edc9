package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
)

// saveCopy waits until all nodes are ready. It then kills a random node, saves a copy of its data
// directory, restarts it and lets it run for runFor. On success it returns with e.maintenance locked, and
// the caller must unlock it. It returns errNoTarget if the nodes do not become ready.
func (e *env) saveCopy(ctx context.Context, runFor time.Duration) (node string, err error) {
	e.maintenance.Lock()
	node = e.some(1)[0]
	if e.awaitReady(ctx, readyTimeout, e.cluster.Nodes()...) != nil {
		e.maintenance.Unlock()
		return "", errNoTarget
	}
	err = errors.Join(e.cluster.(deploy.Stored).Save(node), e.cluster.Start(node))
	if err == nil && (e.awaitReady(ctx, readyTimeout, node) != nil || !e.sleep(ctx, runFor)) {
		err = errNoTarget // The run has ended, or the node did not become ready.
	}
	if err != nil {
		e.maintenance.Unlock()
	}
	return node, err
}

// oldCopy restores an earlier copy of a node's data directory, as if from a disk backup. The node thereby
// forgets votes that it cast and entries that it acknowledged, so the cluster must not accept the node.
func oldCopy(ctx context.Context, e *env) (activeFault, error) {
	node, err := e.saveCopy(ctx, e.dice.Between(time.Second, 5*time.Second))
	if err != nil {
		return activeFault{}, err
	}
	active := activeFault{target: node, heal: func(ctx context.Context) error {
		defer e.maintenance.Unlock()
		return e.repair(ctx, node)
	}}
	if err := errors.Join(e.cluster.(deploy.Stored).PutBack(node), e.cluster.Start(node)); err != nil {
		return active, err
	}
	if e.sleep(ctx, noticeTime) && e.cluster.Ready(ctx, node) == nil {
		active.broken = fmt.Sprintf("%s was accepted on a stale copy of its data", node)
	}
	return active, nil
}

// noticeTime is how long the cluster has to detect that a node is running on a copy of a data directory.
const noticeTime = 8 * time.Second

// clone starts a second instance of a node on a copy of its data, as if its machine had been
// cloned.
func clone(ctx context.Context, e *env) (activeFault, error) {
	node, err := e.saveCopy(ctx, 0)
	if err != nil {
		return activeFault{}, err
	}
	ready, end, err := e.cluster.(deploy.Clonable).Clone(node)
	active := activeFault{target: node, heal: func(ctx context.Context) error {
		defer e.maintenance.Unlock()
		if end != nil {
			err = errors.Join(err, end())
		}
		return errors.Join(err, e.repair(ctx, node))
	}}
	if err == nil && e.sleep(ctx, noticeTime) && ready(ctx) == nil && e.cluster.Ready(ctx, node) == nil {
		active.broken = fmt.Sprintf("%s and its clone were both accepted", node)
	}
	return active, nil
}
