package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func announced(id string, change func(*discovery.Peer)) discovery.Peer {
	p := discovery.Peer{NodeID: id, InstanceID: strings.Repeat(id, 16)[:16], Expect: 3, Version: peer.ProtocolVersion}
	if change != nil {
		change(&p)
	}
	return p
}

// An initial member stops after it has decided to bootstrap, but before Raft starts. After a restart, it
// must finish the bootstrap.
func TestBootstrapResumesAfterARestart(t *testing.T) {
	virtual(t, func(t *testing.T) {
		dir := t.TempDir()
		id, err := storage.LoadIdentity(dir, "a")
		if err != nil {
			t.Fatal(err)
		}
		id.InitialMembers = []member.ID{id.MemberID()}
		id.ClusterID = member.ClusterOf(id.InitialMembers)
		if err := id.Save(dir); err != nil {
			t.Fatal(err)
		}
		n, err := Start(t.Context(), alone(dir, ""))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Shutdown(context.WithoutCancel(t.Context()))
		makeQueue(t, n, "q")
		if n.ClusterID() != id.ClusterID {
			t.Errorf("cluster %s, want %s", n.ClusterID(), id.ClusterID)
		}
	})
}

// identify writes a data directory that contains only a node's identity.
func (c *testCluster) identify(name, instance string) *storage.Identity {
	c.t.Helper()
	dir := filepath.Join(c.dir, name)
	id := &storage.Identity{Format: storage.FirstFormat, NodeID: name, InstanceID: instance}
	if err := errors.Join(durable.MakeDir(dir), id.Save(dir)); err != nil {
		c.t.Fatal(err)
	}
	return id
}

// Node "a" bootstraps a cluster of "a", "b" and "c" while the other two are down. Then only "b" starts, so
// the quorum needs its vote. Although "b" has no Raft state, it may vote, because it has never voted
// before.
func TestALateInitialMemberMayVote(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newUnstartedCluster(t, 3, nil)
		var initialMembers []member.ID
		for _, name := range c.names {
			initialMembers = append(initialMembers, c.identify(name, member.NewInstance()).MemberID())
		}
		a := c.identify("a", initialMembers[0].Instance())
		a.InitialMembers, a.ClusterID = initialMembers, member.ClusterOf(initialMembers)
		if err := a.Save(filepath.Join(c.dir, "a")); err != nil {
			t.Fatal(err)
		}
		c.start("a")
		b := c.start("b")
		makeQueue(t, b, "q")
		ready(t, b)
		c.start("c")
		c.votersAre(initialMembers...)
	})
}

// Node "b" restarts with a data directory that contains only its name and instance id, like a copy made
// before the bootstrap. It may have voted before it lost its state, so it must not vote again.
func TestAnInitialMemberThatLostItsStateMayNotVote(t *testing.T) {
	t.Parallel()
	for _, away := range []string{"", "c"} {
		runVirtual(t, "without "+away, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			knows(t, c.nodes["a"], c.nodes["b"])
			instance := c.nodes["b"].self.Instance()
			if away != "" {
				c.stop(away)
			}
			c.wipe("b")
			c.identify("b", instance)
			b := c.start("b")
			await.Until(t, "it is told why it has no vote", func() bool {
				err := b.Ready()
				return err != nil && strings.Contains(err.Error(), storage.RetiredOlder.Error())
			})
			if b.raft.Instance() != nil || b.ClusterID() != "" {
				t.Error("it takes part")
			}
		})
	}
}

func TestConfigIsChecked(t *testing.T) {
	good := func() Config { return Config{NodeID: "a", DataDir: "d", PeerListen: ":0"} }
	for want, spoil := range map[string]func(*Config){
		"node id":        func(c *Config) { c.NodeID = "a/b" },
		"data directory": func(c *Config) { c.DataDir = "" },
		"peer port":      func(c *Config) { c.PeerListen = "" },
		"log store":      func(c *Config) { c.LogStore = "paper" },
		"expected":       func(c *Config) { c.Expect = 100 },
	} {
		c := good()
		spoil(&c)
		if _, err := Start(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	c := good()
	if err := c.complete(); err != nil {
		t.Error(err)
	}
}
