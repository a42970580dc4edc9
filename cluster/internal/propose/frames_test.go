package propose

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

func FuzzFrame(f *testing.F) {
	cmd := keyed("q", "k", "x")
	for typ, payload := range map[peer.FrameType][]byte{
		peer.FramePing:    []byte("{}"),
		peer.FrameConfirm: make([]byte, 8),
		peer.FrameResults: appendResults(nil, 0, []fsm.Outcome{{Result: fsm.Result{Code: 1}}, {Err: fsm.ErrNoLeader}}),
		peer.FramePropose: appendProposal(nil, []*Item{{cmd: &cmd}, {cmd: &cmd, call: CallID{number: 300}}}),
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
		if runs, cmds, err := proposalOf(x.Payload); err == nil && len(runs) > len(cmds) {
			t.Errorf("%d runs of %d commands", len(runs), len(cmds))
		}
		_, _, _ = decodeTraces(x.Payload)
		_, _ = decodeUint64(x.Payload)
	})
}

func TestResults(t *testing.T) {
	outs := []fsm.Outcome{
		{Result: fsm.Result{Code: fsm.CodeOK, ID: fsm.MessageID{Queue: 1, Message: 2}, Payload: strings.Repeat("p", peer.ChunkBytes)}},
		{Err: fsm.ErrNoLeader}, {Err: ErrBusy}, {Err: Unknown("x")},
		{Result: fsm.Result{Code: fsm.CodeDedupInFlight}}, {Err: fsm.ErrClosed},
	}
	got := make([]fsm.Outcome, len(outs))
	frames := 0
	splitResults(outs, func(first int, part []fsm.Outcome, _ int) {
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
	if got[5].Err != fsm.ErrNoLeader {
		t.Errorf("a node that closes applied nothing: %v", got[5].Err)
	}
}

func TestProposals(t *testing.T) {
	var items []*Item
	for _, call := range []uint64{0, 0, 7, 7, 7, 300, 0} {
		cmd := keyed("q", key(len(items)), "x")
		items = append(items, &Item{cmd: &cmd, call: CallID{number: call}})
	}
	data := appendProposal(nil, items)
	runs, cmds, err := proposalOf(data)
	if want := []callRun{{2, 0}, {3, 7}, {1, 300}, {1, 0}}; err != nil || !reflect.DeepEqual(runs, want) {
		t.Errorf("runs %v, %v; want %v", runs, err, want)
	}
	for i := range cmds {
		if !reflect.DeepEqual(cmds[i], *items[i].cmd) {
			t.Errorf("command %d: %+v", i, cmds[i])
		}
	}
	for end := range data {
		if _, _, err := proposalOf(data[:end]); err == nil {
			t.Errorf("%d of %d bytes were accepted", end, len(data))
		}
	}
	for what, bad := range map[string][]byte{
		"no commands":        {0, 0},
		"fewer than in runs": appendProposal([]byte{1, 0}, items),
		"more than in runs":  data[2:],
	} {
		if _, _, err := proposalOf(bad); err == nil {
			t.Errorf("%s: accepted", what)
		}
	}
}

// This version must read the frames of earlier versions, and encode the same contents to the same bytes.
func TestFramesOfEarlierVersions(t *testing.T) {
	for _, typ := range []peer.FrameType{peer.FramePropose, peer.FrameTracedPropose, peer.FrameResults, peer.FrameConfirm, peer.FrameTerm} {
		f := parttest.GoldenFrame(t, typ)
		if again, err := rewritten(f); err != nil || !bytes.Equal(again, f.Payload) {
			t.Errorf("type %d was %q and is now %q: %v", typ, f.Payload, again, err)
		}
	}
}

// rewritten decodes a payload as its receiver would, and encodes it again.
func rewritten(f peer.Frame) (again []byte, err error) {
	switch f.Type {
	case peer.FrameResults:
		first, outs, err := decodeResults(f.Payload)
		return appendResults(nil, first, outs), err
	case peer.FrameConfirm, peer.FrameTerm:
		term, err := decodeUint64(f.Payload)
		return binary.BigEndian.AppendUint64(nil, term), err
	case peer.FrameTracedPropose:
		var ts Traces
		if ts, f.Payload, err = decodeTraces(f.Payload); err != nil {
			return nil, err
		}
		again = appendTraces(nil, ts)
	}
	runs, cmds, err := proposalOf(f.Payload)
	if err != nil {
		return nil, err
	}
	var items []*Item
	for _, run := range runs {
		for range run.commands {
			items = append(items, &Item{cmd: &cmds[len(items)], call: CallID{number: run.call}})
		}
	}
	return appendProposal(again, items), nil
}

func proposalOf(data []byte) ([]callRun, []fsm.Command, error) {
	var b fsm.Batch
	runs, err := decodeProposal(&b, data)
	return runs, b.Commands, err
}
