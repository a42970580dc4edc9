package cluster

import (
	"reflect"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestAnswers(t *testing.T) {
	a := fsm.QueryResult{Code: fsm.CodeOK, AppliedIndex: 7, Payload: "\xff\x00", Queues: []fsm.QueueStats{{QueueInfo: fsm.QueueInfo{Name: "q"}}}}
	got, err := decodeQueryResult(encodeQueryResult(a))
	if err != nil || !reflect.DeepEqual(got, a) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := decodeQueryResult(nil); err != fsm.ErrNoLeader {
		t.Errorf("an empty answer: %v", err)
	}
}

func TestNames(t *testing.T) {
	if s, q, err := decodeNames(appendNames(nil, "spool", "queue")); s != "spool" || q != "queue" || err != nil {
		t.Errorf("%q %q %v", s, q, err)
	}
	for _, bad := range [][]byte{nil, {1}, appendNames(nil, "a"), appendNames(nil, "a", "b", "c"), appendNames(nil, "a", "no/name"), {200, 'a'}} {
		if _, _, err := decodeNames(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

// No decoder may panic or hang, whatever the payload contains.
func FuzzReadsAndWaits(f *testing.F) {
	f.Add(appendNames(nil, "default", "q"))
	f.Add(encodeQueryResult(fsm.QueryResult{Payload: "x"}))
	f.Fuzz(func(t *testing.T, payload []byte) {
		_, _ = decodeQueryResult(payload)
		_, _, _ = decodeNames(payload)
		_, _ = decodeLongPoll(peer.Frame{Type: peer.FrameKeyedWait, Payload: payload})
	})
}
