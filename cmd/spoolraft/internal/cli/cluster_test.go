package cli

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// nodeJSON returns the status of a node that is either healthy or unreachable for a minute.
func nodeJSON(n int, role string, healthy bool) string {
	if !healthy {
		return fmt.Sprintf(`{"name":"n%d","instance":"%016x","role":%q,"reachable":false,"lastContactMs":61200,"peerAddress":"10.0.0.%d:7000",`+
			`"lagEntries":0,"clockOffsetMs":0,"diverged":false,"diskFull":false}`, n, n, role, n)
	}
	return fmt.Sprintf(`{"name":"n%[1]d","instance":"%016[1]x","role":%[2]q,"reachable":true,"lastContactMs":120,"peerAddress":"10.0.0.%[1]d:7000",`+
		`"apiAddress":"10.0.0.%[1]d:8080","gossipAddress":"10.0.0.%[1]d:7946","version":"v1.0.0","appliedIndex":120,"commitIndex":120,`+
		`"lagEntries":%[1]d,"clockOffsetMs":-2,"stateIndex":120,"stateHash":"9be04f6d8a7c2b1e","diverged":false,"diskFull":false,`+
		`"memoryBytes":1000,"memoryUsedBytes":%[1]d00,"diskBytes":2000,"diskFreeBytes":500}`, n, role)
}

// clusterReply returns the status of a cluster. If led is true, the leader is n1. Otherwise there is no
// leader.
func clusterReply(led bool, voters, healthy int, nodes ...string) reply {
	leader, mayFail := "", 0
	if led {
		leader, mayFail = `"leader":"n1",`, healthy-(voters/2+1)
	}
	return reply{status: 200, body: fmt.Sprintf(`{"clusterId":"c1","term":7,%s"seenBy":"n1","voters":%d,"votersWell":%d,"healthy":%v,"mayFail":%d,"nodes":[%s]}`,
		leader, voters, healthy, led, mayFail, strings.Join(nodes, ","))}
}

var (
	three = clusterReply(true, 3, 3, nodeJSON(1, "leader", true), nodeJSON(2, "voter", true), nodeJSON(3, "voter", true))
	// twoOfThree is a three-node cluster in which n3 is unreachable.
	twoOfThree = clusterReply(true, 3, 2, nodeJSON(1, "leader", true), nodeJSON(2, "voter", true), nodeJSON(3, "voter", false))
	one        = clusterReply(true, 1, 1, nodeJSON(1, "leader", true))
	two        = clusterReply(true, 2, 2, nodeJSON(1, "leader", true), nodeJSON(2, "voter", true))
	noLeader   = clusterReply(false, 3, 1, nodeJSON(1, "voter", true), nodeJSON(2, "voter", false), nodeJSON(3, "voter", false))
	joining    = clusterReply(true, 3, 3, nodeJSON(1, "leader", true), nodeJSON(2, "voter", true), nodeJSON(3, "voter", true), nodeJSON(4, "joining", true))
	catchingUp = clusterReply(true, 3, 3, nodeJSON(1, "leader", true), nodeJSON(2, "voter", true), nodeJSON(3, "voter", true), nodeJSON(4, "non-voter", true))
	// replaced is a cluster in which a new node named n3 is replacing the dead n3.
	replaced = clusterReply(true, 3, 2, nodeJSON(1, "leader", true), nodeJSON(2, "voter", true), nodeJSON(3, "voter", false),
		strings.Replace(nodeJSON(4, "non-voter", true), `"n4"`, `"n3"`, 1))
	four = clusterReply(true, 4, 4, nodeJSON(1, "leader", true), nodeJSON(2, "voter", true), nodeJSON(3, "voter", true), nodeJSON(4, "voter", true))
)

