package cluster

import (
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

// firstVersion is the version of the oldest nodes, which report none.
const firstVersion = fsm.Version(fsm.OpReceiveMany)

// known returns the last version that a node supports, given the one that it reported.
func known(reported fsm.Version) fsm.Version { return max(reported, firstVersion) }

// supportsVersion reports whether the process at the other end of a link knows a version, and
// with it the queries and administrative requests of that version.
func supportsVersion(l *peer.Link, v fsm.Version) bool { return v <= known(l.Process().LogVersion) }

// sharedBy returns the last version that all initial members know, or 0 if one of them reported
// none.
func sharedBy(initialMembers []member.ID, self discovery.Peer, others []discovery.Peer) fsm.Version {
	v := self.Knows
	for _, p := range others {
		if slices.Contains(initialMembers, p.ID()) {
			v = min(v, p.Knows)
		}
	}
	return v
}

// needs is the lowest version that understands a batch.
func needs(b *fsm.Batch) (v fsm.Version) {
	for i := range b.Commands {
		v = max(v, b.Commands[i].Needs())
	}
	return v
}

// versionGate keeps commands out of the log until every member can apply them, and makes the
// cluster adopt a new version at the end of a rolling upgrade.
//
// Up to [fsm.BaseVersion], a command may enter the log as soon as all members know it. A
// command of a later version waits until the cluster has adopted that version, which is
// permanent.
type versionGate struct {
	supported fsm.Version        // the last version that this binary knows
	applied   func() fsm.Version // the adopted version, as far as this node has applied the log
	propose   func([]fsm.Command, int) (*appliedBatch, error)
	raft      *raftView
	mesh      *mesh
	identity  *identity
	tasks     *taskGroup
	interval  time.Duration
	log       *slog.Logger

	unsaved  atomic.Uint32 // a version that the log holds and the data directory could not record
	reported atomic.Uint32 // the highest version that a peer has seen adopted
}

// adopted is the version that the cluster has adopted. A restarted follower forwards commands
// before it has replayed the adoption entry, so it also believes its peers.
func (g *versionGate) adopted() fsm.Version { return max(g.applied(), fsm.Version(g.reported.Load())) }

// logVersion is the version that the log may need. No older binary starts on the data directory.
func (g *versionGate) logVersion() fsm.Version {
	return max(firstVersion, g.identity.current().LogVersion, fsm.Version(g.unsaved.Load()))
}

// filter rejects the commands that a member may not know, and returns the others.
func (g *versionGate) filter(items []*item) []*item {
	return slices.DeleteFunc(items, func(i *item) bool {
		err := g.dropUnsupportedTrace(i.cmd)
		if err == nil {
			err = g.check(i.cmd)
		}
		if err != nil {
			refuse([]*item{i}, err)
		}
		return err != nil
	})
}

// dropUnsupportedTrace removes a trace context that the cluster cannot store yet, because it is no
// reason to reject a message. A follower cannot know that until it has the leader's status.
func (g *versionGate) dropUnsupportedTrace(c *fsm.Command) error {
	if c.Trace == (fsm.TraceContext{}) {
		return nil
	}
	leader := g.raft.remoteLeader()
	// A peer's status updates adopted before it sets the view, so read the view first.
	informed := g.raft.serving() || g.mesh.contact(leader).view != nil
	switch {
	case g.adopted() >= fsm.TraceContexts:
	case informed:
		c.Trace = fsm.TraceContext{}
	default:
		g.mesh.leaderLink() // This dials the leader.
		return errNotLeader
	}
	return nil
}

// check returns an [fsm.BehindError] if a command may not enter the log yet. If a member has
// reported an older version, the error is final, so that a client can fall back without delay.
func (g *versionGate) check(c *fsm.Command) error {
	v := c.Needs()
	if v <= fsm.BaseVersion && v <= g.logVersion() || v <= g.adopted() {
		return nil
	}
	if c.Op == fsm.OpAdoptRules && v <= g.logVersion() {
		return nil // All members have recorded the version; see adopt.
	}
	behind := g.behind(v)
	if len(behind) == 0 && v <= fsm.BaseVersion {
		return nil
	}
	err := &fsm.BehindError{Nodes: behind}
	for _, id := range g.raft.peers() {
		if knows := g.mesh.contact(id).knows; knows != 0 && knows < v {
			return err
		}
	}
	return versionUndecided{err}
}

// behind names the members that may not know a version. An unreachable member counts with the
// version it last reported, but it blocks adoption.
func (g *versionGate) behind(v fsm.Version) (nodes []string) {
	for _, id := range g.raft.peers() {
		if c := g.mesh.contact(id); c.knows < v || c.view == nil && v > fsm.BaseVersion {
			nodes = append(nodes, id.Node())
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (g *versionGate) run(stop <-chan struct{}) { every(g.interval, stop, g.adopt) }

// adopt takes the leader's next step toward the last version that all members know.
//
// Older binaries cannot read the adoption entry, so rollback is ruled out first. The leader
// records the version in its data directory, the others do so when they see it in the leader's
// status, and only then does the leader propose the entry.
func (g *versionGate) adopt() {
	if !g.raft.serving() {
		return
	}
	switch v, recorded := g.shared(); {
	case v <= max(fsm.BaseVersion, g.adopted()):
	case recorded < v:
		g.persistMinVersion(v)
	default:
		if _, err := g.propose([]fsm.Command{fsm.AdoptRules(v, false)}, 16); err != nil {
			g.log.Debug("cannot adopt a version yet", "version", v, "error", err)
			return
		}
		g.log.Info("all nodes are upgraded: the cluster has adopted the new version, and rollback is no longer possible", "version", v)
	}
}

// shared returns the last version that all members know, and the last that all have recorded.
// Both are 0 while a member is unreachable.
func (g *versionGate) shared() (v, recorded fsm.Version) {
	v, recorded = g.supported, g.logVersion()
	for _, id := range g.raft.peers() {
		status, ok := g.mesh.view(id)
		if !ok {
			return 0, 0
		}
		v, recorded = min(v, status.Knows), min(recorded, status.Noted)
	}
	return v, recorded
}

// follow processes a member's status. It records that member's log version in the background.
func (g *versionGate) follow(s *peerStatus) {
	if seen := g.reported.Load(); uint32(s.Adopted) > seen {
		g.reported.CompareAndSwap(seen, uint32(s.Adopted))
	}
	if v := s.Noted; v > g.logVersion() && v <= g.supported {
		g.tasks.start(func() { g.persistMinVersion(v) })
	}
}

// persistMinVersion records a version in the data directory before any log entry needs it.
func (g *versionGate) persistMinVersion(v fsm.Version) {
	if err := g.record(v); err != nil {
		g.log.Warn("cannot record a version in the data directory, so the cluster cannot adopt it yet", "version", v, "error", err)
	}
}

// onEntry is persistMinVersion for an entry that is already in the log.
func (g *versionGate) onEntry(v fsm.Version) {
	if err := g.record(v); err != nil {
		g.log.Warn("cannot record the log's version in the data directory: do not start an older binary on it", "error", err)
		g.unsaved.Store(uint32(v))
	}
}

func (g *versionGate) record(v fsm.Version) error {
	if v <= g.logVersion() {
		return nil
	}
	return g.identity.update(func(id *storage.Identity) { id.Format, id.LogVersion = storage.LastFormat, max(v, id.LogVersion) })
}

// preambleVersion is the version that this node sends when it connects. A Raft connection
// carries the log, so it states the log's version once that is beyond the first. A node that does
// not know that version then gets no entries and can never lead.
func (g *versionGate) preambleVersion(kind peer.Kind) uint8 {
	if v := g.logVersion(); kind == peer.KindRaft && v > firstVersion {
		return uint8(v)
	}
	return peer.ProtocolVersion
}

// acceptsPreamble reports whether this node can accept a connection of the preamble's version.
// It records a later log version only if a member states it.
func (g *versionGate) acceptsPreamble(p peer.Preamble) bool {
	own := g.preambleVersion(p.Kind)
	if p.Version == own {
		return true
	}
	later := p.Kind == peer.KindRaft && p.Version > own && fsm.Version(p.Version) <= g.supported
	if later && g.raft.isPeer(p.From) {
		g.persistMinVersion(fsm.Version(p.Version))
	}
	return later
}
