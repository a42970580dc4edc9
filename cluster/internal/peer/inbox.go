package peer

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// inbox delivers every request to Raft's main goroutine.
//
// By default, the Raft library handles heartbeats in another goroutine, so that a slow disk does not
// depose a leader. But that goroutine can raise the term while the main goroutine is appending an entry as
// the leader. The entry then gets the new term, and two nodes hold different entries with the same index
// and term (hashicorp/raft#695). Checking Raft's state first does not help, because the state can change
// right after the check.
//
// The inbox therefore passes every heartbeat to the main goroutine. A node that does not lead also
// acknowledges it at once, unless the heartbeat's term is outdated, because storing a term or a vote can
// take longer than the new leader's lease.
type inbox struct {
	config     *TransportConfig
	campaign   *campaign
	heartbeats chan raft.RPC
	requests   chan raft.RPC // the channel that Raft reads

	closeStalled func(member.ID, time.Duration) // see [Transport.CloseStalled]

	lastHeartbeat atomic.Pointer[time.Time]                 // when the current leader's last heartbeat arrived
	echoed        atomic.Pointer[raft.AppendEntriesRequest] // the heartbeat that [inbox.echo] repeats

	// turn is a lock that keeps the inbox from installing a snapshot while it delivers a request.
	// [inbox.withoutCovered] trims a request to fit the current snapshot, so the inbox holds the lock from
	// that call until Raft has taken the request. The inbox also holds the lock while it installs a snapshot.
	turn     chan struct{}
	snapshot atomic.Pointer[SnapshotState]
}

var errNotFromLeader = errors.New("only the current leader may request an election")

func newInbox(c *TransportConfig) *inbox {
	i := &inbox{config: c, heartbeats: make(chan raft.RPC, 1), requests: make(chan raft.RPC), turn: make(chan struct{}, 1)}
	i.campaign = &campaign{config: c, open: make(map[*ballot]struct{})}
	i.snapshot.Store(new(SnapshotState))
	i.lastHeartbeat.Store(new(time.Time))
	return i
}

// run passes the heartbeats and all other requests from the library's transport to Raft, until the node
// stops.
func (i *inbox) run(others <-chan raft.RPC) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-others:
			if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				i.echo(a) // A new leader's first entries can arrive long before its first heartbeat.
			}
		case rpc = <-i.heartbeats:
		case <-i.config.Stop:
			return
		}
		switch request := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			i.handOverAppend(request, rpc.RespChan)
		case *raft.InstallSnapshotRequest:
			i.receiveSnapshot(rpc, request)
		case *raft.TimeoutNowRequest:
			if i.follows(request.ID) {
				i.handOver(rpc)
			} else {
				rpc.Respond(new(raft.TimeoutNowResponse), errNotFromLeader)
			}
		default:
			if rival, ok := request.(*raft.RequestPreVoteRequest); ok && i.campaign.opposes(rival) {
				rpc.Respond(&raft.RequestPreVoteResponse{Term: rival.Term}, nil)
				continue
			}
			if vote, ok := request.(*raft.RequestVoteRequest); ok {
				i.campaign.onVoteRequest(member.ID(vote.Addr))
			}
			admitUnknownCandidate(rpc, i.config.Raft.Load())
			i.handOver(rpc)
		}
	}
}

// handOver gives Raft a request. It reports false if the node stops first.
func (i *inbox) handOver(rpc raft.RPC) bool {
	select {
	case i.requests <- rpc:
		return true
	case <-i.config.Stop:
		return false
	}
}

func (i *inbox) handOverAppend(a *raft.AppendEntriesRequest, responses chan<- raft.RPCResponse) bool {
	if !i.takeTurn() {
		return false
	}
	defer i.endTurn()
	return i.handOver(raft.RPC{Command: i.withoutCovered(a), RespChan: responses})
}

func (i *inbox) takeTurn() bool {
	select {
	case i.turn <- struct{}{}:
		return true
	case <-i.config.Stop:
		return false
	}
}

func (i *inbox) endTurn() { <-i.turn }

// follows reports whether a member is this node's current leader. The inbox accepts a TimeoutNow request
// only from that leader. The request has no term, so one that a network partition has delayed could
// otherwise depose a later leader.
func (i *inbox) follows(id []byte) bool {
	r := i.config.Raft.Load()
	if r == nil {
		return false
	}
	_, leader := r.LeaderWithID()
	return leader != "" && leader == raft.ServerID(id)
}

func (i *inbox) heartbeat(rpc raft.RPC) {
	a, r := rpc.Command.(*raft.AppendEntriesRequest), i.config.Raft.Load()
	i.echo(a)
	if r == nil || r.State() != raft.Follower && r.State() != raft.Candidate || r.CurrentTerm() > a.Term {
		select {
		case i.heartbeats <- rpc:
		case <-i.config.Stop:
		}
		return
	}
	i.noteHeartbeat(a)
	rpc.Respond(&raft.AppendEntriesResponse{Term: a.Term, LastLog: r.LastIndex(), Success: true}, nil)
}

// noteHeartbeat tells Raft that the leader is alive, without waiting for it.
func (i *inbox) noteHeartbeat(a *raft.AppendEntriesRequest) {
	now := time.Now()
	i.lastHeartbeat.Store(&now)
	select {
	case i.heartbeats <- raft.RPC{Command: a, RespChan: make(chan raft.RPCResponse, 1)}:
	default: // An earlier heartbeat is already queued for Raft.
	}
}

// admitUnknownCandidate lets this node vote for a candidate that became a voter while this node was down.
//
// The Raft library rejects candidates that are not voters in the local configuration. If this node's
// configuration is outdated and a quorum needs its vote, the cluster could then fail to elect a leader.
// The Raft algorithm does not need that check, because the candidate counts votes against its own
// configuration.
//
// To pass the check, this function replaces the request's ID with the id of a known voter. That is safe in
// hashicorp/raft v1.8.0, which uses the ID only for the check and records the vote under Addr. The library
// still rejects a candidate whose log is older, and rejects any candidate while there is a leader. These
// two rules keep removed nodes from disturbing the cluster.
func admitUnknownCandidate(rpc raft.RPC, r *raft.Raft) {
	var header *raft.RPCHeader
	switch request := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		header = &request.RPCHeader
	case *raft.RequestPreVoteRequest:
		header = &request.RPCHeader
	}
	if header == nil || r == nil {
		return
	}
	servers := r.GetConfiguration().Configuration().Servers
	voter := slices.IndexFunc(servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter })
	if voter >= 0 {
		header.ID = []byte(servers[voter].ID)
	}
}
