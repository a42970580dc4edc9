package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// bootstrapInterval is how often a node without a cluster checks discovery. It must see the
	// same initial members twice in a row.
	bootstrapInterval = 200 * time.Millisecond
	joinRetryInterval = 400 * time.Millisecond
	joinTimeout       = 2 * time.Second // how long to wait for one response
)

// joinRequest asks the leader to add the sender.
type joinRequest struct {
	discovery.Peer
	Running bool        // whether the sender has adopted the cluster's id and runs Raft
	LastOp  fsm.Version `json:",omitempty"` // the last log version that the sender knows
}

type joinResponse struct {
	Leader  member.ID // the node to ask, or "" if no leader is known
	Welcome bool      // the sender may adopt the cluster's id
	Why     string    // why the sender is not a member yet
	Warn    bool      // an operator must act
	Lapse   lapse     `json:",omitempty"` // what is wrong with the sender's data directory
}

// joiner brings a node with an empty data directory into a cluster. It bootstraps one with the
// expected nodes, or joins an existing one.
//
// To join, the node asks the leader twice. After the first welcome it adopts the cluster's id
// and starts Raft with an empty log. After the second, the leader adds it and sends it the log.
type joiner struct {
	identity     *identity
	raft         *raftView
	discovery    discovery.Service
	dialer       *peer.Dialer
	life         *lifecycle
	announcement func() discovery.Peer
	startRaft    func(hasState bool) error
	log          *slog.Logger

	waiting atomic.Pointer[string] // why the node is not a member yet, or nil
}

const notJoined = "this node has not joined the existing cluster yet: "

// run waits until the node can bootstrap or join a cluster, and then starts Raft.
func (j *joiner) run() {
	if err := j.findCluster(); err != nil && err != errNodeClosing {
		j.life.fail(err)
	}
}

func (j *joiner) findCluster() error {
	var initialMembers []member.ID
	for {
		self, peers := j.announcement(), j.discovery.Peers()
		v := judge(self, peers)
		if v.join != "" {
			response := j.request(v.join, false)
			if response.Welcome {
				return j.join(v.join)
			}
			j.report(notJoined+response.Why, response.Warn)
		} else if v.why != "" {
			j.report("the cluster is not formed yet: "+v.why, v.warn)
		}
		if len(v.initialMembers) > 0 && (self.Expect == 1 || slices.Equal(v.initialMembers, initialMembers)) {
			response := j.request(member.ClusterOf(v.initialMembers), false) // The other initial members may have bootstrapped already.
			if response.Lapse == lapseNone {
				return j.bootstrap(v.initialMembers, sharedBy(v.initialMembers, self, peers))
			}
			j.report(notJoined+response.Why, response.Warn)
		}
		initialMembers = v.initialMembers
		select {
		case <-time.After(bootstrapInterval):
		case <-j.life.tasks.stop:
			return errNodeClosing
		}
	}
}

// bootstrap creates a cluster whose log starts at version v, which all initial members know.
func (j *joiner) bootstrap(initialMembers []member.ID, v fsm.Version) error {
	cluster := member.ClusterOf(initialMembers)
	err := j.identity.update(func(id *storage.Identity) {
		id.ClusterID, id.Founders = cluster, initialMembers
		if v > fsm.BaseVersion {
			id.Format, id.LogVersion = storage.LastFormat, v
		}
	})
	if err != nil {
		return err
	}
	j.log.Info("bootstrapping the cluster", "cluster", cluster, "founders", initialMembers)
	j.waiting.Store(nil)
	j.discovery.Update(j.announcement())
	return j.startRaft(false)
}

// join binds the data directory to a cluster permanently, and starts Raft with an empty log.
func (j *joiner) join(cluster string) error {
	if err := j.identity.update(func(id *storage.Identity) { id.ClusterID, id.Joining = cluster, true }); err != nil {
		return err
	}
	j.log.Info("joining the cluster", "cluster", cluster)
	j.discovery.Update(j.announcement())
	return j.startRaft(false)
}

