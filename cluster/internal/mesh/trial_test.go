package mesh

import (
	"testing"

	"github.com/spoolraft/spoolraft/cluster/member"
)

func TestASmallPongDoesNotClearFailedTrials(t *testing.T) {
	m := &Mesh{contacts: map[member.ID]Contact{"b": {trials: trials{failed: trialsForAnError}}}}
	if m.SetView("b", View{}); !m.Unreached("b") {
		t.Error("the member counts as reached")
	}
}
