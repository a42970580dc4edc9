package cluster

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/snapshotter"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// moveAll moves the messages of a queue to a new one.
func moveAll(t *testing.T, n *Node, from, to string) {
	t.Helper()
	makeQueue(t, n, to)
	order := &fsm.JobOrder{Action: fsm.ActionMove, To: to}
	if r := mustDo(t, n, fsm.Command{Op: fsm.OpOpenJob, Queue: from, Name: "move", JobOrder: order}); r.Code != fsm.CodeOK {
		t.Fatalf("the move is answered with code %d", r.Code)
	}
	await.Until(t, "the messages have moved", func() bool { return stats(t, n, from).Visible == 0 })
}

// cutAllLogs makes every running node remove its current log entries.
func cutAllLogs(t *testing.T, c *testCluster) {
	t.Helper()
	for range 4 {
		mustDo(t, c.leader(), fsm.Command{Op: fsm.OpRenew, Token: fsm.Token{Sort: fsm.Lease}})
	}
	c.settled()
	for _, n := range c.nodes {
		saveAndCut(t, n)
	}
}

// withoutBirths configures a node as [smallMemory] does. The node writes a log in which a moved message does
// not record its original id.
func withoutBirths(name string, cfg *Config) {
	smallMemory(name, cfg)
	cfg.tuning.version, cfg.tuning.minVersion = fsm.PayloadRepair, fsm.PayloadRepair
}

// suspectAll makes a node check all its payload files, by reporting a failed read of each payload.
func suspectAll(n *Node) {
	for s := range n.replica.Shared().Image().Stored() {
		s.In.(fsm.RepairablePlace).ReadFailed()
	}
}

// If a payload is damaged in the payload files of all nodes, it is repaired from the log of any node that
// still has its log entry. A node that has the entry must keep it until the repair, even if no node has
// noticed the damage yet.
func TestTheLogSuppliesAPayloadThatNoFileHas(t *testing.T) {
	virtual(t, func(t *testing.T) {
		for _, size := range []int{1, 3} {
			c := newCluster(t, size, smallMemory)
			stockBacklog(t, c, 400)
			moveAll(t, c.leader(), "q", "parked")
			c.settled()
			holder := c.leader()
			if size > 1 {
				holder = c.followers()[0]
			}
			for _, n := range c.others(name(holder)) {
				saveAndCut(t, n)
			}
			for _, n := range c.nodes {
				flipPayload(t, n, 0)
				flipPayload(t, n, 1)
			}
			if size > 1 {
				await.Until(t, "a message is delivered", func() bool {
					r, err := c.leader().Receive(within(t), fsm.DefaultSpool, "parked")
					if r.Payload != "" && r.Payload != payloadOf(0) {
						t.Fatalf("the first delivery is %.30q", r.Payload)
					}
					return err == nil && r.Code == fsm.CodeOK
				})
			}
			cutAllLogs(t, c)
			for _, n := range c.nodes {
				suspectAll(n)
				awaitComplete(t, n)
			}
			cutAllLogs(t, c)
			if first, err := holder.store.Log.FirstIndex(); err != nil || first+8 < holder.replica.AppliedIndex() {
				t.Errorf("after the repair, the log still begins with entry %d: %v", first, err)
			}
			c.stopAll()
		}
	})
}

// At startup, a node keeps the log entries before a damaged segment, because they may have the
// last copy of a payload. It removes them after the repair.
func TestAStartKeepsTheLastCopyBeforeDamagedEntries(t *testing.T) {
	t.Parallel()
	for what, fromEnd := range map[string]int{"the last segment": 1, "a sealed segment": 2} {
		runVirtual(t, what, func(t *testing.T) {
			c := newCluster(t, 1, smallMemory)
			stockBacklog(t, c, 400)
			n := c.leader()
			makeQueue(t, n, "other")
			for i, size := range []int{n.cfg.tuning.Segment, n.cfg.tuning.Segment, 1} {
				mustDo(t, n, keyed("other", key(i), filler.Text(size)))
			}
			if err := n.snapshots.Take(0, snapshotter.MaxTrailing); err != nil {
				t.Fatal(err)
			}
			flipPayload(t, n, 0)
			c.stop("a")
			segments, _ := filepath.Glob(filepath.Join(n.store.Log.Path, "*.wal"))
			if last, _ := marks(n.cfg.DataDir); last > n.store.Log.Snapshot().Index {
				fromEnd = 2 // Remove a sealed segment instead. A timer has added an entry after the snapshot, so the node could not start without the last segment.
			}
			if err := os.Remove(segments[len(segments)-fromEnd]); err != nil {
				t.Fatal(err)
			}
			n = c.start("a")
			await.Until(t, "the log begins after the damage", func() bool {
				first, _ := n.store.Log.FirstIndex()
				return first > n.store.Log.Abandoned()
			})
			if got := receiveNext(t, c.leader()); got.Payload != payloadOf(0) {
				t.Errorf("the first delivery is %.30q", got.Payload)
			}
		})
	}
}

