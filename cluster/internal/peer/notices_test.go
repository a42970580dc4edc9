package peer

import (
	"errors"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// newNoticeStream is a stream from a/1 to b/1 in a cluster with these voters and non-voters.
func newNoticeStream(t *testing.T, voters, nonVoters []string) *testStream {
	return newNoticeStreamIn(t, 3, voters, nonVoters)
}

// newNoticeStreamIn returns a replication stream from member a/1 to member b/1, in a cluster with the
// given voters and non-voters. The sender, a/1, starts in the given term.
func newNoticeStreamIn(t *testing.T, term uint64, voters, nonVoters []string) *testStream {
	var members raft.Configuration
	for suffrage, ids := range map[raft.ServerSuffrage][]string{raft.Voter: voters, raft.Nonvoter: nonVoters} {
		for _, id := range ids {
			members.Servers = append(members.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
		}
	}
	log, snapshots, config := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), raft.DefaultConfig()
	config.LocalID, config.Logger = "a/1", hclog.NewNullLogger()
	_, network := raft.NewInmemTransport("a/1")
	if err := raft.BootstrapCluster(config, log, log, snapshots, network, members); err != nil {
		t.Fatal(err)
	}
	if err := log.SetUint64([]byte("CurrentTerm"), term); err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(config, new(raft.MockFSM), log, log, snapshots, network)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Shutdown().Error() })
	s := newTestStream(t, time.Hour)
	s.t.config.Self = "a/1"
	s.t.config.Raft.Store(r)
	return s
}

var threeVoters = []string{"a/1", "b/1", "c/1"}

// awaitedAfter returns a request with one entry that causes a commit notice. A commit notice is an empty
// AppendEntries request that lets a follower commit an entry without waiting for another round trip to the
// leader.
func awaitedAfter(prev uint64) *raft.AppendEntriesRequest {
	a := appendAfter(prev, 1)
	a.Entries[0].Extensions = []byte("ticket")
	return a
}

// accept responds to the next request that reaches the follower's Raft, and returns it.
func (s *testStream) accept() *raft.AppendEntriesRequest {
	rpc := <-s.inbox.requests
	rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
	return rpc.Command.(*raft.AppendEntriesRequest)
}

func TestANoticeFollowsTheLeadersFsync(t *testing.T) {
	s := newNoticeStream(t, threeVoters, nil)
	fsynced, sent := make(chan struct{}), make(chan error, 1)
	s.t.config.FsyncedUpTo = func(index uint64) uint64 { return min(index, 7) }
	s.t.config.AwaitFsync = func() { <-fsynced }
	go func() {
		_, err := s.AppendEntries(awaitedAfter(7), nil)
		sent <- err
	}()
	if got, _ := s.respond(true); !reflect.DeepEqual(got, awaitedAfter(7)) {
		t.Errorf("the entry arrived as %+v", got)
	}
	if got := s.t.Noticed(3); got != 0 {
		t.Errorf("entry %d was noticed before its fsync", got)
	}
	fsynced <- struct{}{}
	if got := s.accept(); !reflect.DeepEqual(got, appendAfter(8, 0)) {
		t.Errorf("the notice arrived as %+v", got)
	}
	if err := <-sent; err != nil || s.t.Noticed(3) != 8 || s.t.Noticed(4) != 0 {
		t.Errorf("noticed %d in this term and %d in the next: %v", s.t.Noticed(3), s.t.Noticed(4), err)
	}
	s.mustSend(t, appendAfter(8, 1))
	if _, answered := s.respond(true); answered.Request().PrevLogEntry != 8 {
		t.Errorf("the response after the notice answers %+v", answered.Request())
	}
}

func TestANoticeNeedsAQuorumOfTwoAndAnEntryOfTheTerm(t *testing.T) {
	earlier := awaitedAfter(7)
	earlier.Term++
	for name, c := range map[string]struct {
		voters, nonVoters []string
		request           *raft.AppendEntriesRequest
		want              uint64
	}{
		"two voters":          {[]string{"a/1", "b/1"}, nil, awaitedAfter(7), 8},
		"three and a joiner":  {threeVoters, []string{"d/1"}, awaitedAfter(7), 8},
		"four voters":         {[]string{"a/1", "b/1", "c/1", "d/1"}, nil, awaitedAfter(7), 0},
		"to a non-voter":      {[]string{"a/1", "c/1"}, []string{"b/1"}, awaitedAfter(7), 0},
		"from a removed node": {[]string{"b/1", "c/1"}, nil, awaitedAfter(7), 0},
		"an earlier term":     {threeVoters, nil, earlier, 0},
		"nobody waits for it": {threeVoters, nil, appendAfter(7, 1), 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNoticeStreamIn(t, c.request.Term, c.voters, c.nonVoters)
			s.mustSend(t, c.request)
			if got := max(s.t.Noticed(3), s.t.Noticed(4)); got != c.want {
				t.Errorf("noticed entry %d, want %d", got, c.want)
			}
		})
	}
}

