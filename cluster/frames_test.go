package cluster

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

func FuzzFrame(f *testing.F) {
	cmd := keyed("q", "k", "x")
	for typ, payload := range map[peer.FrameType][]byte{
		peer.FramePing:    []byte("{}"),
		peer.FrameWait:    appendNames(nil, "default", "q"),
		peer.FrameConfirm: make([]byte, 8),
		peer.FrameResults: appendResults(nil, 0, []fsm.Outcome{{Result: fsm.Result{Code: 1}}, {Err: errNotLeader}}),
		peer.FramePropose: appendProposal(nil, []*item{{cmd: &cmd}, {cmd: &cmd, call: callID{number: 300}}}),
	} {
		f.Add(peer.Frame{Type: typ, ID: 1, Payload: payload}.Append(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		x, err := peer.ReadFrame(bytes.NewReader(data))
		if err != nil {
			return
		}
		// No decoder may panic or hang, whatever the payload contains.
		_, _, _ = decodeResults(x.Payload)
		if runs, cmds, err := decodeProposal(x.Payload); err == nil && len(runs) > len(cmds) {
			t.Errorf("%d runs of %d commands", len(runs), len(cmds))
		}
		_, _, _ = decodeTraces(x.Payload)
		_, _ = decodeAnswer(x.Payload)
		_, _, _ = decodeNames(x.Payload)
		_, _ = decodeUint64(x.Payload)
	})
}

func TestResults(t *testing.T) {
	outs := []fsm.Outcome{
		{Result: fsm.Result{Code: fsm.CodeOK, ID: fsm.MessageID{Queue: 1, Message: 2}, Payload: strings.Repeat("p", peer.ChunkBytes)}},
		{Err: errNotLeader}, {Err: errBusy}, {Err: unknown("x")},
		{Result: fsm.Result{Code: fsm.CodeDedupInFlight}}, {Err: fsm.ErrClosed},
	}
	got := make([]fsm.Outcome, len(outs))
	frames := 0
	splitResults(outs, func(first int, part []fsm.Outcome) {
		frames++
		from, back, err := decodeResults(appendResults(nil, first, part))
		if err != nil || from != first || len(back) != len(part) {
			t.Fatalf("part at %d: %d outcomes at %d, %v", first, len(back), from, err)
		}
		copy(got[first:], back)
	})
	if frames != 2 {
		t.Errorf("%d frames", frames)
	}
	for i := range outs {
		if !reflect.DeepEqual(got[i].Result, outs[i].Result) || (got[i].Err == nil) != (outs[i].Err == nil) {
			t.Errorf("outcome %d: %v", i, got[i].Err)
		}
	}
	if got[5].Err != errNotLeader {
		t.Errorf("a node that closes applied nothing: %v", got[5].Err)
	}
}

func TestAnswers(t *testing.T) {
	a := fsm.Answer{Code: fsm.CodeOK, AppliedIndex: 7, Payload: "\xff\x00", Queues: []fsm.QueueStats{{QueueInfo: fsm.QueueInfo{Name: "q"}}}}
	got, err := decodeAnswer(encodeAnswer(a))
	if err != nil || !reflect.DeepEqual(got, a) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := decodeAnswer(nil); err != errNotLeader {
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

func TestProposals(t *testing.T) {
	var items []*item
	for _, call := range []uint64{0, 0, 7, 7, 7, 300, 0} {
		cmd := keyed("q", key(len(items)), "x")
		items = append(items, &item{cmd: &cmd, call: callID{number: call}})
	}
	data := appendProposal(nil, items)
	runs, cmds, err := decodeProposal(data)
	if want := []callRun{{2, 0}, {3, 7}, {1, 300}, {1, 0}}; err != nil || !reflect.DeepEqual(runs, want) {
		t.Errorf("runs %v, %v; want %v", runs, err, want)
	}
	for i := range cmds {
		if !reflect.DeepEqual(cmds[i], *items[i].cmd) {
			t.Errorf("command %d: %+v", i, cmds[i])
		}
	}
	for end := range data {
		if _, _, err := decodeProposal(data[:end]); err == nil {
			t.Errorf("%d of %d bytes were taken", end, len(data))
		}
	}
	for what, bad := range map[string][]byte{
		"no commands":        {0, 0},
		"fewer than in runs": appendProposal([]byte{1, 0}, items),
		"more than in runs":  data[2:],
	} {
		if _, _, err := decodeProposal(bad); err == nil {
			t.Errorf("%s: taken", what)
		}
	}
}
