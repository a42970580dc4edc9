package membership

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/meeting"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestJudge(t *testing.T) {
	a, b, c := announced("a", nil), announced("b", nil), announced("c", nil)
	all := []member.ID{a.ID(), b.ID(), c.ID()}
	bootstrapped := func(p *discovery.Peer) { p.HasState, p.ClusterID = true, member.ClusterOf(all) }
	foreign := func(p *discovery.Peer) { p.HasState, p.ClusterID = true, "0123456789abcdef" }
	namesake := func(change func(*discovery.Peer)) discovery.Peer {
		return announced("a", func(p *discovery.Peer) { p.InstanceID = strings.Repeat("f", 16); change(p) })
	}
	tests := []struct {
		name       string
		others     []discovery.Peer
		bootstraps bool
		warn       bool
	}{
		{"alone", nil, false, false},
		{"two of three", []discovery.Peer{b}, false, false},
		{"three of three", []discovery.Peer{c, b}, true, false},
		{"one too many", []discovery.Peer{b, c, announced("d", nil)}, false, true},
		{"another expectation", []discovery.Peer{b, announced("c", func(p *discovery.Peer) { p.Expect = 5 })}, false, true},
		{"another version", []discovery.Peer{b, announced("c", func(p *discovery.Peer) { p.Version++ })}, false, true},
		{"a release below the floor", []discovery.Peer{b, announced("c", func(p *discovery.Peer) { p.Knows = fsm.MinVersion - 1 })}, false, true},
		{"a namesake", []discovery.Peer{b, namesake(func(*discovery.Peer) {})}, false, true},
		{"bootstrapped by the others", []discovery.Peer{announced("b", bootstrapped), announced("c", bootstrapped)}, true, false},
		{"bootstrapped by one, the other is still waiting", []discovery.Peer{announced("b", bootstrapped), c}, true, false},
		{"bootstrapped by one, the other is away", []discovery.Peer{announced("b", bootstrapped)}, false, false},
		{"a foreign cluster", []discovery.Peer{announced("b", foreign), announced("c", foreign)}, false, false},
		{"a cluster that had a namesake", []discovery.Peer{announced("b", foreign), namesake(foreign)}, false, false},
		{"a cluster and others that wait", []discovery.Peer{announced("b", foreign), c, announced("d", nil)}, false, false},
		{"two clusters", []discovery.Peer{announced("b", foreign), announced("c", bootstrapped)}, false, true},
		{"bootstrapped, and another node is waiting", []discovery.Peer{announced("b", bootstrapped), c, announced("d", nil)}, true, false},
	}
	for _, tt := range tests {
		v := judge(a, tt.others, fsm.MinVersion)
		if (len(v.initialMembers) > 0) != tt.bootstraps || v.warn != tt.warn || (!tt.bootstraps && v.why == "" && v.join == "") {
			t.Errorf("%s: %+v", tt.name, v)
		}
		if seen := len(tt.others) > 0 && tt.others[0].ClusterID != ""; (v.join != "") != (seen && !tt.bootstraps && !tt.warn) {
			t.Errorf("%s: %+v", tt.name, v)
		}
		if tt.bootstraps && !slices.Equal(v.initialMembers, all) {
			t.Errorf("%s: initial members %v", tt.name, v.initialMembers)
		}
	}
}

// Five nodes start at once, and each expects a cluster of three. Different groups of three could bootstrap
// separate clusters, so no node bootstraps.
func TestTooManyNodesPreventBootstrap(t *testing.T) {
	v := judge(announced("a", nil), []discovery.Peer{announced("b", nil), announced("c", nil), announced("d", nil), announced("e", nil)}, fsm.MinVersion)
	if v.initialMembers != nil || !v.warn || !strings.Contains(v.why, "--expect 5") {
		t.Errorf("%+v", v)
	}
}

func TestRelevantPeers(t *testing.T) {
	in := func(cluster string, seed bool) func(*discovery.Peer) {
		return func(p *discovery.Peer) { p.ClusterID, p.HasState, p.Seed = cluster, true, seed }
	}
	waits := announced("w", func(p *discovery.Peer) { p.Expect = 5 })
	for _, tt := range []struct {
		name   string
		others []discovery.Peer
		want   string // the ids of the peers that are joinable, or the reason for waiting
	}{
		{"one cluster, not at the addresses", []discovery.Peer{announced("b", in("1", false)), announced("c", nil)}, "bc"},
		{"one of two is meant", []discovery.Peer{announced("b", in("1", true)), announced("c", in("1", false)), announced("x", in("2", false))}, "bc"},
		{"both are meant", []discovery.Peer{announced("b", in("1", true)), announced("c", in("1", false)), announced("x", in("2", true))}, "b, c of the cluster 1 and x of the cluster 2"},
		{"none is meant", []discovery.Peer{announced("x", in("2", false)), announced("b", in("1", false))}, "b of the cluster 1 and x of the cluster 2"},
		{"a node waits to bootstrap another", []discovery.Peer{announced("b", in("1", false)), waits}, "b"},
		{"no cluster yet", []discovery.Peer{announced("b", nil), waits}, "bw"},
	} {
		left, got := meeting.View{Self: announced("a", nil), Peers: tt.others}.Joinable()
		for _, p := range left {
			got += p.NodeID
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestAnEmptyNodeIgnoresWaitingData(t *testing.T) {
	self := discovery.Peer{NodeID: "a", InstanceID: "1", Expect: 2}
	waiting := discovery.Peer{NodeID: "b", ClusterID: "new", HasState: true, Seed: true, Phase: discovery.Waiting}
	if v := judge(self, []discovery.Peer{waiting, {NodeID: "c", Expect: 2}}, fsm.MinVersion); v.why == "" || v.join != "" {
		t.Errorf("beside another empty node: %+v", v)
	}
	if v := judge(self, []discovery.Peer{waiting, {NodeID: "c", ClusterID: "old", HasState: true, Seed: true}}, fsm.MinVersion); v.join != "old" {
		t.Errorf("beside a running cluster: %+v", v)
	}
}

func announced(id string, change func(*discovery.Peer)) discovery.Peer {
	p := discovery.Peer{NodeID: id, InstanceID: strings.Repeat(id, 16)[:16], Expect: 3, Version: peer.ProtocolVersion, Knows: fsm.LastVersion}
	if change != nil {
		change(&p)
	}
	return p
}
