package cluster

import (
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// previous stands for the log version before the latest, and is the floor of the clusters in this file.
const previous = fsm.LastVersion - 1

// upgrading returns the configuration of a cluster whose old nodes support only the previous log version.
func upgrading(old func(name string) bool) func(string, *Config) {
	return func(name string, cfg *Config) {
		if cfg.tuning.minVersion = previous; old(name) {
			cfg.tuning.version = previous
		}
	}
}

// latestCommand returns a command that needs the latest log version.
func latestCommand() *fsm.Command {
	return &fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "x", Payload: "{}", Since: fsm.LastVersion}
}

func TestANodeThatCannotReadTheLogDoesNotJoin(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, upgrading(func(name string) bool { return name == "d" }))
		d := c.add("d")
		await.Until(t, "the node says why it is not added", func() bool {
			why := d.Ready()
			return why != nil && strings.Contains(why.Error(), "cannot read the cluster's log")
		})
	})
}

// A node must reject a command at once if an older member does not support it, instead of retrying until
// the member is upgraded. With this test's settings, the retries would last an hour.
func TestAnOlderMemberIsReportedAtOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(name string, cfg *Config) {
			cfg.tuning.leaderWait = time.Hour
			upgrading(func(name string) bool { return name == "c" })(name, cfg)
		})
		wantBehind := func(when string) {
			t.Helper()
			for _, n := range c.others("c") {
				_, err := n.Do(within(t), latestCommand())
				if behind, ok := errors.AsType[*fsm.BehindError](err); !ok || !slices.Contains(behind.Nodes, "c") {
					t.Fatalf("%s, at %s: %v", when, name(n), err)
				}
			}
		}
		wantBehind("with an older member")
		c.stop("c")
		c.leader()
		wantBehind("with that member down")
	})
}

// The last old node of a cluster is upgraded. The cluster adopts (switches to) the new log version once
// every node has recorded that version in its data directory.
func TestAdoption(t *testing.T) {
	virtual(t, func(t *testing.T) {
		old := true
		c := newCluster(t, 3, upgrading(func(name string) bool { return old && name == "c" }))
		noted := func(name string) fsm.Version {
			id, err := storage.LoadIdentity(filepath.Join(c.dir, name), name)
			if err != nil {
				t.Fatal(err)
			}
			return id.LogVersion
		}
		create := func(n *Node) error {
			_, err := n.Do(within(t), latestCommand())
			return err
		}
		wantBehind := func(when string) {
			t.Helper()
			for _, n := range c.others("c") {
				var behind *fsm.BehindError
				if err := create(n); !errors.As(err, &behind) || !slices.Equal(behind.Nodes, []string{"c"}) {
					t.Errorf("%s, at %s: %v", when, name(n), err)
				}
			}
		}
		wantBehind("with a node that refuses the command")
		var behind *fsm.BehindError
		if _, err := c.leader().batcher.Apply(*latestCommand()); !errors.As(err, &behind) {
			t.Errorf("a leader that proposes it by itself: %v", err)
		}
		c.stop("c")
		c.leader()
		wantBehind("with that node down")

		// Upgrade node "c", but keep it from recording the new version yet. A directory at the path of its
		// temporary identity file makes the write fail.
		old = false
		c.net.Isolate("c", "a", "b")
		c.start("c")
		obstacle := filepath.Join(c.dir, "c", storage.IdentityFile+".tmp")
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}
		c.net.Heal()
		await.Until(t, "the others have noted the version", func() bool { return noted("a") == fsm.LastVersion && noted("b") == fsm.LastVersion })
		for range 5 { // Give the leader several chances to adopt the new log version, which it must not do yet.
			before, _ := c.nodes["a"].mesh.View(c.nodes["c"].self)
			await.Until(t, "a hears of c again", func() bool {
				now, _ := c.nodes["a"].mesh.View(c.nodes["c"].self)
				return now.At.After(before.At)
			})
		}
		if v := c.nodes["a"].Rules(); v != previous {
			t.Errorf("version %d was adopted while an earlier program could start on the log of c", v)
		}
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "all have adopted the version", func() bool {
			return !slices.ContainsFunc(c.others(), func(n *Node) bool { return n.Rules() != fsm.LastVersion })
		})
		if noted("c") != fsm.LastVersion {
			t.Error("an earlier program could start on the log of c")
		}
		if err := create(c.nodes["c"]); err != nil {
			t.Errorf("with all upgraded: %v", err)
		}
		c.stop("c")
		if err := create(c.nodes["a"]); err != nil {
			t.Errorf("with a member down: %v", err)
		}
	})
}

// In a new cluster, the latest features work from the first entry on.
func TestANewClusterUsesTheLatestVersion(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		made := mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"})
		if s := made.Queue.Settings; s.LeaseTimeoutSeconds != 300 || s.MaxRetries != 10 {
			t.Errorf("defaults of a new cluster: %+v", s)
		}
		for _, n := range c.others() {
			if n.versions.LogVersion() != fsm.LastVersion {
				t.Errorf("an earlier program could start on the log of %s", name(n))
			}
		}
	})
}

// A node sends a new frame type only if the peer has reported support for it on the same link.
func TestALinkSupportsOnlyWhatItsPeerReported(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		await.Until(t, "the peer has told", func() bool {
			l := c.nodes["a"].mesh.Link(c.nodes["b"].self)
			return l != nil && l.Supports(peer.LastFrameType) && !l.Supports(peer.LastFrameType+1)
		})
	})
}

