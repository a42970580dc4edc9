package peer

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// MaxAppendBytes limits the total size of the entries in one AppendEntries request. A single entry may
// exceed it.
const MaxAppendBytes = 1 << 20

const appendRetryInterval = 100 * time.Millisecond

// TransportConfig is what a [Transport] needs.
type TransportConfig struct {
	Self     raft.ServerAddress
	Dialer   *Dialer
	Acceptor *Acceptor // already started
	Timeout  time.Duration
	Logger   hclog.Logger
	Stop     <-chan struct{}

	// Raft points to the Raft instance, and holds nil until Raft runs.
	Raft *atomic.Pointer[raft.Raft]
	// Locate returns the address at which Raft should dial a member. It may block until this node has checked
	// that the process there is not a clone or a stale copy of the member.
	Locate func(member.ID) (address string, err error)
	// Snapshot returns the index and term of the last entry in the newest snapshot that Raft has applied, or
	// zeros.
	Snapshot func() (index, term uint64)
	// AcceptsSnapshot reports whether a leader's snapshot may replace this node's state.
	AcceptsSnapshot func() bool
	// NeedsSnapshot reports whether a member that has rejected an AppendEntries request should get the
	// snapshot instead of earlier entries.
	NeedsSnapshot func(member.ID) bool
	// Lossy reports whether large requests to a member are known to get lost.
	Lossy func(member.ID) bool
	// Installing reports whether a member says that it is receiving or restoring a snapshot.
	Installing func(member.ID) bool
	// AwaitFsync returns once the whole local log is fsynced.
	AwaitFsync func()
	// FsyncedUpTo returns index, or the last fsynced index if that is lower.
	FsyncedUpTo func(index uint64) uint64
	// Log is the local log. The transport reads from it the entries that a follower lacks.
	Log raft.LogStore
	// AcceptsPipeline reports whether a member is known to understand append streams, the protocol that
	// [pipeline] uses.
	AcceptsPipeline func(member.ID) bool

	// RoundTrip returns the round trip to a member while its link is idle.
	RoundTrip func(member.ID) time.Duration
	// MemoryLimit returns the memory limit that a member last reported, or 0.
	MemoryLimit func(member.ID) int64
	// Grace returns how much longer than usual to wait for a member because of its distance.
	Grace func(member.ID) time.Duration
	// Voting reports whether this node is storing a term or a vote.
	Voting func() bool
	// MayVote reports whether a member's vote is worth waiting for.
	MayVote func(member.ID) bool
	// ExtendElections sets how much longer than usual Raft waits for the result of an election.
	ExtendElections func(time.Duration)
	// SitsOut reports whether the other voters should elect one of themselves, because no quorum could use this node.
	SitsOut func() bool
	// SitOutTime returns how long the other voters get for that.
	SitOutTime func() time.Duration
}

// Transport is the Raft library's network transport with these changes:
//
//   - It splits large requests.
//   - It sends the whole log to a follower that is far behind; see [catchUp].
//   - It retries replication without backoff.
//   - It retries the requests of an election if they fail on a broken connection.
//   - It lets an election run for as long as it makes progress; see [campaign].
//   - It lets a leader resign, and sit out the next election.
//   - It ends the transfer of a snapshot that makes no progress.
//   - It delivers all incoming requests through an [inbox].
//   - It has its own [pipeline].
//   - It sends all other requests through [pools].
type Transport struct {
	*raft.NetworkTransport
	config TransportConfig
	stream *streamLayer
	pools  *pools
	inbox  *inbox
	delays delays

	resigned   atomic.Uint64 // the last term whose leadership this node has given up
	notices    notices
	pipelines  sync.Map // has each open *pipeline as a key
	heartbeats sync.Map // the latest *sentHeartbeat of each distant follower, by raft.ServerID
	bandwidths sync.Map // the *health.Meter of the link to each follower, by member.ID
}

