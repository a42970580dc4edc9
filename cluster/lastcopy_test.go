package cluster

import (
	"bytes"
	"os"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/await"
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

// cutAllLogs makes every running node forget the entries so far.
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

// TestAReturningNodeKeepsTheLastCopy when it installs a snapshot, wherever it has the payload and
// whatever has become of the message.
func TestAReturningNodeKeepsTheLastCopy(t *testing.T) {
	t.Parallel()
	for what, test := range map[string]struct{ inSnapshot, moved bool }{
		"in its log": {}, "in its log, and moved": {moved: true}, "in a file, and moved": {inSnapshot: true, moved: true},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, smallMemory)
			stockBacklog(t, c, 400)
			c.settled()
			holder := c.followers()[0]
			if test.inSnapshot {
				saveAndCut(t, holder)
			}
			c.stop(name(holder))
			for _, n := range c.nodes {
				flipPayload(t, n, 0)
			}
			if test.moved {
				moveAll(t, c.leader(), "q", "parked")
				moveAll(t, c.leader(), "parked", "final")
			}
			cutAllLogs(t, c)
			// A running leader would retry its last request, which makes the holder apply its log.
			c.stopAll()
			for _, other := range c.otherNames(name(holder)) {
				c.start(other)
			}
			c.leader()
			back := c.start(name(holder))
			for _, n := range c.nodes {
				for s := range n.replica.shared().Image().Stored() {
					s.In.(fsm.RepairablePlace).ReadFailed() // as the scrubber would
				}
			}
			for _, n := range c.nodes {
				awaitComplete(t, n)
			}
			if back.replica.restored.Load() == 0 || back.repair.counters.FetchedBytes.Load() > 0 {
				t.Errorf("it restored %d snapshots and fetched %d bytes", back.replica.restored.Load(), back.repair.counters.FetchedBytes.Load())
			}
		})
	}
}

// TestAMissingFileStopsOnlyItsMessages, although the quorum needs a follower that needs a snapshot.
func TestAMissingFileStopsOnlyItsMessages(t *testing.T) {
	t.Parallel()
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
}

// TestAVoterOfAnEarlierReleaseGetsNoOutline, because it would discard the payloads in its log.
func TestAVoterOfAnEarlierReleaseGetsNoOutline(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(name string, cfg *Config) {
		if name == "c" {
			cfg.tuning.version = fsm.PayloadRepair
		}
	})
	r := c.nodes["a"].repair
	await.Until(t, "the upgraded voter may get an outline", func() bool { return r.mayOutline(c.nodes["b"].self) })
	if r.mayOutline(c.nodes["c"].self) || !r.mayOutline("new/0123456789abcdef") {
		t.Error("only the voter of the earlier release must be sent the whole state")
	}
}

// TestABackupFindsAPayloadThatHasMoved since the backup began.
func TestABackupFindsAPayloadThatHasMoved(t *testing.T) {
	t.Parallel()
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
}

// fullSnapshotStore is on a disk without any free space.
type fullSnapshotStore struct{ raft.SnapshotStore }

func (fullSnapshotStore) Create(raft.SnapshotVersion, uint64, uint64, raft.Configuration, uint64, raft.Transport) (raft.SnapshotSink, error) {
	return nil, syscall.ENOSPC
}

// TestAFullDiskFreesWhatTheLeadersSnapshotLacks, although it cannot store that snapshot.
func TestAFullDiskFreesWhatTheLeadersSnapshotLacks(t *testing.T) {
	t.Parallel()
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
		image = n.replica.shared().Image()
	}
	var whole bytes.Buffer
	if err := snapshot.Write(&whole, image); err != nil {
		t.Fatal(err)
	}
	c.stopAll()
	full = c.start(name(full))
	offer := func(index uint64, data []byte) (freed int) {
		sink, err := receivingStore{fullSnapshotStore{}, full.replica, full.store.Log}.Create(1, index, 1, raft.Configuration{}, 1, full.transport)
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
	for s := range full.replica.shared().Image().Stored() {
		if _, err := from.Check(&s.Placed); err != nil && s.ID.Message > 500 {
			t.Fatalf("message %s is still needed: %v", s.ID, err)
		}
	}
}
