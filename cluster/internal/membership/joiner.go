package membership

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/warning"
)

const (
	// bootstrapInterval is how often a node without a cluster checks discovery. The node bootstraps a cluster
	// of several nodes only after two consecutive checks have found the same initial members.
	bootstrapInterval = 200 * time.Millisecond
	joinRetryInterval = 400 * time.Millisecond
	joinTimeout       = 2 * time.Second // how long to wait for one response
)

// JoinRequest asks the leader to add the sender. Its JSON field names are part of the peer
// protocol.
type JoinRequest struct {
	discovery.Peer
	Running bool        // whether the sender has adopted the cluster's id and runs Raft
	LastOp  fsm.Version `json:",omitempty"` // the highest log version that the sender supports
}

// JoinResponse is a member's response to a [JoinRequest]. Its JSON field names are part of the
// peer protocol.
type JoinResponse struct {
	Leader  member.ID  // the node to ask, or "" if no leader is known
	Welcome bool       // whether the joining node may adopt the cluster's id
	Why     string     // why the joining node is not a member yet
	Warn    bool       // whether an operator must act
	Lapse   mesh.Lapse `json:",omitempty"` // set if the joining node's data directory is an outdated copy, or a copy of one that another process uses

	belowFloor bool // whether the member serves below this node's floor, so that this node has not sent its request
	rejected   bool // whether a rejected certificate has kept every member from responding
}

// JoinerConfig holds what a [Joiner] needs from its node.
type JoinerConfig struct {
	Identity  *raftview.Identity
	Raft      *raftview.View
	Discovery discovery.Service
	Dialer    *peer.Dialer
	Life      *lifecycle.Lifecycle
	Log       *slog.Logger
	Floor     fsm.Version // the lowest log version at which this node serves

	Announcement func() discovery.Peer // returns what this node publishes through discovery
	Requested    func() bool           // reports whether an operator is asking this node to bootstrap a cluster
	StartRaft    func(hasState bool) error
}

// Joiner brings a node with an empty data directory into a cluster. It bootstraps a new cluster with the
// expected nodes, or joins an existing cluster.
//
// Joining takes two requests to the leader. After the leader accepts the first request, the node adopts
// the cluster's id and starts Raft with an empty log. After the leader accepts the second request, the
// leader adds the node to the cluster and sends it the log.
type Joiner struct {
	cfg     JoinerConfig
	waiting atomic.Pointer[warning.Warning] // why the node is not a member yet, or nil
}

// NewJoiner returns a joiner.
func NewJoiner(cfg JoinerConfig) *Joiner { return &Joiner{cfg: cfg} }

// Waiting returns the reason why the node is not a member yet, or nil if nothing prevents it from joining.
func (j *Joiner) Waiting() error {
	if why := j.waiting.Load(); why != nil {
		return errors.New(why.Text)
	}
	return nil
}

// Warnings returns the reason of [Joiner.Waiting] for the cluster's status.
func (j *Joiner) Warnings() (w warning.List) {
	if why := j.waiting.Load(); why != nil {
		w.Add(why.Kind, why.Text)
	}
	return w
}

const (
	noResponse   = "no node of the cluster responds"
	notFormed    = "the cluster is not formed yet: "
	notJoined    = "this node has not joined the existing cluster yet: "
	notRequested = "this node has no data, and waits to join a cluster. If there was one before, start its nodes, or recover or restore it. " +
		"To create a new, empty cluster, run on one node: spoolraft cluster bootstrap --data DIR. " + storage.SeeRecovery
)

// Run waits until the node can bootstrap or join a cluster, and then starts Raft.
func (j *Joiner) Run() {
	if err := j.findCluster(); err != nil && err != lifecycle.ErrClosing {
		j.cfg.Life.Fail(err)
	}
}