// A message that was marked as failed because its payload was lost can be recovered once any node has a
// copy of the payload again.
func TestAMessageThatFailedAsLostIsRecovered(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		stockBacklog(t, c, 400)
		cutAllLogs(t, c)
		file := firstFile(t, c.followers()[0])
		good, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range c.nodes {
			flipPayload(t, n, 0)
		}
		await.Until(t, "the message has failed", func() bool {
			receiveOne(t, c.leader())
			return stats(t, c.leader(), "q").Failed == 1
		})
		if err := os.WriteFile(file, good, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.nodes {
			awaitComplete(t, n)
		}
		mustDo(t, c.leader(), fsm.Command{Op: fsm.OpOpenJob, Queue: "q", Name: "recover", JobOrder: &fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateFailed}})
		await.Until(t, "the message is delivered", func() bool {
			r, _ := c.leader().ReceiveMany(within(t), fsm.DefaultSpool, "q", 100, 1<<20)
			return slices.ContainsFunc(r.Deliveries, func(d fsm.Delivery) bool { return d.Payload == payloadOf(0) })
		})
	})
}

// A node that installs a snapshot must not discard a payload of which it has the only intact copy. That
// holds whether the copy is in the node's log or in a payload file, and even if the message has since
// moved to another queue.
func TestAReturningNodeKeepsTheLastCopy(t *testing.T) {
	t.Parallel()
	for what, test := range map[string]struct{ inSnapshot, moved, upgraded bool }{
		"in its log": {}, "in its log, and moved": {moved: true}, "in a file, and moved": {inSnapshot: true, moved: true},
		"in its log, and moved during an upgrade": {moved: true, upgraded: true},
		"in a file, and moved during an upgrade":  {inSnapshot: true, moved: true, upgraded: true},
	} {
		runVirtual(t, what, func(t *testing.T) {
			config := smallMemory
			if test.upgraded {
				config = withoutBirths
			}
			c := newCluster(t, 3, config)
			makeQueue(t, c.leader(), "q")
			for i := range 400 { // A log without births has no bundles either.
				mustDo(t, c.leader(), keyed("q", key(i), payloadOf(i)))
			}
			onDisk(t, c, 200)
			c.settled()
			holder := c.nodes["c"]
			if test.inSnapshot {
				saveAndCut(t, holder)
			}
			c.stop(name(holder))
			cutAllLogs(t, c)
			for _, n := range c.nodes {
				flipPayload(t, n, 0)
			}
			if test.moved {
				moveAll(t, c.leader(), "q", "parked")
				moveAll(t, c.leader(), "parked", "final")
			}
			cutAllLogs(t, c)
			// Stop all nodes. Otherwise the leader would retry its last replication request when holder returns. That
			// request would make holder apply its own log, but the test needs the snapshot to arrive first.
			c.stopAll()
			c.change = smallMemory
			for _, other := range c.otherNames(name(holder)) {
				c.start(other)
			}
			c.leader()
			back := c.start(name(holder))
			for _, n := range c.nodes {
				suspectAll(n)
			}
			for _, n := range c.nodes {
				awaitComplete(t, n)
			}
			// In the upgrade cases, the messages were moved under a log version that did not record their original
			// ids. The returning node can then match its local copies only by length and checksum, which could pick
			// another message's payload. It must therefore fetch every payload that the other nodes have, and use a
			// local copy only for the one that they lack.
			if back.replica.Restores() == 0 || (back.repair.Counters().FetchedBytes.Load() > 0) != test.upgraded {
				t.Errorf("it restored %d snapshots and fetched %d bytes", back.replica.Restores(), back.repair.Counters().FetchedBytes.Load())
			}
		})
	}
}

