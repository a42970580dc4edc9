package leadership

import (
	"encoding/binary"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
)

const (
	// failoverPoll is how often a follower without a working link to its leader reconsiders.
	failoverPoll = 10 * time.Millisecond
	// canvassTime is how long a follower waits for the other voters' positions, so it also bounds
	// the age of a position that it acts on.
	canvassTime = 200 * time.Millisecond
	// rivalTime is how long a follower leaves each better placed voter to start the election.
	rivalTime = 200 * time.Millisecond
)

// FailoverConfig holds what a [Failover] needs from its node.
type FailoverConfig struct {
	Raft *raftview.View
	Mesh *mesh.Mesh
	Log  *slog.Logger

	// MaxSilence is how long a leader may send nothing. It must exceed Raft's leader lease. A leader
	// that a quorum has not heard for so long is then stepping down anyway.
	MaxSilence time.Duration

	DiskStalled   func() bool
	LastHeartbeat func() time.Time     // see [peer.Transport.LastHeartbeat]
	IsCalledBy    func(member.ID) bool // see [peer.Transport.IsCalledBy]
	StartElection func() bool          // see [peer.Transport.StartElection]
}

// Failover starts an election as soon as a quorum of the voters has lost the leader. Raft's own
// timers need up to three heartbeat timeouts for that, and take over if this election fails.
type Failover struct {
	cfg      FailoverConfig
	proposed atomic.Uint64 // the term of the last election that it started, which Raft may still be storing
}

// NewFailover returns a failover that does nothing until it runs.
func NewFailover(cfg FailoverConfig) *Failover { return &Failover{cfg: cfg} }

// position is what a voter reports to a follower that has lost the leader.
type position struct {
	term, lastIndex uint64
	lost            bool // It has lost the leader too, and is able to vote.
}

func (p position) encode() []byte {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, p.term), p.lastIndex)
	if p.lost {
		return append(b, 1)
	}
	return append(b, 0)
}

func decodePosition(f peer.Frame) (p position, ok bool) {
	if b := f.Payload; f.Type == peer.FramePosition && len(b) >= 17 {
		return position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), b[16] == 1}, true
	}
	return p, false
}

// Position returns the response to [peer.FrameCanvass].
func (f *Failover) Position() []byte { return f.position().encode() }

func (f *Failover) position() position {
	r := f.cfg.Raft.Instance()
	if r == nil || f.cfg.DiskStalled() {
		return position{}
	}
	lost := r.State() != raft.Leader && (f.silence() >= f.cfg.MaxSilence || f.hasExited(f.cfg.Raft.RemoteLeader()))
	return position{term: max(r.CurrentTerm(), f.proposed.Load()), lastIndex: r.LastIndex(), lost: lost}
}

// silence returns how long no leader has sent anything. Raft does not see the heartbeats that arrive
// while it waits for the disk.
func (f *Failover) silence() time.Duration {
	return min(time.Since(f.cfg.Raft.Instance().LastContact()), time.Since(f.cfg.LastHeartbeat()))
}

// hasExited reports whether the leader's connections have ended in both directions, and a new one
// has failed. A firewall or a proxy can cause the same, so one node's finding decides nothing.
func (f *Failover) hasExited(leader member.ID) bool {
	return f.cfg.Mesh.Contact(leader).Failure != nil && !f.cfg.IsCalledBy(leader)
}

// Run watches the leader until stop is closed.
func (f *Failover) Run(stop <-chan struct{}) {
	var supported time.Time // since when a quorum would elect this node, or zero
	for f.pause(stop) {
		switch elected, rivals := f.canvass(stop); {
		case !elected:
			supported = time.Time{}
		case supported.IsZero() && rivals > 0:
			supported = time.Now()
		case time.Since(supported) >= time.Duration(rivals)*rivalTime:
			f.stand()
		}
	}
}

// pause waits until this node may have lost its leader. It reports false if stop is closed first.
func (f *Failover) pause(stop <-chan struct{}) bool {
	changed := f.cfg.Raft.Changed()
	var broken <-chan struct{}
	var due <-chan time.Time
	if leader := f.cfg.Raft.RemoteLeader(); leader != "" {
		wait := failoverPoll
		if l := f.cfg.Mesh.Link(leader); l != nil {
			broken, wait = l.Done(), max(wait, f.cfg.MaxSilence-f.silence())
		}
		due = time.After(wait)
	}
	select {
	case <-changed:
	case <-broken:
	case <-due:
	case <-stop:
		return false
	}
	return true
}

// canvass asks the other voters for their positions if this node has lost its leader, and tallies them.
func (f *Failover) canvass(stop <-chan struct{}) (elected bool, rivals int) {
	own, leader, voters := f.position(), f.cfg.Raft.RemoteLeader(), f.cfg.Raft.PeerVoters()
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(f.cfg.Raft.Self()), Address: raft.ServerAddress(f.cfg.Raft.Self())}
	if !own.lost || leader == "" || !slices.Contains(f.cfg.Raft.Servers(), self) {
		return false, 0
	}
	positions := f.ask(slices.DeleteFunc(slices.Clone(voters), func(id member.ID) bool { return id == leader }), stop)
	if f.position() != own {
		return false, 0
	}
	return tally(f.cfg.Raft.Self(), own, positions, len(voters)+1)
}

// ask returns the positions that arrive in time. Earlier releases report none.
func (f *Failover) ask(voters []member.ID, stop <-chan struct{}) map[member.ID]position {
	type response struct {
		from  member.ID
		frame peer.Frame
	}
	responses, open := make(chan response, 2*len(voters)), 0 // A response can race with the end of its link.
	for _, id := range voters {
		if l := f.cfg.Mesh.Link(id); l != nil && l.Supports(peer.FrameCanvass) {
			open++
			defer l.Abandon(l.Request(peer.FrameCanvass, nil, func(frame peer.Frame, _ error) bool {
				responses <- response{id, frame}
				return true
			}))
		}
	}
	positions, begun := make(map[member.ID]position), time.Now()
	for timeout := time.After(canvassTime); open > 0; open-- {
		select {
		case r := <-responses:
			if p, ok := decodePosition(r.frame); ok && time.Since(begun) < canvassTime {
				positions[r.from] = p
			}
		case <-timeout:
			return positions
		case <-stop:
			return nil
		}
	}
	return positions
}

// tally reports whether a quorum has lost the leader and would vote for self. It also counts the
// rivals, whose logs are longer or whose ids break the tie. Two candidates would split the vote.
func tally(self member.ID, own position, others map[member.ID]position, voters int) (elected bool, rivals int) {
	votes := 1
	for id, p := range others {
		if p.term > own.term {
			return false, 0 // An election has begun.
		}
		if p.lost && p.lastIndex <= own.lastIndex {
			votes++
		}
		if p.lastIndex > own.lastIndex || p.lastIndex == own.lastIndex && id < self {
			rivals++
		}
	}
	return 2*votes > voters, rivals
}

// stand starts an election, unless Raft has given up the leader by itself.
func (f *Failover) stand() {
	leader, term := f.cfg.Raft.RemoteLeader(), f.cfg.Raft.Term()
	if leader != "" && f.cfg.StartElection() {
		f.proposed.Store(term + 1)
		f.cfg.Log.Warn("a quorum has lost the leader, so this node starts an election", "leader", leader)
	}
}
