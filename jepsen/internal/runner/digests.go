package runner

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

const (
	// digestEvery is the interval at which the runner reads the nodes' state digests.
	digestEvery = 300 * time.Millisecond
	// digestTries limits how often the runner tries, at the end of a run, to read digests that belong to the
	// same log entry on all nodes.
	digestTries = 10
)

// watchDigests periodically records the hash of each node's state, until stop is called. It does nothing
// if the cluster cannot report such hashes.
func (r *run) watchDigests(ctx context.Context) (stop func()) {
	d, ok := r.Cluster.(deploy.Digested)
	if !ok {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for next := time.Now(); sleepUntil(ctx, next); {
			begun := time.Now()
			r.recordDigests(ctx, d)
			// Metrics are expensive, so at a fixed rate they would starve the nodes on a busy machine.
			next = begun.Add(max(digestEvery, 10*time.Since(begun)))
		}
	})
	return func() {
		cancel()
		watching.Wait()
		for range digestTries {
			if r.recordDigests(context.WithoutCancel(ctx), d) {
				return
			}
			time.Sleep(digestEvery)
		}
	}
}

// recordDigests records the digests of all nodes concurrently, and reports whether all of them
// belong to the same log entry.
func (r *run) recordDigests(ctx context.Context, d deploy.Digested) bool {
	nodes := r.Cluster.Nodes()
	indexes := make([]uint64, len(nodes))
	var readers sync.WaitGroup
	for i, node := range nodes {
		readers.Go(func() {
			index, hash, ok := d.Digest(ctx, node)
			if ok {
				r.rec.Digest(history.Digest{Node: node, Index: index, Hash: hash})
				indexes[i] = index
			}
		})
	}
	readers.Wait()
	for _, index := range indexes {
		if index == 0 || index != indexes[0] {
			return false
		}
	}
	return true
}

// dumpLogs kills the nodes and saves their replicated logs.
func (r *run) dumpLogs(ctx context.Context) error {
	l, ok := r.Cluster.(deploy.Logged)
	if !ok {
		return nil
	}
	err := l.DumpLogs(ctx, func(node string) string { return filepath.Join(r.Dir, NodesDir, node, history.LogFile) })
	if errors.Is(err, deploy.ErrNoLogs) {
		r.Log("the logs are not compared: %v", err)
		return nil
	}
	return err
}
