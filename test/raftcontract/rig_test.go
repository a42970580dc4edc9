package raftcontract

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	timeout      = time.Hour // of heartbeats, elections and the leader's lease, in virtual time
	batchEntries = 8
)

var errUnreachable = errors.New("unreachable")

// rig runs the voter "self", and plays its state machine, its stores and the other voter, "peer". The log starts
// with the configuration, at index 1 of term 1.
type rig struct {
	raft.FSM // nil, because no test takes a snapshot
	*raft.InmemStore
	*raft.InmemTransport
	t        *testing.T
	node     *raft.Raft
	requests chan raft.RPC

	// A test may set these before it calls start.
	onApply  func(*raft.Log)
	onStore  func(*raft.Log)
	onRead   func(index uint64)
	onLoaded func()
	onSend   func(*raft.AppendEntriesRequest)
	pipeline raft.AppendPipeline

	deniesVotes, losesEntries, failsHeartbeats atomic.Bool // how the peer behaves

	applied     record[*raft.Log]
	votes       record[*raft.RequestVoteRequest]
	keysWritten record[string]
	preVotes    atomic.Int32
}

// record is a list that is safe for concurrent use.
type record[T any] struct {
	mu    sync.Mutex
	items []T
}

func (r *record[T]) add(item T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.items = append(r.items, item)
}

// all returns the items once the library is idle.
func (r *record[T]) all() []T {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.items)
}

// run runs a test in virtual time.
func run(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{
			t: t, InmemStore: raft.NewInmemStore(), requests: make(chan raft.RPC),
			onApply: func(*raft.Log) {}, onStore: func(*raft.Log) {}, onRead: func(uint64) {}, onLoaded: func() {},
			onSend: func(*raft.AppendEntriesRequest) {},
		}
		_, r.InmemTransport = raft.NewInmemTransport("self")
		voters := raft.Configuration{Servers: []raft.Server{{ID: "self", Address: "self"}, {ID: "peer", Address: "peer"}}}
		r.must(raft.BootstrapCluster(config(), r.InmemStore, r.InmemStore, raft.NewInmemSnapshotStore(), r, voters))
		test(t, r)
	})
}

func config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.MaxAppendEntries = "self", hclog.NewNullLogger(), batchEntries
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = timeout, timeout, timeout, timeout
	return c
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// start starts the node as a follower.
func (r *rig) start() {
	var err error
	r.node, err = raft.NewRaft(config(), r, r, r, raft.NewInmemSnapshotStore(), r)
	r.must(err)
	r.t.Cleanup(func() { r.must(r.node.Shutdown().Error()) })
	synctest.Wait()
}

// lead starts the node and waits until it leads term 2, whose first entry has index 2.
func (r *rig) lead() {
	r.start()
	<-r.node.LeaderCh()
	synctest.Wait()
}

// pass advances virtual time.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// call gives the node a request, and returns the response once the node is idle.
func (r *rig) call(request any) any {
	responses := make(chan raft.RPCResponse, 1)
	r.requests <- raft.RPC{Command: request, RespChan: responses}
	response := <-responses
	r.must(response.Error)
	synctest.Wait()
	return response.Response
}

func from(id, address string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(address)}
}

// accepts gives the node a request from the peer, as the leader of term 5.
func (r *rig) accepts(a raft.AppendEntriesRequest) bool {
	a.RPCHeader, a.Term = from("peer", "peer"), 5
	return r.call(&a).(*raft.AppendEntriesResponse).Success
}

// votesFor asks for the node's vote in term 5.
func (r *rig) votesFor(candidate raft.RPCHeader) bool {
	return r.call(&raft.RequestVoteRequest{RPCHeader: candidate, Term: 5, LastLogIndex: 1, LastLogTerm: 1}).(*raft.RequestVoteResponse).Granted
}

// commands returns entries of term 5.
func commands(first, last uint64) (entries []*raft.Log) {
	for index := first; index <= last; index++ {
		entries = append(entries, &raft.Log{Index: index, Term: 5, Data: []byte("command")})
	}
	return entries
}

// hold returns a hook that blocks at each command until release is called or the test ends.
func (r *rig) hold() (hook func(*raft.Log), release func()) {
	released := make(chan struct{})
	return func(l *raft.Log) {
		if l.Type == raft.LogCommand {
			select {
			case <-released:
			case <-r.t.Context().Done():
			}
		}
	}, func() { close(released) }
}

// returns reports whether f returns without any time passing.
func returns(f func() error) bool {
	var returned atomic.Bool
	go func() {
		_ = f()
		returned.Store(true)
	}()
	synctest.Wait()
	return returned.Load()
}

func (r *rig) Apply(l *raft.Log) any {
	r.applied.add(l)
	r.onApply(l)
	return nil
}

func (r *rig) StoreLogs(logs []*raft.Log) error {
	r.onStore(logs[0])
	return r.InmemStore.StoreLogs(logs)
}

// GetLog returns a copy of the data, as a store on disk does.
func (r *rig) GetLog(index uint64, l *raft.Log) error {
	r.onRead(index)
	err := r.InmemStore.GetLog(index, l)
	l.Data = slices.Clone(l.Data)
	return err
}

func (r *rig) Get(key []byte) ([]byte, error) {
	if value, err := r.InmemStore.Get(key); err == nil {
		return value, nil
	}
	return nil, errors.New("not found")
}

func (r *rig) Set(key, value []byte) error {
	r.keysWritten.add(string(key))
	return r.InmemStore.Set(key, value)
}

func (r *rig) SetUint64(key []byte, value uint64) error {
	r.keysWritten.add(string(key))
	return r.InmemStore.SetUint64(key, value)
}

func (r *rig) Consumer() <-chan raft.RPC { return r.requests }

func (r *rig) SetHeartbeatHandler(func(raft.RPC)) { r.onLoaded() }

func (r *rig) RequestPreVote(_ raft.ServerID, _ raft.ServerAddress, a *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	r.preVotes.Add(1)
	resp.Term, resp.Granted = a.Term, !r.deniesVotes.Load()
	return nil
}

func (r *rig) RequestVote(_ raft.ServerID, _ raft.ServerAddress, a *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	r.votes.add(a)
	resp.Term, resp.Granted = a.Term, !r.deniesVotes.Load()
	return nil
}

// AppendEntries responds as a peer that claims to have a long log.
func (r *rig) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, a *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	heartbeat := a.PrevLogEntry == 0 && len(a.Entries) == 0
	if !heartbeat && r.losesEntries.Load() {
		return errUnreachable
	}
	r.onSend(a)
	resp.Term, resp.LastLog, resp.Success = a.Term, 1_000, !heartbeat || !r.failsHeartbeats.Load()
	return nil
}

func (r *rig) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	if r.pipeline == nil {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	return r.pipeline, nil
}