// An earlier release refuses to start on a data directory that records a later log version. Here a node
// that is not a member connects to a member and announces such a version. The member must not record it,
// because only other members can know which version the log needs.
func TestANonMemberCannotPreventRollback(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, upgrading(func(string) bool { return true }))
		c.stop("a")
		c.change = func(_ string, cfg *Config) { cfg.tuning.minVersion, cfg.ManualUpgrade = previous, true }
		c.start("a")
		a := c.leader()
		conn, err := a.cfg.Network.Dial(within(t), a.peerAddress())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		p := peer.Preamble{Version: uint8(fsm.LastVersion), Kind: peer.KindRaft, Cluster: a.ClusterID(), From: "x/0123456789abcdef", To: a.self, Address: "x:7000", Started: 1}
		if _, err := conn.Write(p.Bytes()); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if id, err := storage.LoadIdentity(filepath.Join(c.dir, "a"), "a"); err != nil || id.LogVersion != previous {
			t.Errorf("the directory says %+v, %v", id, err)
		}
	})
}

// A member restarts with an earlier release, which cannot read the cluster's log. The release still
// starts, because the test resets the log version that the data directory records, as restoring an old
// copy would. The status must count that member as unhealthy and mark it as outdated.
func TestAMemberThatCantReadTheLog(t *testing.T) {
	virtual(t, func(t *testing.T) {
		old := false
		c := newCluster(t, 3, upgrading(func(name string) bool { return old && name == "c" }))
		c.settled()
		c.stop("c")
		dir := filepath.Join(c.dir, "c")
		id, err := storage.LoadIdentity(dir, "c")
		if err != nil {
			t.Fatal(err)
		}
		id.LogVersion, old = previous, true
		if err := id.Save(dir); err != nil {
			t.Fatal(err)
		}
		earlier, a := c.start("c"), c.nodes["a"]
		for _, pair := range [][2]*Node{{a, earlier}, {earlier, a}} {
			await.Until(t, name(pair[1])+" refuses a connection for the log", func() bool {
				conn, err := pair[0].dialer.Dial(pair[0].ClusterID(), peer.KindRaft, pair[1].self, testTimeout)
				if err == nil {
					conn.Close()
					t.Fatalf("%s let %s in, and one of them cannot read the log", name(pair[1]), name(pair[0]))
				}
				return strings.Contains(err.Error(), peer.WrongVersion.Err().Error())
			})
		}
		await.Until(t, "it is named", func() bool {
			o := c.nodes["a"].Overview(t.Context())
			return o.Well == 2 && o.MayFail == 0 && slices.ContainsFunc(o.Members, func(m Member) bool { return m.Name == "c" && m.Reachable && m.Outdated })
		})
	})
}

// A node must reject a request that contains something it does not know, and must say why. Ignoring an
// unknown field would be unsafe, because the field may restrict the request.
func TestRequestsOfALaterVersion(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		asks := c.nodes[c.otherNames(name(leader))[0]]
		var behind *fsm.BehindError
		for what, ask := range map[string]func() error{
			"a query": func() error {
				_, err := asks.Read(within(t), fsm.Query{Kind: 200, Spool: fsm.DefaultSpool})
				return err
			},
			"of operators": func() error { _, err := asks.askLeader(within(t), adminRequest{Op: "later"}); return err },
		} {
			if err := ask(); !errors.As(err, &behind) || !slices.Equal(behind.Nodes, []string{name(leader)}) {
				t.Errorf("a new request, %s: %v", what, err)
			}
		}
		for typ, request := range map[peer.FrameType]string{
			peer.FrameRead:  `{"Kind":4,"Spool":"default","Queue":"q","Limit":10,"MinRetries":3}`,
			peer.FrameAdmin: `{"Op":"remove","IDs":["x/0123456789abcdef"],"Unless":"it leads"}`,
		} {
			answers := make(chan peer.Frame, 1)
			asks.mesh.LeaderLink().Request(typ, []byte(request), func(f peer.Frame, err error) bool {
				if err != nil {
					t.Error(err)
				}
				answers <- f
				return true
			})
			f := <-answers
			_, err := decodeQueryResult(f.Payload)
			if a := (adminResponse{}); typ == peer.FrameRead && err != errLaterRequest || typ == peer.FrameAdmin && (json.Unmarshal(f.Payload, &a) != nil || a.Verdict != adminLater) {
				t.Errorf("%s was answered %q", request, f.Payload)
			}
		}
	})
}

// A log written by a later version must not be reported as damaged.
func TestTheLogOfALaterVersion(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		entry := fsm.AppendBatch(nil, fsm.Batch{NowMs: 1, Commands: []fsm.Command{fsm.AdoptRules(fsm.LastVersion+1, false)}})
		n.raft.Instance().Apply(entry, 0)
		<-n.Failed()
		c.stop("a")
		dir := filepath.Join(c.dir, "a")
		i := inspect(t, dir)
		entries := slices.Collect(i.Replay(0, math.MaxUint64))
		if last := entries[len(entries)-1]; last.Kind != storage.EntryLater || len(i.Damages()) != 1 || !i.Damages()[0].Later {
			t.Errorf("read as %+v, %v", last, i.Damages())
		}
		i.Close()
		if _, err := storage.Examine(dir); err == nil || strings.Contains(err.Error(), "damaged") || !strings.Contains(err.Error(), "later version") {
			t.Errorf("recovering from it: %v", err)
		}
	})
}