// TestClusterOutput pins the requests and output of the cluster commands.
func TestClusterOutput(t *testing.T) {
	tests := []struct {
		name    string
		args    string
		replies []reply
	}{
		{"cluster-status", "cluster status", []reply{three}},
		{"cluster-status-json", "cluster status --json", []reply{two}},
		{"cluster-status-dead", "cluster status", []reply{twoOfThree}},
		{"cluster-status-joining", "cluster status", []reply{catchingUp}},
		{"cluster-status-wait", "cluster status --wait 10s", []reply{twoOfThree, {status: 502}, three}},
		{"cluster-remove", "cluster remove n3", []reply{three, {status: 204}, two}},
		{"cluster-remove-json", "cluster remove n3 --json", []reply{three, {status: 204}, two}},
		{"cluster-remove-instance", "cluster remove n3 --instance 0000000000000003", []reply{{status: 204}, two}},
		{"cluster-remove-asked", "cluster remove n3", []reply{three, {status: 204}, {status: 502}}},
		{"cluster-remove-replaced", "cluster remove n3", []reply{replaced, {status: 204}, three}},
		{"cluster-remove-unknown", "cluster remove n3", []reply{three, refusal(500, "operation_unconfirmed"), noLeader, two}},
		{"cluster-transfer", "cluster transfer n2", []reply{{status: 200, body: `{"leader":"n2"}`}}},
		{"cluster-transfer-any", "cluster transfer --json", []reply{{status: 200, body: `{"leader":"n2"}`}}},
		{"cluster-add", "cluster add n4", []reply{three, three, joining, catchingUp, four}},
		{"cluster-add-how", "cluster add n3 --wait 0", []reply{twoOfThree}},
		{"cluster-add-second", "cluster add n2 --wait 0", []reply{one}},
		{"cluster-add-private", "cluster add n2 --wait 0", []reply{{status: 200, body: strings.ReplaceAll(one.body, "10.0.0.1", "127.0.0.1")}}},
		{"cluster-add-there", "cluster add n3 --json", []reply{three}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, requests := run(t, "", strings.Fields(tt.args), tt.replies...)
			if got.code != exit.Done {
				t.Fatalf("exit code %d, stderr %q", got.code, got.stderr)
			}
			golden(t, tt.name, transcript(tt.args, requests, got))
		})
	}
}

// TestClusterExitCodes checks the exit codes for an unhealthy cluster and for changes that
// failed.
func TestClusterExitCodes(t *testing.T) {
	tests := []struct {
		name     string
		args     string
		replies  []reply
		code     int
		requests int // -1 allows any number
		stderr   string
	}{
		{"no majority", "cluster status", []reply{noLeader}, exit.Failed, 1, "n1 knows no leader, n2 is not heard of for 1m1s"},
		{"no majority, as JSON", "cluster status --json", []reply{noLeader}, exit.Failed, 1, "no healthy quorum"},
		{"no majority, and where to read on", "cluster status", []reply{noLeader}, exit.Failed, 1, "docs/operations/recovery.md"},
		{"a split", "cluster status", []reply{{status: 200, body: `{"warningDetails":[{"kind":"split_brain","text":"split brain: c2"}],` + three.body[1:]}}, exit.Failed, 1, "split brain: c2"},
		{"one dead for long", "cluster status --wait 1s", []reply{twoOfThree}, exit.Failed, -1, "n3 is not heard of"},
		{"a leader that begins", "cluster status", []reply{{status: 200, body: `{"clusterId":"c1","leader":"n1","nodes":[` + nodeJSON(1, "leader", true) + `]}`}}, exit.Failed, 1, "the leader is not serving yet"},
		{"nobody listens", "cluster status --api " + parts.RefusingURL(t), nil, exit.Failed, 0, "connection refused. Start the server, or specify another node with --api"},
		{"no such call", "cluster status", []reply{refusal(404, "")}, exit.Refused, 1, "The server says so"},
		{"no right", "cluster status --wait 10s", []reply{{status: 403, body: `{"message":"No."}`}}, exit.Refused, 1, "No"},
		{"remove nobody", "cluster remove n9", []reply{three, refusal(404, "node_not_found")}, exit.Refused, 2, "node_not_found"},
		{"remove too many", "cluster remove n2", []reply{twoOfThree, refusal(409, "no_majority_left")}, exit.Refused, 2, "no_majority_left"},
		{"remove without a leader", "cluster remove n2", []reply{noLeader, refusal(503, "")}, exit.Refused, 2, "The server says so"},
		{"remove, lost for good", "cluster remove n3 --timeout 1", []reply{three, refusal(500, "operation_unconfirmed"), three}, exit.Unknown, -1, "operation_unconfirmed"},
		{"transfer to nobody", "cluster transfer n9", []reply{refusal(404, "node_not_found")}, exit.Refused, 1, "node_not_found"},
		{"transfer, unknown", "cluster transfer", []reply{refusal(500, "operation_unconfirmed")}, exit.Unknown, 1, "cluster status"},
		{"add, nobody comes", "cluster add n4 --wait 1s", []reply{three}, exit.Failed, -1, "n4 is not a voter after 1s: n4 has not joined yet"},
		{"add, in a split", "cluster add n4 --wait 1s", []reply{{status: 200, body: `{"warningDetails":[{"kind":"split_brain","text":"split brain: c2"}],` + three.body[1:]}}, exit.Failed, -1, "waiting: n4 has not joined yet, and may belong to a second cluster"},
		{"add, no answer at first", "cluster add n3", []reply{refusal(500, "operation_unconfirmed"), three, three}, 0, 3, "waiting: "},
		{"add, no answer and no wait", "cluster add n3 --wait 0", []reply{refusal(500, "operation_unconfirmed")}, exit.Failed, 1, "operation_unconfirmed"},
		{"add, the new node answers first", "cluster add n2", []reply{clusterReply(false, 0, 0, nodeJSON(2, "joining", true)), two}, 0, 3, "n2 is waiting to join"},
		{"add, the new node answers alone", "cluster add n2 --wait 0", []reply{clusterReply(false, 0, 0, nodeJSON(2, "joining", true))}, exit.Failed, 1, "no cluster that n2 could join"},
		{"add, the key cannot be checked", "cluster add n3", []reply{refusal(503, ""), three}, exit.Refused, 1, "use an admin key from the nodes' key file"},
		{"the key cannot be checked", "cluster status --wait 1m", []reply{refusal(503, ""), three}, exit.Refused, 1, "use an admin key from the nodes' key file"},
		{"unavailable and no wait", "cluster status", []reply{refusal(503, "")}, exit.Refused, 1, "The server says so"},
		{"add to dev", "cluster add n4", []reply{{status: 200, body: `{"healthy":true,"nodes":[{"name":"n1"}]}`}}, exit.Failed, 1, "spoolraft dev"},
		{"remove what", "cluster remove", nil, exit.Usage, 0, "spoolraft cluster remove NODE"},
		{"transfer to two", "cluster transfer a b", nil, exit.Usage, 0, "spoolraft cluster transfer [NODE]"},
		{"reinstate nothing", "cluster reinstate", nil, exit.Usage, 0, "--data"},
		{"reinstate nowhere", "cluster reinstate --data /no/such/directory", nil, exit.Failed, 0, "not a data directory"},
		{"recover nothing", "cluster recover", nil, exit.Usage, 0, "--data"},
		{"recover to nowhere", "cluster recover --data d --into= --accept-data-loss", nil, exit.Usage, 0, "--into"},
		{"recover from nowhere", "cluster recover --data /no/such/directory", nil, exit.Failed, 0, "not a readable directory"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, requests := run(t, "", strings.Fields(tt.args), tt.replies...)
			if got.code != tt.code || !strings.Contains(got.stderr, tt.stderr) {
				t.Errorf("exit code %d, want %d; stderr %q", got.code, tt.code, got.stderr)
			}
			if tt.requests >= 0 && len(requests) != tt.requests {
				t.Errorf("%d requests, want %d", len(requests), tt.requests)
			}
		})
	}
}

