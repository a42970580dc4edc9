package peer

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// appendAfter is a request of term 3 with n entries that follow prev.
func appendAfter(prev uint64, n int) *raft.AppendEntriesRequest {
	a := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a/1"), Addr: []byte("a/1")},
		Term:      3, PrevLogEntry: prev, PrevLogTerm: 3, LeaderCommitIndex: prev,
	}
	for i := range uint64(n) {
		a.Entries = append(a.Entries, &raft.Log{Index: prev + 1 + i, Term: 3, Data: []byte("data"), AppendedAt: time.Unix(0, 5)})
	}
	return a
}

func encoded(requests ...*raft.AppendEntriesRequest) []byte {
	var b bytes.Buffer
	w := bufio.NewWriter(&b)
	for _, a := range requests {
		writeAppend(w, a, false)
	}
	w.Flush()
	return b.Bytes()
}

// TestAppendStreamFormat pins the encoding of an append stream, on which nodes of different versions must
// agree.
func TestAppendStreamFormat(t *testing.T) {
	const request, response = "\x00\x03\x03a/1\x03a/1\x03\x07\x03\x07\x01\x03\x00\x05\x00\x04data", "\x02\x01\x03\x09"
	if got := string(encoded(appendAfter(7, 1))); got != request {
		t.Errorf("a request is written as %q", got)
	}
	if a, notice, err := newStreamReader(strings.NewReader(request), 16).request(); err != nil || notice || !reflect.DeepEqual(a, appendAfter(7, 1)) {
		t.Errorf("a request is read as %+v, %v", a, err)
	}
	for n := range len(request) {
		if _, _, err := newStreamReader(strings.NewReader(request[:n]), 16).request(); err == nil {
			t.Errorf("the first %d bytes are read as a request", n)
		}
	}
	var b bytes.Buffer
	want := appendResponse{requests: 2, success: true, term: 3, held: 9}
	if err := want.write(bufio.NewWriter(&b)); err != nil || b.String() != response {
		t.Errorf("a response is written as %q, %v", b.String(), err)
	}
	if got, err := newStreamReader(&b, 16).response(); err != nil || got != want {
		t.Errorf("a response is read as %+v, %v", got, err)
	}
}

func FuzzAppendStream(f *testing.F) {
	f.Add(encoded(appendAfter(7, 2)))
	f.Fuzz(func(t *testing.T, data []byte) {
		a, _, err := newStreamReader(bytes.NewReader(data), 16).request()
		if err != nil {
			return
		}
		if again, _, err := newStreamReader(bytes.NewReader(encoded(a)), 16).request(); err != nil || !reflect.DeepEqual(a, again) {
			t.Errorf("%+v became %+v, %v", a, again, err)
		}
	})
}

// testStream connects a pipeline to an inbox. The test takes the place of Raft at both ends.
type testStream struct {
	*pipeline
	inbox *inbox
}

func newTestStream(t *testing.T, timeout time.Duration) *testStream {
	transport := &Transport{config: TransportConfig{
		Timeout: timeout, Raft: new(atomic.Pointer[raft.Raft]), FsyncedUpTo: func(index uint64) uint64 { return index },
	}}
	here, there := net.Pipe()
	s := &testStream{transport.newPipeline("b/1", here), newTestInbox(t, 0, 0)}
	t.Cleanup(func() { s.Close() })
	go io.Copy(io.Discard, &unsortedConn{Conn: there, inbox: s.inbox})
	return s
}

func (s *testStream) mustSend(t *testing.T, a *raft.AppendEntriesRequest) {
	t.Helper()
	if _, err := s.AppendEntries(a, nil); err != nil {
		t.Fatal(err)
	}
}

// respond accepts or rejects the next request that reaches the follower. It returns that request and the
// result that the leader sees.
func (s *testStream) respond(success bool) (*raft.AppendEntriesRequest, raft.AppendFuture) {
	rpc := <-s.inbox.requests
	rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: success}, nil)
	return rpc.Command.(*raft.AppendEntriesRequest), <-s.Consumer()
}

func TestRequestsThatWaitShareAnFsync(t *testing.T) {
	s := newTestStream(t, time.Hour)
	s.mustSend(t, appendAfter(1, 1))
	storing := <-s.inbox.requests
	s.mustSend(t, appendAfter(2, 2))
	s.mustSend(t, appendAfter(4, 1))
	s.mustSend(t, appendAfter(5, 0))
	s.mustSend(t, appendAfter(9, 1)) // This write returns only after the follower has merged the three waiting requests above into one.
	storing.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
	if last, _ := lastOf((<-s.Consumer()).Request()); last != 2 {
		t.Errorf("the first response acknowledges entry %d, want 2", last)
	}
	got, answered := s.respond(true)
	want := appendAfter(2, 3)
	if want.LeaderCommitIndex = 5; !reflect.DeepEqual(got, want) {
		t.Errorf("Raft got %+v, want %+v", got, want)
	}
	if entries := answered.Request().Entries; len(entries) == 0 || entries[len(entries)-1].Index != 5 {
		t.Errorf("the merged response acknowledges %+v, want entry 5", entries)
	}
	if got, _ := s.respond(true); got.PrevLogEntry != 9 {
		t.Errorf("a request after a gap became %+v", got)
	}
}

