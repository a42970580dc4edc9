package versions

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// Config holds what a [Gate] needs from its node.
type Config struct {
	Supported fsm.Version // the highest log version that this binary supports
	Floor     fsm.Version // the lowest log version at which this node serves
	Manual    bool        // whether this node holds upgrades; see [Gate.Holders]
	Raft      *raftview.View
	Identity  *raftview.Identity
	Mesh      *mesh.Mesh
	Tasks     *lifecycle.Tasks
	Interval  time.Duration // how often the leader tries to adopt a version
	Log       *slog.Logger

	Applied func() fsm.Version                             // returns the adopted version, as far as this node has applied the log
	Propose func(...fsm.Command) (*replica.Applied, error) // see [propose.Batcher.Apply]
}

// Gate keeps commands out of the log until every member can apply them. At the end of a rolling upgrade,
// it makes the cluster adopt a new log version (see [fsm.Version]): the leader proposes an entry that
// switches every state machine to that version.
//
// A command that needs a version above the floor waits until the cluster has adopted that version. An
// adoption is permanent.
type Gate struct {
	cfg Config

	unsaved  atomic.Uint32 // a version that a log entry needs, but that could not be recorded in the data directory
	reported atomic.Uint32 // the highest log version that, according to a peer, the cluster has adopted

	metEarlier atomic.Bool // whether this process has met a member that would serve below the floor
	warned     string      // the last reason that [Gate.reachFloor] has logged
}

// New returns a gate.
func New(cfg Config) *Gate { return &Gate{cfg: cfg} }

// Adopted returns the log version that the cluster has upgraded to. It also considers the version that
// peers report, because a restarted follower forwards commands before it has replayed the log entry that
// made the upgrade.
func (g *Gate) Adopted() fsm.Version { return max(g.cfg.Applied(), fsm.Version(g.reported.Load())) }

// LogVersion returns the highest version that entries in the log may need. A binary that does not support
// this version refuses to start on the data directory.
func (g *Gate) LogVersion() fsm.Version {
	return max(g.cfg.Identity.Current().LogVersion, fsm.Version(g.unsaved.Load()))
}

// Filter rejects the commands that some member may be unable to apply, and returns the remaining commands.
func (g *Gate) Filter(items []*propose.Item) []*propose.Item {
	return slices.DeleteFunc(items, func(i *propose.Item) bool {
		err := g.Check(i.Command())
		if err != nil {
			i.Refuse(err)
		}
		return err != nil
	})
}

// Check returns an [fsm.BehindError] if a command may not enter the log yet. If a member has reported a
// version that is too old for the command, the error is final, so the client learns at once that it cannot
// use the feature. Otherwise the error is wrapped in [propose.VersionUndecided], and the command is
// retried.
func (g *Gate) Check(c *fsm.Command) error {
	v := c.Needs()
	if v <= g.cfg.Floor || v <= g.Adopted() {
		return nil
	}
	if c.Op == fsm.OpAdoptRules && v <= g.LogVersion() {
		return nil // [Gate.adopt] proposes this command only after all members have recorded the version on disk.
	}
	err := &fsm.BehindError{Nodes: g.behind(v)}
	for _, id := range g.cfg.Raft.Peers() {
		if knows := g.cfg.Mesh.Contact(id).Knows; knows != 0 && knows < v {
			return err
		}
	}
	if holders := g.Holders(); len(holders) > 0 && v > g.LogVersion() {
		return heldError{&fsm.BehindError{Nodes: holders}}
	}
	return propose.VersionUndecided{BehindError: err}
}

// behind names the members that may not support version v, which includes the unreachable ones.
func (g *Gate) behind(v fsm.Version) (nodes []string) {
	for _, id := range g.cfg.Raft.Peers() {
		if c := g.cfg.Mesh.Contact(id); c.Knows < v || c.View == nil {
			nodes = append(nodes, id.Node())
		}
	}
	slices.Sort(nodes)
	return nodes
}

// Run takes the data directory to the floor, and then makes the cluster adopt each new version once all
// members support it. Run returns when stop is closed.
func (g *Gate) Run(stop <-chan struct{}) {
	lifecycle.Every(g.cfg.Interval, stop, func() {
		g.reachFloor()
		g.adopt()
	})
}