func TestAWaitOutlastsAProxyWithoutNodes(t *testing.T) {
	got, _ := run(t, "", []string{"cluster", "status", "--wait", "1m"}, reply{status: 503, body: "No server is available."}, three)
	if got.code != exit.Done || strings.Contains(got.stderr, "key file") {
		t.Errorf("got %+v, want success without advice on keys", got)
	}
}

func TestTheStateNamesALackOfSpace(t *testing.T) {
	n := client.Node{Reachable: true, MissingPayloadBytes: 1 << 20, Full: "disk"}
	if got, want := stateOf(n), "catching up (1 MiB of payloads to go), short of disk space"; got != want {
		t.Errorf("the state is %q, want %q", got, want)
	}
}

func TestTwoClustersAtTheAddresses(t *testing.T) {
	serve := func(cluster string) string {
		server := httptest.NewServer(&fake{t: t, replies: []reply{{status: 200, body: strings.Replace(three.body, "c1", cluster, 1)}}})
		t.Cleanup(server.Close)
		return server.URL
	}
	for second, want := range map[string]int{"c1": exit.Done, "": exit.Done, "c2": exit.Failed} {
		for _, command := range []string{"cluster status", "cluster add n1"} {
			got := runAlone("", append(strings.Fields(command), "--key", "secret", "--api", serve("c1")+","+serve(second)))
			if got.code != want || want == exit.Failed && (!strings.Contains(got.stderr, "c2 answers at") || strings.Contains(got.stdout, "c1 is well")) {
				t.Errorf("%s beside %q: %+v", command, second, got)
			}
		}
	}
}

func TestANodeThatIsLeftOverIsNoSecondCluster(t *testing.T) {
	serve := func(cluster, warnings string) string {
		body := `{"warningDetails":[` + warnings + `],` + strings.Replace(three.body[1:], "c1", cluster, 1)
		server := httptest.NewServer(&fake{t: t, replies: []reply{{status: 200, body: body}}})
		t.Cleanup(server.Close)
		return server.URL
	}
	old := serve("c0", `{"kind":"split_brain","text":"c1"},{"kind":"left_over","text":"replaced"}`)
	rebuilt := serve("c1", `{"kind":"other_data_waits","text":"on n3"}`)
	for addresses, want := range map[string]int{old: exit.Failed, old + "," + rebuilt: exit.Done, rebuilt + "," + old: exit.Done} {
		for _, command := range []string{"cluster status", "cluster add n1"} {
			got := runAlone("", append(strings.Fields(command), "--key", "secret", "--api", addresses))
			if got.code != want || want == exit.Done && !strings.Contains(got.stdout, "c1 goes on, but not all is well") {
				t.Errorf("%s at %s: %+v", command, addresses, got)
			}
		}
	}
}