// TestARejectionEndsThePipeline stops reading responses after a rejection, as Raft does. Further sends
// must then fail instead of blocking. In the Raft library's own pipeline, they would block forever.
func TestARejectionEndsThePipeline(t *testing.T) {
	s := newTestStream(t, time.Hour)
	s.mustSend(t, appendAfter(1, 1))
	s.mustSend(t, appendAfter(5, 1))
	if _, answered := s.respond(false); answered.Response().Success {
		t.Error("the rejection arrived as a success")
	}
	await.Until(t, "sending fails", func() bool {
		_, err := s.AppendEntries(appendAfter(9, 1), nil)
		return err != nil
	})
	select {
	case rpc := <-s.inbox.requests:
		t.Errorf("Raft got %+v after the rejection", rpc.Command)
	default:
	}
}

func TestASilentFollowerEndsThePipeline(t *testing.T) {
	s := newTestStream(t, time.Millisecond)
	for prev := uint64(1); ; prev += 2 { // The follower soon stops reading, so a write blocks.
		if _, err := s.AppendEntries(appendAfter(prev, 1), nil); err != nil {
			break
		}
	}
	select {
	case <-s.Consumer():
		t.Error("Raft got a response, which it counts as contact with the follower")
	default:
	}
}

func TestThePipelineCommitsOnlyFsyncedEntries(t *testing.T) {
	s := newTestStream(t, time.Hour)
	a := appendAfter(4, 1)
	a.LeaderCommitIndex = 9
	s.mustSend(t, a)
	if got, _ := s.respond(true); got.LeaderCommitIndex != 5 {
		t.Errorf("the commit index is %d, but the follower is known to match only up to 5", got.LeaderCommitIndex)
	}
	s.t.config.FsyncedUpTo = func(uint64) uint64 { return 3 }
	s.mustSend(t, appendAfter(5, 1))
	if got, _ := s.respond(true); got.LeaderCommitIndex != 3 {
		t.Errorf("the commit index is %d, but the leader has fsynced only up to 3", got.LeaderCommitIndex)
	}
}

func TestThePipelineSendsTheWholeLog(t *testing.T) {
	log, config := raft.NewInmemStore(), raft.DefaultConfig()
	config.LocalID, config.Logger = "a/1", hclog.NewNullLogger()
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = 5*time.Millisecond, 5*time.Millisecond, 5*time.Millisecond
	_, network := raft.NewInmemTransport("a/1")
	r, err := raft.NewRaft(config, new(raft.MockFSM), log, log, raft.NewInmemSnapshotStore(), network)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { r.Shutdown().Error() }()
	r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a/1", Address: "a/1"}, {Suffrage: raft.Nonvoter, ID: "b/1", Address: "b/1"}}})
	await.Until(t, "the node leads", func() bool { return r.State() == raft.Leader })
	for range 20 {
		if err := r.Apply(make([]byte, MaxAppendBytes/3), 0).Error(); err != nil {
			t.Fatal(err)
		}
	}
	s := newTestStream(t, time.Hour)
	s.t.config.Raft.Store(r)
	s.t.config.Log = log
	a, sent := &raft.AppendEntriesRequest{Term: r.CurrentTerm(), PrevLogEntry: 1, PrevLogTerm: 1}, make(chan error, 1)
	go func() {
		_, err := s.AppendEntries(a, nil)
		sent <- err
	}()
	for last := uint64(1); last < r.LastIndex(); {
		got, _ := s.respond(true)
		if got.PrevLogEntry != last {
			t.Fatalf("a request follows entry %d, want %d", got.PrevLogEntry, last)
		}
		last, _ = lastOf(got)
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	if last, _ := lastOf(a); last != r.LastIndex() {
		t.Errorf("Raft would go on after entry %d, want %d", last, r.LastIndex())
	}
	if _, err := s.t.read("b/1", 2, 3, r.CurrentTerm()-1); !errors.Is(err, errDeposed) {
		t.Errorf("reading entries for an earlier term: %v", err)
	}
	stale := &raft.AppendEntriesRequest{Term: r.CurrentTerm() - 1, PrevLogEntry: r.LastIndex(), PrevLogTerm: r.CurrentTerm()}
	if _, err := s.AppendEntries(stale, nil); !errors.Is(err, errDeposed) {
		t.Errorf("a request of an earlier term on the pipeline: %v", err)
	}
	if err := s.t.AppendEntries("b/1", "b/1", stale, new(raft.AppendEntriesResponse)); !errors.Is(err, errDeposed) {
		t.Errorf("a single request of an earlier term: %v", err)
	}
}

func TestRoundTripIsThatOfAQuorum(t *testing.T) {
	transport := new(Transport)
	if got := transport.RoundTrip(); got != 0 {
		t.Errorf("without a pipeline: %v", got)
	}
	for _, delay := range []time.Duration{40, 10, 30, 20} {
		p := new(pipeline)
		transport.delays.observe(p, delay)
		transport.delays.observe(p, 1000)
	}
	if got := transport.RoundTrip(); got != 20 {
		t.Errorf("got %v, want the shortest sample of the second nearest follower", got)
	}
}
