package leadership

import (
	"bytes"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
)

func TestPositionKeepsItsEncoding(t *testing.T) {
	f := parttest.GoldenFrame(t, peer.FramePosition)
	if p, ok := decodePosition(f); !ok || p != (position{7, 258, true}) || !bytes.Equal(p.encode(), f.Payload) {
		t.Errorf("the position became %+v, %v", p, ok)
	}
	f.Payload = f.Payload[1:]
	if _, ok := decodePosition(f); ok {
		t.Error("a short position was accepted")
	}
}

func TestTally(t *testing.T) {
	type positions = map[member.ID]position
	lost, following := position{7, 100, true}, position{7, 100, false}
	for name, c := range map[string]struct {
		voters  int
		others  positions
		elected bool
		rivals  int
	}{
		"one of two":                   {2, nil, false, 0},
		"the other is old or silent":   {3, nil, false, 0},
		"the other has its leader":     {3, positions{"c": following}, false, 0},
		"two of three":                 {3, positions{"c": lost}, true, 0},
		"the other wins the tie":       {3, positions{"a": lost}, true, 1},
		"the other has a shorter log":  {3, positions{"a": {7, 99, true}}, true, 0},
		"the other has a longer log":   {3, positions{"c": {7, 101, true}}, false, 1},
		"two of four":                  {4, positions{"c": lost, "d": following}, false, 0},
		"two of five":                  {5, positions{"c": lost, "d": following, "e": following}, false, 0},
		"three of five":                {5, positions{"a": following, "c": lost, "d": lost}, true, 1},
		"another election has started": {5, positions{"c": lost, "d": lost, "e": {8, 100, true}}, false, 0},
	} {
		if elected, rivals := tally("b", lost, c.others, c.voters); elected != c.elected || rivals != c.rivals {
			t.Errorf("%s: elected is %v with %d rivals, want %v with %d", name, elected, rivals, c.elected, c.rivals)
		}
	}
}