// NewTransport returns a transport. It delivers requests to Raft while [Transport.Run] runs.
func NewTransport(c TransportConfig) *Transport {
	t := &Transport{config: c}
	t.stream = &streamLayer{dialer: c.Dialer, acceptor: c.Acceptor, locate: c.Locate, awaitFsync: c.AwaitFsync, open: make(map[*raftConn]struct{})}
	t.inbox = newInbox(&t.config)
	t.inbox.closeStalled = t.CloseStalled
	library := raft.NetworkTransportConfig{Stream: appendListener{t.stream, t.inbox}, Timeout: c.Timeout, Logger: c.Logger, MsgpackUseNewTimeFormat: true}
	t.pools = newPools(library)
	t.NetworkTransport = raft.NewNetworkTransportWithConfig(&library)
	t.NetworkTransport.SetHeartbeatHandler(t.inbox.heartbeat)
	return t
}

// Run delivers incoming requests to Raft until the node stops.
func (t *Transport) Run() { t.inbox.run(t.NetworkTransport.Consumer()) }

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.inbox.requests }

// SetHeartbeatHandler implements raft.Transport. It ignores Raft's handler, because handling heartbeats
// outside Raft's main goroutine can corrupt the log; see [inbox].
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries implements raft.Transport. Raft limits the number of entries in a request but not their
// size, so a request to a lagging follower could be too large ever to finish within its timeout.
// AppendEntries therefore sends the request in parts. After a network error it retries only the part that
// failed.
func (t *Transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.HasResigned(args.Term) {
		return errDeposed
	}
	if isHeartbeat(args) {
		return t.heartbeat(id, to, *args, resp)
	}
	if t.deposed(args.Term) {
		return errDeposed
	}
	part, rest := *args, args.Entries
	for {
		n := fitting(rest)
		part.Entries, rest = rest[:n], rest[n:]
		*resp = raft.AppendEntriesResponse{}
		err := t.appendPart(id, to, part, resp)
		if err == nil && !resp.Success && t.config.NeedsSnapshot(member.ID(id)) {
			resp.LastLog = 0 // This makes Raft go back to entry 1, find that it was compacted, and send its snapshot.
		}
		if err != nil || !resp.Success {
			return err
		}
		if len(rest) == 0 {
			return t.sendRestOfLog(id, to, args, resp)
		}
		last := part.Entries[n-1]
		part.PrevLogEntry, part.PrevLogTerm = last.Index, last.Term
	}
}

// fitting returns how many of the entries fit into one request.
func fitting(entries []*raft.Log) (n int) {
	for size := 0; n < len(entries); n++ {
		if size += len(entries[n].Data); size > MaxAppendBytes && n > 0 {
			break
		}
	}
	return n
}

// appendPart sends one part of a request. It retries until the follower responds or this node stops
// replicating to the follower. If Raft saw the error, it would back off for up to ten seconds, and a
// restarted follower would get no entries during that time.
func (t *Transport) appendPart(id raft.ServerID, to raft.ServerAddress, a raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	commit := min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries))) // Commit no further than this part, because the follower's later entries may conflict.
	for {
		a.LeaderCommitIndex = t.config.FsyncedUpTo(commit)
		err := t.pools.to(id).AppendEntries(id, to, &a, resp)
		if err == nil || !t.replicates(id, a.Term) {
			return err
		}
		select {
		case <-time.After(appendRetryInterval):
		case <-t.config.Stop:
			return err
		}
	}
}

// isHeartbeat recognizes the requests that Raft's heartbeat goroutine sends.
func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

// deposed reports whether this node is in a later term. Raft's replication can outlast its term, and then reads
// entries of the next leader. A request that passes this check was read before any of those arrived.
func (t *Transport) deposed(term uint64) bool {
	r := t.config.Raft.Load()
	return r != nil && r.CurrentTerm() > term
}

// replicates reports whether this node is the leader of the term, and id is a member.
func (t *Transport) replicates(id raft.ServerID, term uint64) bool {
	r := t.config.Raft.Load()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term || t.HasResigned(term) {
		return false
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.ID == id {
			return true
		}
	}
	return false
}

