package offline

import (
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
)

func TestARecoveryTakesOnlyAPossibleName(t *testing.T) {
	t.Setenv("SPOOLRAFT_NODE_ID", "n3")
	for _, c := range []struct{ stored, flag, want string }{
		{"n1", "", "n1"}, {"n1", "n1", "n1"}, {"n1", "n2", ""}, {"", "", "n3"}, {"", "n2", "n2"}, {"", "n", ""},
	} {
		r := &storage.Remains{NodeID: c.stored, Members: []string{"n1/a Voter", "n2/b Voter", "n3/c Voter"}}
		err := (&recoverFlags{data: t.TempDir(), nodeID: c.flag}).nameNode(r)
		if (err != nil) != (c.want == "") || err == nil && r.NodeID != c.want {
			t.Errorf("%+v gives %q: %v", c, r.NodeID, err)
		}
	}
}
