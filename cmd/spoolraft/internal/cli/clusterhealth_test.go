package cli

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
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
	o := client.Cluster{ClusterID: "c1", Healthy: true, Voters: 3, Well: 3, Nodes: []client.Node{up, up, up}, WarningDetails: []client.Warning{{Kind: "link_down", Text: "n2 cannot connect to n3"}}}
	if allHealthy(o) || problems(o) != o.WarningDetails[0].Text || !strings.Contains(describe(o), "not all is well") {
		t.Errorf("%s Healthy: %v. Problems: %s", describe(o), allHealthy(o), problems(o))
	}
	if o.MayFail = 1; !allHealthy(o) {
		t.Error("a warning alone holds up --wait")
	}
}

func TestARefusedFileIsNotWell(t *testing.T) {
	o := client.Cluster{ClusterID: "c1", Healthy: true, Voters: 1, Well: 1, Nodes: make([]client.Node, 1), WarningDetails: []client.Warning{{Kind: "queue_files_refused", Text: "a.yaml"}}}
	if !strings.Contains(describe(o), "not all is well") || !allHealthy(o) {
		t.Errorf("%s A rollout may continue: %v", describe(o), allHealthy(o))
	}
}

func TestOnlyTheKindOfAWarningDecides(t *testing.T) {
	for _, c := range []struct {
		warnings, summary string
		code              int
	}{
		{`"warningDetails":[{"kind":"upgrade_held","text":"split brain: words"}]`, "is well", exit.Done},
		{`"warningDetails":[{"kind":"backup_late","text":"words"}]`, "is well", exit.Done},
		{`"warningDetails":[{"kind":"node_full","text":"words"}]`, "not all is well", exit.Done},
		{`"warningDetails":[{"kind":"split_brain","text":"words"}]`, "not all is well", exit.Failed},
		{`"warningDetails":[{"kind":"unknown","text":"words"}]`, "read its warnings", exit.Done},
		{`"warnings":["the upgrade is held: words"]`, "read its warnings", exit.Done}, // from a node of 0.11.0
	} {
		address := serveStatus(t, reply{status: 200, body: "{" + c.warnings + "," + three.body[1:]}, new(atomic.Int32))
		got := runAlone("", []string{"cluster", "status", "--wait", "1s", "--key", "secret", "--api", address})
		if got.code != c.code || !strings.Contains(got.stdout, c.summary) || !strings.Contains(got.stdout, "words.\n") {
			t.Errorf("%s: got %+v, want exit code %d and %q", c.warnings, got, c.code, c.summary)
		}
	}
}