// TestADeposedLeaderSendsNoNotice checks that a former leader sends no commit notice. Such a notice tells
// a follower that an entry is committed as soon as the follower has stored it, which is true only if the
// leader and that follower form a quorum.
//
// The test sends a request of term 3 while this node is already in term 4. The node's configuration may
// now be that of a later leader, with fewer voters. This node and the follower could form a quorum of that
// configuration without having been one in term 3.
func TestADeposedLeaderSendsNoNotice(t *testing.T) {
	s := newNoticeStreamIn(t, 4, threeVoters, nil)
	a := awaitedAfter(7) // AppendEntries would refuse it, unless the term changed just after its check.
	if err := errors.Join(s.send(*a), s.notify(a)); err != nil {
		t.Fatal(err)
	}
	if got := s.t.Noticed(3); got != 0 {
		t.Errorf("noticed entry %d", got)
	}
}

func TestANoticeDoesNotWaitForLaterEntries(t *testing.T) {
	notice := &mergedAppend{AppendEntriesRequest: appendAfter(8, 0)}
	if !notice.extend(&mergedAppend{AppendEntriesRequest: appendAfter(8, 2), requests: 1}) {
		t.Fatal("entries do not continue a notice")
	}
	if !reflect.DeepEqual(notice.notice, appendAfter(8, 0)) || len(notice.Entries) != 2 || notice.requests != 1 {
		t.Errorf("merged into %+v after %+v", notice, notice.notice)
	}
}

// A commit notice tells a follower in advance that an entry is committed once the follower has stored it.
// If a follower rejects a request, the leader retracts the commit notices that it sent after that request.
// It keeps the earlier notices, because the follower may have acted on them.
func TestARejectionRetractsLaterNotices(t *testing.T) {
	s := newNoticeStream(t, threeVoters, nil)
	s.mustSend(t, appendAfter(6, 1))
	s.respond(true)
	s.mustSend(t, awaitedAfter(7))
	s.respond(false)
	s.t.notices.add(s.pipeline, 3, 9) // A notice for entry 9 races with the rejection, and must not count.
	if got := s.t.Noticed(3); got != 7 {
		t.Errorf("the follower may have applied up to %d, want 7", got)
	}
}

func TestARejectionKeepsTheNoticesOfEarlierPipelines(t *testing.T) {
	var n notices
	first, second := &pipeline{follower: "b/1"}, &pipeline{follower: "b/1"}
	n.add(first, 3, 10)
	n.add(second, 3, 12)
	n.retract(first, appendAfter(2, 1))
	if got := n.furthest.Load().index; got != 12 {
		t.Errorf("after a late rejection on the first pipeline, the follower may have applied up to %d, want 12", got)
	}
	n.retract(second, appendAfter(5, 7))
	if got := n.furthest.Load().index; got != 10 {
		t.Errorf("the follower may have applied up to %d, want 10", got)
	}
}

func TestALostConnectionRetractsNoNotice(t *testing.T) {
	s := newNoticeStream(t, threeVoters, nil)
	s.mustSend(t, awaitedAfter(7))
	s.Close()
	s.t.notices.add(&pipeline{follower: "c/1"}, 2, 20)
	if got := s.t.Noticed(3); got != 8 {
		t.Errorf("the follower may have applied up to %d, want 8", got)
	}
}

// The leader may keep writing requests before it reads a rejection, so the follower must keep reading
// them.
func TestAFollowerKeepsReadingAfterARejection(t *testing.T) {
	leader, follower := net.Pipe()
	defer leader.Close()
	in := newTestInbox(t, 0, 0)
	go in.serveAppends(follower, follower)
	if _, err := leader.Write(encoded(appendAfter(1, 1))); err != nil {
		t.Fatal(err)
	}
	rpc := <-in.requests
	rpc.Respond(&raft.AppendEntriesResponse{Term: 3}, nil)
	if r, err := newStreamReader(leader, 16).response(); err != nil || r.success {
		t.Fatalf("got %+v, %v", r, err)
	}
	// The follower cannot merge these requests, because their log indexes are not consecutive. Its buffer
	// therefore fills up unless it discards the requests.
	for prev := uint64(10); prev < 100; prev += 10 {
		if _, err := leader.Write(encoded(appendAfter(prev, 1))); err != nil {
			t.Fatal(err)
		}
	}
}
