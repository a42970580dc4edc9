package cluster

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

// This version must read the frames of earlier versions, because old and new nodes run together during an
// upgrade. A frame's JSON document may gain fields, but any other change needs a new frame type (see
// [peer.Link.Supports]). The golden file has one frame of each type, as the release that introduced the
// type wrote it. Existing lines of that file never change.
func TestFramesOfEarlierVersions(t *testing.T) {
	data, err := os.ReadFile("testdata/frames.golden")
	if err != nil {
		t.Fatal(err)
	}
	next := peer.FramePropose
	for line := range strings.Lines(string(data)) {
		name, quoted, _ := strings.Cut(strings.TrimSpace(line), ": ")
		text, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if name == "preamble" {
			p, err := peer.ReadPreamble(strings.NewReader(text))
			if err != nil || string(p.Bytes()) != text || p.Check(p.To, p.Cluster) != peer.Admitted {
				t.Errorf("the preamble became %+v, %v", p, err)
			}
			continue
		}
		f, err := peer.ReadFrame(strings.NewReader(text))
		if err != nil || f.Type != next {
			t.Fatalf("%s: type %d, want %d, %v", name, f.Type, next, err)
		}
		next++
		if document := documentOf(f.Type); document != nil {
			r := json.NewDecoder(bytes.NewReader(f.Payload))
			r.DisallowUnknownFields()
			if err := r.Decode(document); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		} else if slices.Contains(testedElsewhere, f.Type) {
			continue
		} else if again := rewritten(t, f); !bytes.Equal(again, f.Payload) {
			t.Errorf("%s was %q and is now %q", name, f.Payload, again)
		}
	}
	if next != peer.LastFrameType+1 {
		t.Errorf("the file has no frame of type %d", next)
	}
}

// Packages propose, repair and leadership encode these frame types, so their tests compare them with
// the golden file.
var testedElsewhere = []peer.FrameType{
	peer.FramePropose, peer.FrameTracedPropose, peer.FrameResults, peer.FrameConfirm, peer.FrameTerm, peer.FrameFetch, peer.FramePayloads,
	peer.FramePosition,
}

// documentOf returns a value for decoding a frame type's JSON, or nil if the type does not
// carry JSON.
func documentOf(typ peer.FrameType) any {
	switch typ {
	case peer.FrameRead:
		return new(fsm.Query)
	case peer.FramePing, peer.FramePong:
		return new(mesh.Status)
	case peer.FrameJoin:
		return new(membership.JoinRequest)
	case peer.FrameJoinResponse:
		return new(membership.JoinResponse)
	case peer.FrameAdmin:
		return new(adminRequest)
	case peer.FrameAdminResponse:
		return new(adminResponse)
	}
	return nil
}

// rewritten decodes a payload as its receiver would, and encodes it again.
func rewritten(t *testing.T, f peer.Frame) (again []byte) {
	t.Helper()
	var err error
	switch f.Type {
	case peer.FrameQueryResult:
		a, bad := decodeQueryResult(f.Payload)
		if a.AppliedIndex != 7 || a.Queues[0].Settings.LeaseTimeoutSeconds != 30 || a.Payload != "lamps\xff" {
			t.Errorf("the answer became %+v", a)
		}
		again, err = f.Payload, bad
	case peer.FrameWait, peer.FrameKeyedWait:
		poll, bad := decodeLongPoll(f)
		_, again = poll.encode()
		err = bad
	case peer.FrameWoken, peer.FrameForget, peer.FrameCanvass: // These carry only a flag or nothing.
		again = f.Payload
	default:
		t.Fatalf("say how frames of type %d are read", f.Type)
	}
	if err != nil {
		t.Errorf("type %d: %v", f.Type, err)
	}
	return again
}
