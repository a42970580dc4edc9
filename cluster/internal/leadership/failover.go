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
	// failoverPoll is how often a follower without a working link to its leader checks whether to start an
	// election.
	failoverPoll = 10 * time.Millisecond
	// canvassTime is how long a follower that has lost the leader waits for the other voters to report their
	// term, their last log index and whether they have lost the leader too. It thus also limits the age of the
	// reports on which the follower bases an election.
	canvassTime = 200 * time.Millisecond
)

// FailoverConfig holds what a [Failover] needs from its node.
type FailoverConfig struct {
	Raft *raftview.View
	Mesh *mesh.Mesh
	Log  *slog.Logger

	// MaxSilence is how long a leader may send nothing before a follower considers it lost. It must exceed
	// Raft's leader lease timeout, so that a leader that is cut off from a quorum is already stepping down by
	// the time its followers consider it lost.
	MaxSilence time.Duration

	DiskStalled   func() bool
	Outranked     func() bool          // reports whether another follower is fitter to lead; see [mesh.Status.Fitter]
	Voting        func() bool          // reports whether this node is storing a term or a vote, which means that an election has begun
	LastHeartbeat func() time.Time     // see [peer.Transport.LastHeartbeat]
	IsCalledBy    func(member.ID) bool // reports whether a member has a Raft connection to this node; see [peer.Transport.IsCalledBy]
	StartElection func() bool          // see [peer.Transport.StartElection]
}

// Failover starts an election as soon as a quorum of the voters has lost the leader. Raft's own timers
// need up to three heartbeat timeouts to start an election. Those timers remain the fallback if this early
// election fails.
type Failover struct {
	cfg      FailoverConfig
	proposed atomic.Uint64 // the term of the last election that this node started; Raft may not have stored it yet
}

// NewFailover returns a failover that does nothing until it runs.
func NewFailover(cfg FailoverConfig) *Failover { return &Failover{cfg: cfg} }

// position is what a voter reports to a follower that has lost contact with the leader. The follower uses
// these reports to decide whether it could win an election.
type position struct {
	term, lastIndex uint64
	lost            bool // whether the voter has lost the leader too, and is able to vote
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

// Position encodes this node's term, its last log index and whether it has lost the leader. That is the
// response to [peer.FrameCanvass], which a follower sends when it has lost the leader.
func (f *Failover) Position() []byte { return f.position().encode() }

func (f *Failover) position() position {
	r := f.cfg.Raft.Instance()
	if r == nil || f.cfg.DiskStalled() {
		return position{}
	}
	lost := r.State() != raft.Leader && !f.cfg.Voting() && (f.silence() >= f.cfg.MaxSilence || f.hasExited(f.cfg.Raft.RemoteLeader()))
	return position{term: max(r.CurrentTerm(), f.proposed.Load()), lastIndex: r.LastIndex(), lost: lost}
}

// silence returns the time since this node last received anything from a leader. It also asks the
// transport, because Raft does not see the heartbeats that arrive while Raft waits for the disk.
func (f *Failover) silence() time.Duration {
	return min(time.Since(f.cfg.Raft.Instance().LastContact()), time.Since(f.cfg.LastHeartbeat()))
}

// hasExited reports whether the leader's process seems to have exited: its connections have ended in both
// directions, and dialing it again has failed. A firewall or a proxy can cause the same symptoms, so an
// election still requires that a quorum has lost the leader.
func (f *Failover) hasExited(leader member.ID) bool {
	return f.cfg.Mesh.Contact(leader).Failure != nil && !f.cfg.IsCalledBy(leader)
}

// Run starts an election whenever a quorum of the voters has lost the leader and would elect this node. It
// gives better candidates time to start first. It returns when stop is closed.
func (f *Failover) Run(stop <-chan struct{}) {
	// supported is when this node began to wait for other possible candidates to start an election. It is reset
	// to zero whenever no quorum would elect this node.
	var supported time.Time
	for f.pause(stop) {
		switch elected, rivals := f.canvass(stop); {
		case !elected:
			supported = time.Time{}
		case supported.IsZero() && rivals > 0:
			supported = time.Now()
		case time.Since(supported) >= time.Duration(rivals)*f.canvassLimit(): // Each rival gets the time for one canvass.
			f.stand()
		}
	}
}

// canvassLimit returns canvassTime, lengthened for the most distant follower.
func (f *Failover) canvassLimit() time.Duration {
	var grace time.Duration
	for _, id := range f.cfg.Raft.PeerVoters() {
		if id != f.cfg.Raft.RemoteLeader() && f.cfg.Mesh.Responds(id) {
			grace = max(grace, f.cfg.Mesh.Grace(id))
		}
	}
	return canvassTime + grace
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

// canvass asks the other voters, except the leader, for their term, their last log index and whether they
// have lost the leader too. It reports whether a quorum would vote for this node, and how many voters
// should get to start an election first; see [tally]. It asks only if this node is a voter and has lost
// its leader.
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
	elected, rivals = tally(f.cfg.Raft.Self(), own, positions, len(voters)+1)
	if f.cfg.Outranked() {
		rivals += len(voters) // Go last, because such a leader would soon transfer leadership.
	}
	return elected, rivals
}

// ask asks each voter for its term, its last log index and whether it has lost the leader too. It returns
// the responses that arrive in time. It skips voters that have no link to this node.
func (f *Failover) ask(voters []member.ID, stop <-chan struct{}) map[member.ID]position {
	type response struct {
		from  member.ID
		frame peer.Frame
	}
	responses, open := make(chan response, 2*len(voters)), 0 // The buffer holds two responses per voter, because a closing link can call the callback below a second time.
	for _, id := range voters {
		if l := f.cfg.Mesh.Link(id); l != nil {
			open++
			defer l.Abandon(l.Request(peer.FrameCanvass, nil, func(frame peer.Frame, _ error) bool {
				responses <- response{id, frame}
				return true
			}))
		}
	}
	positions, begun, limit := make(map[member.ID]position), time.Now(), f.canvassLimit()
	for timeout := time.After(limit); open > 0; open-- {
		select {
		case r := <-responses:
			if p, ok := decodePosition(r.frame); ok && time.Since(begun) < limit {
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

// tally reports whether a quorum has lost the leader and would vote for self. It also counts the rivals. A
// rival is a voter with a longer log, or with an equally long log and a smaller id. The caller lets rivals
// start first, because two simultaneous candidates would split the vote.
func tally(self member.ID, own position, others map[member.ID]position, voters int) (elected bool, rivals int) {
	votes := 1
	for id, p := range others {
		if p.term > own.term {
			return false, 0 // Another election has already begun.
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

// stand starts an election. It does nothing if this node no longer has a leader, because Raft's own
// election timer has then already fired.
func (f *Failover) stand() {
	leader, term := f.cfg.Raft.RemoteLeader(), f.cfg.Raft.Term()
	if leader != "" && f.cfg.StartElection() {
		f.proposed.Store(term + 1)
		f.cfg.Log.Warn("a quorum has lost the leader, so this node starts an election", "leader", leader)
	}
}