// A missing payload file blocks only its own messages, even if the quorum depends on a follower
// that needs a snapshot.
func TestAMissingFileStopsOnlyItsMessages(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		leader, followers := c.leader(), c.followers()
		c.stop(name(followers[0]))
		stockBacklog(t, c, 400)
		cutAllLogs(t, c)
		file := firstFile(t, leader)
		c.stopAll()
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		c.start(name(leader))
		c.start(name(followers[0]))
		makeQueue(t, c.leader(), "other")
		c.start(name(followers[1]))
		for _, n := range c.nodes {
			awaitComplete(t, n)
		}
	})
}

// A backup finds the payload of a message that was moved after the backup began.
func TestABackupFindsAPayloadThatHasMoved(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		stockBacklog(t, c, 400)
		n := c.followers()[0]
		backup, err := n.Backup(within(t))
		if err != nil {
			t.Fatal(err)
		}
		flipPayload(t, n, 0)
		moveAll(t, c.leader(), "q", "parked")
		c.settled()
		var data bytes.Buffer
		if _, err := backup.WriteTo(&data); err != nil {
			t.Fatal(err)
		}
		if _, lost, err := snapshot.Scan(&data, nil); err != nil || len(lost) > 0 {
			t.Errorf("the backup lacks %v, %v", lost, err)
		}
	})
}

// fullSnapshotStore simulates a disk without any free space.
type fullSnapshotStore struct{ raft.SnapshotStore }

func (fullSnapshotStore) Create(raft.SnapshotVersion, uint64, uint64, raft.Configuration, uint64, raft.Transport) (raft.SnapshotSink, error) {
	return nil, syscall.ENOSPC
}

// A node with a full disk cannot store the leader's snapshot. It must still use the snapshot to free
// space: if a message is no longer in the snapshot, the node deletes its own copy of the payload.
func TestAFullDiskFreesWhatTheLeadersSnapshotLacks(t *testing.T) {
	virtual(t, func(t *testing.T) {
		if !storage.IsNoSpace(syscall.ENOSPC) {
			t.Skip("this system reports a full disk with another error")
		}
		c := newCluster(t, 3, smallMemory)
		stockBacklog(t, c, 1000)
		c.settled()
		full := c.followers()[0]
		saveAndCut(t, full)
		c.stop(name(full))
		drain(t, c, 0, 500)
		c.stop(name(c.followers()[0]))
		var image *fsm.Image
		for _, n := range c.nodes {
			image = n.replica.Shared().Image()
		}
		var whole bytes.Buffer
		if err := snapshot.Write(&whole, image); err != nil {
			t.Fatal(err)
		}
		c.stopAll()
		full = c.start(name(full))
		offer := func(index uint64, data []byte) (freed int) {
			sink, err := full.replica.ReceiveInto(fullSnapshotStore{}, full.store.Log, func() {}).Create(1, index, 1, raft.Configuration{}, 1, full.transport)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := sink.Write(data); err != nil {
				t.Fatal(err)
			}
			if sink.Close() == nil {
				t.Fatal("a full disk stored the snapshot")
			}
			return unreadable(full)
		}
		if freed := offer(image.Header().Index, whole.Bytes()[:whole.Len()/2]); freed > 0 {
			t.Errorf("half a snapshot freed %d payloads", freed)
		}
		if freed := offer(1, whole.Bytes()); freed > 0 {
			t.Errorf("a snapshot that is older than the state freed %d payloads", freed)
		}
		if freed := offer(image.Header().Index, whole.Bytes()); freed < 300 {
			t.Errorf("500 messages are gone, and %d payloads were freed", freed)
		}
		var from fsm.PlaceReader
		for s := range full.replica.Shared().Image().Stored() {
			if _, err := from.Check(&s.Placed); err != nil && s.ID.Message > 500 {
				t.Fatalf("message %s is still needed: %v", s.ID, err)
			}
		}
	})
}
