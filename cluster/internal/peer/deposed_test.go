package peer

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// heldLog holds up one read of an entry.
type heldLog struct {
	*raft.InmemStore
	index            atomic.Uint64
	reading, release chan struct{}
}

func (l *heldLog) GetLog(index uint64, entry *raft.Log) error {
	if l.index.CompareAndSwap(index, 0) {
		close(l.reading)
		<-l.release
	}
	return l.InmemStore.GetLog(index, entry)
}

// eagerFollower accepts every request, and reports those that have an entry of a later term than their own.
type eagerFollower struct {
	*raft.InmemTransport
	mixed chan raft.AppendEntriesRequest
}

func (f eagerFollower) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if slices.ContainsFunc(a.Entries, func(e *raft.Log) bool { return e.Term > a.Term }) {
		f.mixed <- *a
	}
	r.Term, r.Success = a.Term, true
	return nil
}

func (eagerFollower) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// slowLeader is a real leader whose reads of its log can be held up across an election.
type slowLeader struct {
	*raft.Raft
	log      *heldLog
	follower eagerFollower
	stream   *testStream
}

func newSlowLeader(t *testing.T) *slowLeader {
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "a/1", hclog.NewNullLogger()
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = 5*time.Millisecond, 5*time.Millisecond, 5*time.Millisecond
	_, network := raft.NewInmemTransport("a/1")
	l := &slowLeader{
		log:      &heldLog{InmemStore: raft.NewInmemStore(), reading: make(chan struct{}), release: make(chan struct{})},
		follower: eagerFollower{network, make(chan raft.AppendEntriesRequest, 1)},
		stream:   newTestStream(t, time.Hour),
	}
	var err error
	if l.Raft, err = raft.NewRaft(config, new(raft.MockFSM), l.log, l.log, raft.NewInmemSnapshotStore(), l.follower); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Shutdown().Error() })
	l.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a/1", Address: "a/1"}, {Suffrage: raft.Nonvoter, ID: "b/1", Address: "b/1"}}})
	await.Until(t, "the node leads", func() bool { return l.Barrier(0).Error() == nil })
	l.stream.t.config.Raft.Store(l.Raft)
	l.stream.t.config.Log = l.log
	return l
}

// deposeDuringTheRead waits for the held read, and lets it continue once a successor's entry is at that index.
func (l *slowLeader) deposeDuringTheRead(t *testing.T, index uint64) {
	<-l.log.reading
	defer close(l.log.release)
	_, successor := raft.NewInmemTransport("c/1")
	successor.Connect("a/1", l.follower.InmemTransport)
	term := l.CurrentTerm()
	request := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("c/1"), Addr: []byte("c/1")},
		Term:      term + 1, PrevLogEntry: index - 1, PrevLogTerm: term, Entries: []*raft.Log{{Index: index, Term: term + 1}},
	}
	var response raft.AppendEntriesResponse
	if err := successor.AppendEntries("a/1", "a/1", request, &response); err != nil || !response.Success {
		t.Fatalf("the successor's entry is not stored: %+v, %v", response, err)
	}
}

// Raft reads the entries for a request without checking that it still leads. A follower that has not heard of the
// election would store the successor's entries, although it has not stored that term.
func TestADeposedLeaderDoesNotSendItsSuccessorsEntries(t *testing.T) {
	t.Run("read by Raft", func(t *testing.T) {
		l := newSlowLeader(t)
		index := l.LastIndex() + 1
		l.log.index.Store(index)
		if err := l.Apply(nil, 0).Error(); err != nil {
			t.Fatal(err)
		}
		l.deposeDuringTheRead(t, index)
		request := <-l.follower.mixed
		l.stream.conn.Close() // A request that passes the check then fails with another error.
		if _, err := l.stream.AppendEntries(new(request), nil); !errors.Is(err, errDeposed) {
			t.Errorf("the pipeline tries to send the request: %v", err)
		}
		if err := l.stream.t.AppendEntries("b/1", "b/1", &request, new(raft.AppendEntriesResponse)); !errors.Is(err, errDeposed) {
			t.Errorf("the transport tries to send the request: %v", err)
		}
	})
	t.Run("read by the pipeline", func(t *testing.T) {
		l := newSlowLeader(t)
		index, term := l.LastIndex()+1, l.CurrentTerm()
		if err := l.Apply(nil, 0).Error(); err != nil {
			t.Fatal(err)
		}
		own := &heldLog{InmemStore: l.log.InmemStore, reading: l.log.reading, release: l.log.release}
		own.index.Store(index)
		l.stream.t.config.Log = own
		read := make(chan error)
		go func() {
			_, err := l.stream.t.read(l.stream.follower, index, index, term)
			read <- err
		}()
		l.deposeDuringTheRead(t, index)
		if err := <-read; !errors.Is(err, errDeposed) {
			t.Errorf("the read returns the successor's entry: %v", err)
		}
	})
}