// RequestVote implements raft.Transport. A slow disk can take longer than one timeout to store a vote, so
// RequestVote asks a reachable voter again, which repeats its decision.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	c := t.inbox.campaign
	return c.ask(&ballot{voter: member.ID(id)}, func() error {
		for begun := time.Now(); ; {
			asked := time.Now()
			err := t.pastBrokenConnections(func() error { return t.pools.to(id).RequestVote(id, to, args, resp) })
			timedOut := err != nil && time.Since(asked) >= t.config.Timeout
			needed := c.isCandidate() && t.config.Raft.Load().CurrentTerm() == args.Term
			if !timedOut || !needed || !t.config.MayVote(member.ID(id)) || time.Since(begun) > maxVoteTime {
				return err
			}
		}
	})
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.sitsOut(args) {
		*resp = raft.RequestPreVoteResponse{Term: args.Term}
		return nil
	}
	return t.inbox.campaign.ask(&ballot{member.ID(id), args}, func() error {
		return t.pastBrokenConnections(func() error { return t.pools.to(id).RequestPreVote(id, to, args, resp) })
	})
}

// pastBrokenConnections retries a request that fails before its timeout, until the request has been tried
// on a new connection. The Raft library keeps broken connections in its pool, and sends each vote request
// only once per election. Without the retries, each broken connection would cost an election timeout.
func (t *Transport) pastBrokenConnections(request func() error) error {
	begun, err := time.Now(), request()
	for repeats := 0; err != nil && repeats < maxPooled && time.Since(begun) < t.config.Timeout; repeats++ {
		err = request()
	}
	return err
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.pools.to(id).TimeoutNow(id, to, args, resp)
}

// RequestElection sends a TimeoutNow request to a member. That member starts an election at once, and the
// other voters vote even though they still have a leader.
func (t *Transport) RequestElection(id member.ID) error {
	return t.pastBrokenConnections(func() error {
		return t.TimeoutNow(raft.ServerID(id), raft.ServerAddress(id), t.timeoutNow(), new(raft.TimeoutNowResponse))
	})
}

// StartElection makes this node start an election, by giving its own Raft a TimeoutNow request. It reports
// whether Raft was idle and took the request. It does not wait for a busy Raft, because a delayed request
// could depose a leader that was elected in the meantime.
func (t *Transport) StartElection() bool {
	select {
	case t.inbox.requests <- raft.RPC{Command: t.timeoutNow(), RespChan: make(chan raft.RPCResponse, 1)}:
		return true
	default:
		return false
	}
}

func (t *Transport) timeoutNow() *raft.TimeoutNowRequest {
	self := []byte(t.LocalAddr())
	return &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}}
}

// LastHeartbeat returns when this node last acknowledged a heartbeat, or the zero time.
func (t *Transport) LastHeartbeat() time.Time { return *t.inbox.lastHeartbeat.Load() }

// IsCalledBy reports whether a member has a Raft connection to this node. If the member has closed a
// connection, the connection still counts until Raft has handled its requests.
func (t *Transport) IsCalledBy(id member.ID) bool {
	return len(t.stream.where(func(c *raftConn) bool { return c.incoming && c.peer == id })) > 0
}

// Suspend closes and blocks Raft's connections to its peers if the argument is true, and otherwise lets
// Raft connect again. Raft sends heartbeats from separate goroutines, even while its main goroutine is
// stalled. Without Suspend, the followers would therefore never replace a stalled leader.
func (t *Transport) Suspend(on bool) {
	t.stream.mu.Lock()
	t.stream.suspended = on
	t.stream.mu.Unlock()
	if on {
		t.stream.closeWhere(func(*raftConn) bool { return true })
	}
}

// Disconnect closes all Raft connections with a member.
func (t *Transport) Disconnect(id member.ID) {
	t.stream.closeWhere(func(c *raftConn) bool { return c.peer == id })
}

// KeepPools closes the idle connections to all but the given members.
func (t *Transport) KeepPools(members []member.ID) { t.pools.keep(members) }

// CloseStalled closes each connection with a member on which a request has made no progress for the given
// time.
func (t *Transport) CloseStalled(id member.ID, after time.Duration) {
	since := time.Now().Add(-after).UnixNano()
	t.stream.closeWhere(func(c *raftConn) bool {
		progress := c.progress.Load()
		return c.peer == id && progress != 0 && progress < since
	})
}

// Shutdown closes the transport and all its connections.
func (t *Transport) Shutdown() {
	t.Close()
	t.CloseStreams()
	t.pools.close()
	t.stream.closeWhere(func(*raftConn) bool { return true })
}
