package peer

import (
	"errors"
	"io"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// newTestInbox returns the inbox of a node whose snapshot ends with the given entry.
func newTestInbox(t *testing.T, index, term uint64) *inbox {
	return newInbox(&TransportConfig{
		Raft: new(atomic.Pointer[raft.Raft]), Stop: t.Context().Done(), Grace: func(member.ID) time.Duration { return 0 },
		Snapshot: func() (uint64, uint64) { return index, term }, AcceptsSnapshot: func() bool { return true },
	})
}

func TestRequestsSkipWhatTheSnapshotCovers(t *testing.T) {
	trimmed := func(a *raft.AppendEntriesRequest, covered int) *raft.AppendEntriesRequest {
		a.PrevLogEntry, a.PrevLogTerm, a.Entries = 0, 0, a.Entries[covered:]
		return a
	}
	for name, c := range map[string]struct {
		snapshotTerm  uint64
		request, want *raft.AppendEntriesRequest
	}{
		"it follows the snapshot":        {3, appendAfter(10, 2), trimmed(appendAfter(10, 2), 0)},
		"it overlaps the snapshot":       {3, appendAfter(8, 4), trimmed(appendAfter(8, 4), 2)},
		"it ends within the snapshot":    {4, appendAfter(5, 2), trimmed(appendAfter(5, 2), 2)},
		"it begins after the snapshot":   {3, appendAfter(11, 1), appendAfter(11, 1)},
		"it has another last entry":      {4, appendAfter(8, 4), appendAfter(8, 4)},
		"its entries are of later terms": {2, appendAfter(5, 2), appendAfter(5, 2)},
	} {
		if got := newTestInbox(t, 10, c.snapshotTerm).withoutCovered(c.request); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: Raft gets %+v, want %+v", name, got, c.want)
		}
	}
}

// follower is a real Raft behind an inbox. The test takes the place of its leader "a/1".
type follower struct {
	*raft.Raft
	inbox    *inbox
	incoming chan raft.RPC
	restores atomic.Int32
	broken   atomic.Bool // If set, Restore fails.
}

type inboxTransport struct {
	raft.Transport
	inbox *inbox
}

func (t inboxTransport) Consumer() <-chan raft.RPC { return t.inbox.requests }

func (*follower) Apply(*raft.Log) any                 { return nil }
func (*follower) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }

func (f *follower) Restore(io.ReadCloser) error {
	if f.broken.Load() {
		return errors.New("no space left")
	}
	f.restores.Add(1)
	return nil
}

func newFollower(t *testing.T) *follower {
	f := &follower{inbox: newTestInbox(t, 0, 0), incoming: make(chan raft.RPC)}
	c, store := raft.DefaultConfig(), raft.NewInmemStore()
	c.LocalID, c.Logger, c.HeartbeatTimeout, c.ElectionTimeout = "b/1", hclog.NewNullLogger(), 1<<50, 1<<50
	_, transport := raft.NewInmemTransport("b/1")
	var err error
	if f.Raft, err = raft.NewRaft(c, f, store, store, raft.NewInmemSnapshotStore(), inboxTransport{transport, f.inbox}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Shutdown().Error() })
	f.inbox.config.Raft.Store(f.Raft)
	go f.inbox.run(f.incoming)
	return f
}

func (f *follower) request(command any, body io.Reader) raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	f.incoming <- raft.RPC{Command: command, Reader: body, RespChan: responses}
	return <-responses
}

func membersNamed(ids ...raft.ServerID) []byte {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	return raft.EncodeConfiguration(c)
}

func (f *follower) sendSnapshot(index uint64) (installed bool, err error) {
	body := strings.NewReader("state")
	r := f.request(&raft.InstallSnapshotRequest{
		RPCHeader: appendAfter(0, 0).RPCHeader, SnapshotVersion: 1, Term: 3, LastLogIndex: index, LastLogTerm: 3,
		Configuration: membersNamed("a/1", "b/1"), ConfigurationIndex: 1, Size: body.Size(),
	}, body)
	return r.Response.(*raft.InstallSnapshotResponse).Success && body.Len() == 0, r.Error
}

// A follower must not install a snapshot whose entries are already in its log. The log may hold a
// configuration change after the snapshot's last entry, and installing the snapshot would undo that
// change.
func TestASnapshotOfEntriesInTheLogChangesNothing(t *testing.T) {
	f, entries := newFollower(t), appendAfter(0, 5)
	entries.Entries[4].Type, entries.Entries[4].Data = raft.LogConfiguration, membersNamed("a/1", "b/1", "c/1")
	f.request(entries, nil)
	if ok, err := f.sendSnapshot(3); !ok || err != nil {
		t.Fatalf("the response is %v, %v", ok, err)
	}
	if servers := f.GetConfiguration().Configuration().Servers; len(servers) != 3 || f.restores.Load() != 0 || f.LastIndex() != 5 {
		t.Errorf("after %d restores, the log ends at %d and the members are %v", f.restores.Load(), f.LastIndex(), servers)
	}
	if ok, err := f.sendSnapshot(9); !ok || err != nil || f.restores.Load() != 1 {
		t.Errorf("a later snapshot gets %v, %v and %d restores", ok, err, f.restores.Load())
	}
}

func TestAFailedSnapshotIsReportedUntilTheLogAdvances(t *testing.T) {
	f := newFollower(t)
	transport := &Transport{inbox: f.inbox}
	f.broken.Store(true)
	if _, err := f.sendSnapshot(9); err == nil {
		t.Fatal("the snapshot was installed")
	}
	if s := transport.SnapshotState(); s.Installing || s.Err == nil || !strings.Contains(s.Err.Error(), "no space left") {
		t.Errorf("the state is %+v", s)
	}
	f.request(appendAfter(0, 1), nil)
	if s := transport.SnapshotState(); s.Installing || s.Err != nil {
		t.Errorf("after an entry, the state is %+v", s)
	}
}

func TestOnlyTheLeaderCanRequestAnElection(t *testing.T) {
	f, heartbeat := newFollower(t), appendAfter(0, 0)
	request := func(from string) error {
		header := heartbeat.RPCHeader
		header.ID, header.Addr = []byte(from), []byte(from)
		return f.request(&raft.TimeoutNowRequest{RPCHeader: header}, nil).Error
	}
	if err := request("a/1"); err != errNotFromLeader {
		t.Errorf("a node without a leader responds with %v", err)
	}
	f.request(heartbeat, nil)
	if err := request("c/1"); err != errNotFromLeader || f.State() != raft.Follower {
		t.Errorf("a former leader gets %v, and the node is a %v", err, f.State())
	}
	if err := request("a/1"); err != nil {
		t.Errorf("the leader gets %v", err)
	}
}
