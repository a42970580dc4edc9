package repair

import (
	"bytes"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/fsm"
)

// Until a new node receives the log, it knows only the members listed in its snapshot. That list may omit
// the nodes that have the payloads, so the new node must not declare a payload lost.
func TestAnOutdatedConfigurationProvesNoLoss(t *testing.T) {
	t.Parallel()
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "new", io.Discard
	config.HeartbeatTimeout, config.ElectionTimeout = time.Hour, time.Hour
	address, transport := raft.NewInmemTransport("new")
	store := raft.NewInmemStore()
	r, err := raft.NewRaft(config, new(raft.MockFSM), store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Shutdown()
	_, leader := raft.NewInmemTransportWithTimeout("leader", time.Minute)
	leader.Connect(address, transport)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}
	if err := leader.AppendEntries("new", address, &raft.AppendEntriesRequest{RPCHeader: header, Term: 1}, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	var instance atomic.Pointer[raft.Raft]
	instance.Store(r)
	f := &fetcher{raft: raftview.New("", &instance), spares: func([]fsm.Stored) []copyResponse { return []copyResponse{{code: copyBad}} }}
	if got := f.Fetch(t.Context(), make([]fsm.Stored, 1))[0].Outcome; got != backlog.Pending || f.raft.LeaderID() != "leader" {
		t.Errorf("with the leader %q and no other known member, the outcome is %d", f.raft.LeaderID(), got)
	}
}

func TestMalformedPayloadFramesAreRejected(t *testing.T) {
	t.Parallel()
	large := fsm.Stored{Placed: fsm.Placed{Bytes: backlog.BatchBytes}}
	for what, request := range map[string][]byte{
		"empty":          nil,
		"cut off":        appendFetch(nil, 1, []fsm.Stored{large})[:4],
		"too many bytes": appendFetch(nil, 1, []fsm.Stored{large, large}),
		"too many":       appendFetch(nil, 1, make([]fsm.Stored, backlog.BatchPayloads+1)),
	} {
		if _, _, err := decodeFetch(request); err == nil {
			t.Errorf("a request is accepted: %s", what)
		}
	}
	want := []fsm.Stored{{Placed: fsm.Placed{Bytes: 5, Sum: 1}}}
	for _, response := range []string{"", "\x00lamps", "\x00la", "\x05lamps", "\x06", "\x01\x01"} {
		if _, err := decodeCopies([]byte(response), want); err == nil {
			t.Errorf("the response %q is accepted", response)
		}
	}
}

// This version must decode the frames that earlier versions wrote, and must encode them to the same bytes.
func TestFramesOfEarlierVersions(t *testing.T) {
	request := parttest.GoldenFrame(t, peer.FrameFetch).Payload
	applied, want, err := decodeFetch(request)
	if again := appendFetch(nil, applied, want); err != nil || !bytes.Equal(again, request) {
		t.Errorf("the request was %q and is now %q: %v", request, again, err)
	}
	response, lamps := parttest.GoldenFrame(t, peer.FramePayloads).Payload, fsm.Stored{Placed: fsm.Placed{Bytes: 5, Sum: 353500459}}
	copies, err := decodeCopies(response, []fsm.Stored{lamps, lamps, lamps, lamps})
	if again := encodeCopies(copies); err != nil || !bytes.Equal(again, response) {
		t.Errorf("the response was %q and is now %q: %v", response, again, err)
	}
}