// awaitMembership asks to be added until this node has recorded its membership. The leader
// promotes it only after that.
func (j *joiner) awaitMembership() {
	for !j.recordMembership() {
		if response := j.request(j.identity.clusterID(), true); response.Why != "" {
			j.report("this node is not part of the cluster yet: "+response.Why, response.Warn)
		}
		select {
		case <-time.After(joinRetryInterval):
		case <-j.life.tasks.stop:
			return
		}
	}
	j.log.Info("this node is part of the cluster", "cluster", j.identity.clusterID())
}

// recordMembership does nothing until the entry that adds this node is committed. An
// uncommitted entry can be lost, which would leave a non-member with a member's directory.
func (j *joiner) recordMembership() bool {
	if !j.raft.committed.Load().contains(j.raft.self) {
		return false
	}
	if err := j.identity.update(func(id *storage.Identity) { id.Joining, id.Bootstrapped = false, true }); err != nil {
		j.log.Warn("cannot record this node's membership; retrying", "error", err)
		return false
	}
	j.waiting.Store(nil)
	return true
}

// report logs why the node is still waiting, once per reason.
func (j *joiner) report(why string, warn bool) {
	if was := j.waiting.Swap(&why); was != nil && *was == why {
		return
	}
	level := slog.LevelInfo
	if warn {
		level = slog.LevelWarn
	}
	j.log.Log(context.Background(), level, why, "expect", j.announcement().Expect, "peers", len(j.discovery.Peers()))
}

// request asks the discovered members in turn, and follows their redirects to the leader.
// Without a leader, one member that knows this directory to be stale overrides all that welcome
// it.
func (j *joiner) request(cluster string, running bool) (best joinResponse) {
	self := j.announcement()
	self.ClusterID, self.HasState = cluster, running
	best.Why = "no node of the cluster responds"
	var ask []member.ID
	for _, p := range j.discovery.Peers() {
		if p.ClusterID == cluster && p.ID() != j.raft.self {
			ask = append(ask, p.ID())
		}
	}
	asked := make(map[member.ID]bool)
	for len(ask) > 0 {
		to := ask[0]
		ask = ask[1:]
		if asked[to] {
			continue
		}
		asked[to] = true
		response, err := j.requestOf(to, joinRequest{self, running, self.Knows})
		switch {
		case err != nil:
			j.log.Debug("a member did not respond", "peer", to, "error", err)
			continue
		case response.Leader == to || response.Lapse != lapseNone:
			return response
		case response.Leader != "":
			ask = append([]member.ID{response.Leader}, ask...)
		}
		if !best.Welcome {
			best = response
		}
	}
	return best
}

func (j *joiner) requestOf(to member.ID, r joinRequest) (joinResponse, error) {
	doc, err := json.Marshal(r)
	if err != nil {
		return joinResponse{}, err
	}
	conn, err := j.dialer.Dial(r.ClusterID, peer.KindLink, to, linkDialTimeout)
	if err != nil {
		return joinResponse{}, err
	}
	l := peer.NewLink(to, conn)
	defer l.Close()
	type reply struct {
		response joinResponse
		err      error
	}
	done := make(chan reply, 1)
	l.Request(peer.FrameJoin, doc, func(f peer.Frame, err error) bool {
		p := reply{err: err}
		switch {
		case err != nil:
		case f.Type != peer.FrameJoinAnswer:
			p.err = peer.ErrBadFrame
		default:
			p.err = json.Unmarshal(f.Payload, &p.response)
		}
		done <- p
		return true
	})
	select {
	case p := <-done:
		return p.response, p.err
	case <-time.After(joinTimeout):
		return joinResponse{}, errors.New("the request timed out")
	case <-j.life.tasks.stop:
		return joinResponse{}, errNodeClosing
	}
}