// adopt takes the leader's next step toward adopting the highest version that all members support.
//
// Older binaries cannot read the adoption entry. Every node must therefore first record the version in its
// data directory, which keeps an older binary from starting there. The leader records the version first.
// The other members record it when they see it in the leader's status. Only then does the leader propose
// the entry. While the upgrade is held, only [Gate.Finish] records the version first.
func (g *Gate) adopt() {
	if !g.cfg.Raft.Serving() {
		return
	}
	v, recorded := g.shared()
	if len(g.manualMembers()) > 0 {
		v = min(v, g.LogVersion())
	}
	switch {
	case v <= g.Adopted():
	case recorded < v:
		g.persistMinVersion(v)
	default:
		if _, err := g.cfg.Propose(fsm.AdoptRules(v, false)); err != nil {
			g.cfg.Log.Debug("cannot adopt a version yet", "version", v, "error", err)
			return
		}
		if g.Adopted() < v { // The machine must first apply its overdue expiries, so the next round proposes again.
			return
		}
		g.cfg.Log.Info("all nodes are upgraded: the cluster has adopted the new version, and rollback is no longer possible", "version", v)
	}
}

// shared returns the highest version that all members support, and the highest version that all members
// have recorded in their data directories. Both are 0 while a member is unreachable.
func (g *Gate) shared() (v, recorded fsm.Version) {
	v, recorded = g.cfg.Supported, g.LogVersion()
	for _, id := range g.cfg.Raft.Peers() {
		status, ok := g.cfg.Mesh.View(id)
		if !ok {
			return 0, 0
		}
		v, recorded = min(v, status.Knows), min(recorded, status.Noted)
	}
	return v, recorded
}

// Follow processes a member's status. If that member has recorded a later log version than this node has,
// Follow records the same version in this node's data directory, in the background.
func (g *Gate) Follow(s *mesh.Status) {
	if seen := g.reported.Load(); uint32(s.Adopted) > seen {
		g.reported.CompareAndSwap(seen, uint32(s.Adopted))
	}
	if v := s.Noted; v > g.LogVersion() && v <= g.cfg.Supported {
		g.cfg.Tasks.Go(func() { g.persistMinVersion(v) })
	}
}

// persistMinVersion records in the data directory that a program must support log version v to read the
// log. This must happen before any log entry needs that version.
func (g *Gate) persistMinVersion(v fsm.Version) {
	if err := g.record(v); err != nil {
		g.cfg.Log.Warn("cannot record a version in the data directory, so the cluster cannot adopt it yet", "version", v, "error", err)
	}
}

// OnEntry records in the data directory that the log contains an entry that needs version v. It is called
// before that entry is applied.
func (g *Gate) OnEntry(v fsm.Version) {
	if err := g.record(v); err != nil {
		g.cfg.Log.Warn("cannot record the log's version in the data directory: do not start an older binary on it", "error", err)
		g.unsaved.Store(uint32(v))
	}
}

func (g *Gate) record(v fsm.Version) error {
	if v <= g.LogVersion() {
		return nil
	}
	return g.cfg.Identity.Update(func(id *storage.Identity) { id.Format, id.LogVersion = storage.LastFormat, max(v, id.LogVersion) })
}

// PreambleVersion returns the version that this node states in the [peer.Preamble], the first message on a
// connection that it opens. A link states the protocol version. A Raft connection carries log entries, so it
// states the log version. A peer that does not support that version rejects the connection, so it gets no
// entries and can never become the leader.
func (g *Gate) PreambleVersion(kind peer.Kind) uint8 {
	if kind == peer.KindRaft {
		return uint8(max(g.cfg.Floor, g.LogVersion()))
	}
	return peer.ProtocolVersion
}

// AcceptsPreamble reports whether this node can accept a connection with the version that its preamble
// states. If a member's Raft connection states a later log version than this node has recorded, and this
// binary supports that version, the node records it in its data directory.
func (g *Gate) AcceptsPreamble(p peer.Preamble) bool {
	if p.Kind != peer.KindRaft {
		// A peer counts a link as working once it is admitted, so one that is known to be too old gets none.
		return p.Version == peer.ProtocolVersion && !slices.Contains(g.cfg.Mesh.TooOld(), p.From)
	}
	v := fsm.Version(p.Version)
	accepted := p.Version >= g.PreambleVersion(p.Kind) && v <= g.cfg.Supported
	if accepted && g.cfg.Raft.IsPeer(p.From) {
		g.persistMinVersion(v)
	}
	return accepted
}
