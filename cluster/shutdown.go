package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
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
	n.life.Requests().Close()
	n.raft.NotifyChange() // This wakes the long polls and the requests that wait for a leader.
	select {
	case <-n.life.Requests().Drained():
	case <-time.After(drainTime):
	case <-ctx.Done():
	}
	n.life.End()
	n.Resign(ctx)
	r := n.raft.Instance()
	n.life.Tasks().Cancel()
	var hung error
	if r != nil {
		n.batcher.Close()
		hung = lifecycle.AwaitStop(ctx, "raft", func() { r.Shutdown().Error() })
	}
	if n.transport != nil {
		n.transport.Shutdown()
	}
	n.mesh.Close()
	if n.acceptor != nil {
		n.acceptor.Close()
		n.servers.close()
	}
	var err error
	if n.discovery != nil {
		storage.LogClose(n.log, "discovery", n.discovery.Close())
	}
	err = lifecycle.AwaitStop(ctx, "background work", n.life.Tasks().Wait)
	n.replica.Payloads().Close()
	if hung == nil && err == nil {
		n.store.Close() // Close the store only if no goroutine can still write to it.
	}
	return errors.Join(hung, err)
}

// Resign transfers leadership if this node is the leader and there is another voter. Call it early in a
// shutdown, so that a slow shutdown does not stall the cluster.
func (n *Node) Resign(ctx context.Context) {
	r := n.raft.Instance()
	if r == nil || r.State() != raft.Leader || len(n.raft.PeerVoters()) == 0 || n.life.HasFailed() {
		return
	}
	if err := n.leader.HandOver(ctx, mesh.AnyVoter); err != nil {
		n.log.Warn("cannot transfer leadership", "error", err)
	}
	n.drainFollowers(ctx)
}

const (
	followerDrainTime = time.Second
	lingerTime        = 200 * time.Millisecond
	lingerPoll        = 5 * time.Millisecond
)

// drainFollowers keeps responding to the followers until they have probably learned who the next leader
// is. Otherwise a follower could forward a command on a connection that then closes, and the command's
// outcome would be unknown.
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

// awaitSuccessor waits until this node knows of another leader.
func (n *Node) awaitSuccessor(ctx context.Context) {
	for {
		changed := n.raft.Changed()
		if id := n.raft.LeaderID(); id != "" && id != n.self {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
