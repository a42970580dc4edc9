package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

func TestAVoterThatIsBehindCountsAsReached(t *testing.T) {
	got := describe(client.Cluster{ClusterID: "c1", Voters: 3, Well: 1, Nodes: []client.Node{
		{Role: client.RoleVoter, Reachable: true},
		{Role: client.RoleVoter, Reachable: true, Behind: "applying"},
		{Role: client.RoleVoter},
		{Role: client.RoleNonVoter, Reachable: true},
	}})
	if !strings.Contains(got, "reaches 2 of 3 voters") {
		t.Error(got)
	}
}
