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

func TestABrokenLinkIsNotWell(t *testing.T) {
	up := client.Node{Role: client.RoleVoter, Reachable: true}
	o := client.Cluster{ClusterID: "c1", Healthy: true, Voters: 3, Well: 3, Nodes: []client.Node{up, up, up}, Warnings: []string{"n2 cannot connect to n3"}}
	if allHealthy(o) || problems(o) != o.Warnings[0] || !strings.Contains(describe(o), "not all is well") {
		t.Errorf("%s Healthy: %v. Problems: %s", describe(o), allHealthy(o), problems(o))
	}
	if o.MayFail = 1; !allHealthy(o) {
		t.Error("a warning alone holds up --wait")
	}
}

func TestARefusedFileIsNotWell(t *testing.T) {
	o := client.Cluster{ClusterID: "c1", Healthy: true, Voters: 1, Well: 1, Nodes: make([]client.Node, 1), Warnings: []string{"n1 cannot apply these queue files: a.yaml"}}
	if !strings.Contains(describe(o), "not all is well") || !allHealthy(o) {
		t.Errorf("%s A rollout may continue: %v", describe(o), allHealthy(o))
	}
}