func (j *Joiner) findCluster() error {
	var initialMembers []member.ID
	for {
		self, peers := j.cfg.Announcement(), j.cfg.Discovery.Peers()
		v := judge(self, peers, j.cfg.Floor)
		if v.manual && !j.cfg.Requested() {
			j.report(warning.RecoveryNeeded, notFormed+notRequested, true)
			v = verdict{}
		}
		if v.join != "" {
			response := j.request(v.join, false)
			if response.Welcome {
				return j.join(v.join)
			}
			j.reportRefusal(response)
		} else if v.why != "" {
			j.report(warning.NotJoined, notFormed+v.why, v.warn)
		}
		if len(v.initialMembers) > 0 && (self.Expect == 1 || slices.Equal(v.initialMembers, initialMembers)) {
			response := j.request(member.ClusterOf(v.initialMembers), false) // The cluster may already exist. If so, its members can report that this node's data directory was restored from an earlier copy.
			if response.Lapse == mesh.LapseNone && !response.belowFloor {
				return j.bootstrap(v.initialMembers, sharedBy(v.initialMembers, self, peers))
			}
			j.reportRefusal(response)
		}
		initialMembers = v.initialMembers
		select {
		case <-time.After(bootstrapInterval):
		case <-j.cfg.Life.Tasks().Stopping():
			return lifecycle.ErrClosing
		}
	}
}

// bootstrap creates a new cluster that starts at log version v. All initial members must support that
// version.
func (j *Joiner) bootstrap(initialMembers []member.ID, v fsm.Version) error {
	cluster := member.ClusterOf(initialMembers)
	err := j.cfg.Identity.Update(func(id *storage.Identity) {
		id.ClusterID, id.InitialMembers = cluster, initialMembers
		id.Format, id.LogVersion = storage.LastFormat, v
	})
	if err != nil {
		return err
	}
	j.cfg.Log.Info("bootstrapping the cluster", "cluster", cluster, "founders", initialMembers)
	j.waiting.Store(nil)
	j.cfg.Discovery.Update(j.cfg.Announcement())
	return j.cfg.StartRaft(false)
}

// join binds the data directory to a cluster permanently, and starts Raft with an empty log.
func (j *Joiner) join(cluster string) error {
	var replaces string
	for _, p := range j.cfg.Discovery.Peers() {
		if p.ClusterID == cluster && p.Replaces != "" {
			replaces = p.Replaces
		}
	}
	err := j.cfg.Identity.Update(func(id *storage.Identity) {
		id.ClusterID, id.Joining, id.Replaces = cluster, true, replaces
		id.Format, id.LogVersion = storage.LastFormat, j.cfg.Floor
	})
	if err != nil {
		return err
	}
	j.cfg.Log.Info("joining the cluster", "cluster", cluster)
	j.cfg.Discovery.Update(j.cfg.Announcement())
	return j.cfg.StartRaft(false)
}

// AwaitMembership repeats the join request until this node has been added and has recorded its membership.
// The leader promotes the node to a voter only after that.
func (j *Joiner) AwaitMembership() {
	for !j.RecordMembership() {
		if response := j.request(j.cfg.Identity.ClusterID(), true); response.Why != "" {
			j.report(warning.NotJoined, "this node is not part of the cluster yet: "+response.Why, response.Warn)
		}
		select {
		case <-time.After(joinRetryInterval):
		case <-j.cfg.Life.Tasks().Stopping():
			return
		}
	}
	j.cfg.Log.Info("this node is part of the cluster", "cluster", j.cfg.Identity.ClusterID())
}

// RecordMembership records in the data directory that this node is a member, and reports whether it
// succeeded. It does nothing until the entry that adds this node is committed. An uncommitted entry can be
// lost, and the directory would then claim a membership that the node does not have.
func (j *Joiner) RecordMembership() bool {
	if !j.cfg.Raft.Committed().Contains(j.cfg.Raft.Self()) {
		return false
	}
	if err := j.cfg.Identity.Update(func(id *storage.Identity) { id.Joining, id.Bootstrapped = false, true }); err != nil {
		j.cfg.Log.Warn("cannot record this node's membership; retrying", "error", err)
		return false
	}
	j.waiting.Store(nil)
	return true
}

// reportRefusal reports why a cluster has not admitted this node. A certificate problem has no introduction, because
// the command line also shows it among the warnings of other nodes.
func (j *Joiner) reportRefusal(response JoinResponse) {
	if response.rejected {
		j.report(warning.CertificateRejected, response.Why, true)
		return
	}
	j.report(warning.NotJoined, notJoined+response.Why, response.Warn)
}

// report logs why the node is still waiting, once per reason.
func (j *Joiner) report(kind, why string, warn bool) {
	if was := j.waiting.Swap(&warning.Warning{Kind: kind, Text: why}); was != nil && was.Text == why {
		return
	}
	level := slog.LevelInfo
	if warn {
		level = slog.LevelWarn
	}
	j.cfg.Log.Log(context.Background(), level, why, "expect", j.cfg.Announcement().Expect, "peers", len(j.cfg.Discovery.Peers()))
}
