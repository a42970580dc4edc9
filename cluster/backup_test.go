package cluster

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// backedUp takes a backup of a node, and returns the backup's bytes and the state machine that it
// contains. If the callback is not nil, it runs after the backup is taken and before it is written.
func backedUp(t *testing.T, n *Node, before func()) (data []byte, m *fsm.Machine) {
	t.Helper()
	saved, err := n.Backup(within(t))
	if err != nil {
		t.Fatal(err)
	}
	if before != nil {
		before()
	}
	var buf bytes.Buffer
	if size, err := saved.WriteTo(&buf); err != nil || size != int64(buf.Len()) {
		t.Fatalf("wrote %d of %d bytes: %v", size, buf.Len(), err)
	}
	data = bytes.Clone(buf.Bytes())
	if m, err = snapshot.Read(&buf); err != nil {
		t.Fatal(err)
	}
	return data, m
}

func messagesIn(m *fsm.Machine) uint64 {
	return m.Image().Read(fsm.Query{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool}).Spools[0].Messages
}

// The test takes backups from followers, one of them while the leader stops, and restores a
// cluster from a backup.
func TestBackup(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		const sent = 20
		ids := make(map[int]fsm.MessageID)
		for i := range sent {
			ids[i] = mustDo(t, c.nodes[c.names[i%3]], keyed("q", key(i), "payload")).ID
			if _, m := backedUp(t, c.nodes[c.names[(i+1)%3]], nil); messagesIn(m) != uint64(i+1) {
				t.Fatalf("the backup has %d of %d messages that were answered as stored", messagesIn(m), i+1)
			}
		}
		lease := mustDo(t, c.nodes["a"], fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"})
		gone := c.leader()
		at := c.nodes[c.otherNames(name(gone))[0]]
		data, m := backedUp(t, at, func() {
			c.stop(name(gone))
			c.leader()
			retryUntilKnown(t, at, keyed("q", "since", ""))
		})
		if messagesIn(m) != sent {
			t.Errorf("the backup has %d messages, want %d", messagesIn(m), sent)
		}
		old := at.ClusterID()

		to := storage.Restoration{NodeID: "a", DataDir: filepath.Join(c.dir, "restored")}
		made, aside, err := to.Restore(m)
		if err != nil || aside != "" || made == old {
			t.Fatalf("restored as %q, aside %q: %v", made, aside, err)
		}
		if id, err := storage.LoadIdentity(to.DataDir, "a"); err != nil || id.Format != storage.LastFormat || id.LogVersion != fsm.LastVersion {
			t.Errorf("an earlier version would start on %+v, %v", id, err)
		}
		alone := newCluster(t, 1, func(_ string, cfg *Config) { cfg.DataDir = to.DataDir })
		n := alone.nodes["a"]
		if n.ClusterID() != made {
			t.Errorf("the node is in cluster %s, want %s", n.ClusterID(), made)
		}
		for i := range sent {
			if r := mustDo(t, n, keyed("q", key(i), "")); r.Code != fsm.CodeDuplicate || r.ID != ids[i] {
				t.Errorf("send %d again: %+v, was %v", i, r, ids[i])
			}
		}
		if r := mustDo(t, n, keyed("q", "since", "")); r.Code != fsm.CodeOK || r.ID.Message < 1_000_000_000 {
			t.Errorf("what was sent after the backup: %+v", r)
		}
		all := mustDo(t, n, fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: "q", Count: 100, MaxBytes: 1 << 20}).Deliveries
		if !slices.ContainsFunc(all, func(d fsm.Delivery) bool { return d.ID == lease.ID }) {
			t.Errorf("%v, whose lease is over, is not delivered again: %v", lease.ID, all)
		}

		// A restore never replaces the directory of a running node. It replaces any other non-empty directory only
		// if Replace is set.
		again := func() *fsm.Machine {
			m, err := snapshot.Read(bytes.NewReader(data))
			if err != nil {
				t.Fatal(err)
			}
			return m
		}
		if _, _, err := to.Restore(again()); err == nil || !strings.Contains(err.Error(), "not empty") {
			t.Errorf("restored over a node's data: %v", err)
		}
		to.Replace = true
		if _, _, err := to.Restore(again()); err == nil || !strings.Contains(err.Error(), "another process uses") {
			t.Errorf("restored under a node that runs: %v", err)
		}
		alone.stop("a")
		before := tree(t, to.DataDir)
		if _, aside, err = to.Restore(again()); err != nil {
			t.Fatal(err)
		}
		kept := tree(t, aside)
		kept["lock"], kept[storage.IdentityFile] = before["lock"], before[storage.IdentityFile] // The lock stays behind, and the identity is marked.
		if !mapsEqual(before, kept) {
			t.Errorf("%s has %v, want %v", aside, kept, before)
		}
		alone.start("a")
		if r := mustDo(t, alone.leader(), keyed("q", "since", "")); r.Code != fsm.CodeOK {
			t.Errorf("after the second restore: %+v", r)
		}
	})
}

// TestRestoreOfAnOlderFormat starts a node on a backup of the first format version.
func TestRestoreOfAnOlderFormat(t *testing.T) {
	virtual(t, func(t *testing.T) {
		file, err := os.Open("../snapshot/testdata/v1.snapshot")
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		m, err := snapshot.Read(file)
		if err != nil {
			t.Fatal(err)
		}
		to := storage.Restoration{NodeID: "a", DataDir: filepath.Join(t.TempDir(), "a"), LogStore: storage.Bolt}
		made, _, err := to.Restore(m)
		if err != nil {
			t.Fatal(err)
		}
		c := newCluster(t, 1, func(_ string, cfg *Config) { cfg.DataDir, cfg.LogStore = to.DataDir, storage.Bolt })
		if got := c.nodes["a"].ClusterID(); got != made {
			t.Errorf("the node is in cluster %s, want %s", got, made)
		}
	})
}

func TestNoBackupWithoutALeader(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		alone := c.nodes["a"]
		c.stop("b")
		c.stop("c")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if saved, err := alone.Backup(ctx); err == nil {
			t.Errorf("a node that cannot know what was answered saves %v", saved)
		}
	})
}
