package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
)

const drainTime = 2 * time.Second // how long a shutdown waits for requests in progress

// Shutdown rejects new requests, finishes those in progress, transfers leadership and stops the
// node. Once ctx has ended, it performs only the steps that are quick.
func (n *Node) Shutdown(ctx context.Context) error {
	n.shutOnce.Do(func() { n.shutErr = n.shutdown(ctx) })
	return n.shutErr
}

func (n *Node) shutdown(ctx context.Context) error {
	n.life.requests.close()
	n.raft.leaderChanged.fire() // This wakes the long polls and the requests that wait for a leader.
	select {
	case <-n.life.requests.drained:
	case <-time.After(drainTime):
	case <-ctx.Done():
	}
	n.life.end()
	n.Resign(ctx)
	r := n.raft.Load()
	n.life.tasks.cancel()
	var hung error
	if r != nil {
		n.batcher.close()
		hung = awaitStop(ctx, "raft", func() { r.Shutdown().Error() })
	}
	if n.transport != nil {
		n.transport.Shutdown()
	}
	n.mesh.close()
	if n.acceptor != nil {
		n.acceptor.Close()
		n.servers.close()
	}
	var err error
	if n.discovery != nil {
		storage.LogClose(n.log, "discovery", n.discovery.Close())
	}
	err = awaitStop(ctx, "background work", n.life.tasks.running.Wait)
	n.replica.backlog.Close()
	if hung == nil && err == nil {
		n.store.Close() // Close the store only if no goroutine can still write to it.
	}
	return errors.Join(hung, err)
}

// Resign transfers leadership if this node leads and there is another voter. Call it early in a
// shutdown, so that a slow shutdown does not stall the cluster.
func (n *Node) Resign(ctx context.Context) {
	r := n.raft.Load()
	if r == nil || r.State() != raft.Leader || len(n.raft.peerVoters()) == 0 || n.life.hasFailed.Load() {
		return
	}
	if err := n.leader.handOver(ctx, anyVoter); err != nil {
		n.log.Warn("cannot transfer leadership", "error", err)
	}
	n.drainFollowers(ctx)
}

const (
	followerDrainTime = time.Second
	lingerTime        = 200 * time.Millisecond
	lingerPoll        = 5 * time.Millisecond
)

// drainFollowers keeps responding to the followers until they probably know the next leader. A
// command that a follower sends on a connection that then closes would have an unknown outcome.
func (n *Node) drainFollowers(ctx context.Context) {
	known, cancel := context.WithTimeout(ctx, followerDrainTime)
	defer cancel()
	n.awaitSuccessor(known)
	select {
	case <-time.After(lingerTime):
	case <-ctx.Done():
	}
	over, cancel := context.WithTimeout(ctx, followerDrainTime)
	defer cancel()
	poll := time.NewTicker(lingerPoll)
	defer poll.Stop()
	for over.Err() == nil && !n.servers.idle() {
		<-poll.C
	}
}

// awaitSuccessor waits until another node leads, as far as this one knows.
func (n *Node) awaitSuccessor(ctx context.Context) {
	for {
		changed := n.raft.leaderChanged.wait()
		if id := n.raft.leaderID(); id != "" && id != n.self {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
