package mesh

import (
	"testing"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// A member reports in its own ping that it is out of memory. The leader therefore learns of the shortage
// without waiting for the member's next pong.
func TestAPingReportsCapacity(t *testing.T) {
	m := &Mesh{contacts: make(map[member.ID]Contact)}
	m.SetView("a", View{Status: Status{Applied: 7}})
	m.OnPing("a", &Status{Resources: Resources{Lacks: fsm.OnMemory}})
	if v, ok := m.View("a"); !ok || v.Lacks != fsm.OnMemory || v.Applied != 7 {
		t.Errorf("after its call a member is seen as %+v", v)
	}
}
