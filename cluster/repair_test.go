package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/repair"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// smallMemory configures a node to keep few payloads in memory, to use small log segments, and not to
// scrub its files.
func smallMemory(name string, cfg *Config) {
	inMemory(64<<10)(name, cfg)
	cfg.tuning.Segment, cfg.ScrubRate = 64<<10, -1
}

func (c *testCluster) followers() []*Node { return c.others(name(c.leader())) }

func payloadFiles(t *testing.T, dataDir string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dataDir, storage.BacklogDir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// flipPayload changes one bit of a node's copy of payloadOf(i), once that is on disk.
func flipPayload(t *testing.T, n *Node, i int) {
	t.Helper()
	var found fsm.Stored
	await.Until(t, "the payload is on disk", func() bool {
		for found = range n.replica.Shared().Image().Stored() {
			if found.ID.Message == uint64(i+1) {
				return true
			}
		}
		return false
	})
	f, err := os.OpenFile(fmt.Sprint(found.In), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte{payloadOf(i)[0] ^ 1}, found.At)
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// unreadable counts the payloads that a node cannot read from its own disk.
func unreadable(n *Node) (count int) {
	var from fsm.PlaceReader
	for s := range n.replica.Shared().Image().Stored() {
		if _, err := from.Check(&s.Placed); err != nil {
			count++
		}
	}
	return count
}

func awaitComplete(t *testing.T, n *Node) {
	t.Helper()
	await.Until(t, name(n)+" is ready and has every payload", func() bool {
		return n.Ready() == nil && !n.replica.Payloads().Health().Partial && unreadable(n) == 0
	})
}

func receiveOne(t *testing.T, n *Node) fsm.Result {
	t.Helper()
	r, err := n.Receive(within(t), fsm.DefaultSpool, "q")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// receiveNext waits for a message. It retries, because a receive may return nothing while it skips
// messages with unreadable payloads.
func receiveNext(t *testing.T, n *Node) (r fsm.Result) {
	t.Helper()
	await.Until(t, "a message is delivered", func() bool {
		r = receiveOne(t, n)
		return r.Code == fsm.CodeOK
	})
	return r
}

func TestTheScrubberRepairsEveryNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(name string, cfg *Config) {
			smallMemory(name, cfg)
			cfg.ScrubRate = 1 << 30
		})
		stockBacklog(t, c, 1000)
		for k, name := range c.names {
			for i := range 100 {
				flipPayload(t, c.nodes[name], 3*i+k)
			}
		}
		for _, n := range c.nodes {
			await.Until(t, name(n)+" has repaired its payloads", func() bool { return n.repair.Counters().Repaired.Load() == 100 })
			if bad := unreadable(n); bad > 0 || n.repair.Counters().ReadErrors.Load() > 0 {
				t.Errorf("%s has %d bad payloads and counted %d I/O errors", name(n), bad, n.repair.Counters().ReadErrors.Load())
			}
		}
		drain(t, c, 0, 1000)
	})
}

// The cluster's status warns about a node that can neither read nor repair a payload file. To cause that,
// the test replaces the file with a directory, which even root cannot read or write as a file.
func TestTheStatusNamesANodeThatCannotRepairAFile(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(name string, cfg *Config) {
			smallMemory(name, cfg)
			cfg.ScrubRate = 1 << 30
		})
		stockBacklog(t, c, 1000)
		follower := c.followers()[0]
		var path string
		await.Until(t, "a payload is on disk", func() bool {
			for s := range follower.replica.Shared().Image().Stored() {
				path = fmt.Sprint(s.In)
				break
			}
			return path != ""
		})
		warned := func() bool {
			return slices.ContainsFunc(c.leader().Overview(t.Context()).Warnings, func(text string) bool {
				return strings.HasPrefix(text, name(follower)+" can neither read nor repair")
			})
		}

		// Create a symbolic link to a directory, and rename the link to the file's path. This replaces the file in
		// one step, so the node never sees the file as missing.
		link := filepath.Join(follower.cfg.DataDir, "link")
		if err := errors.Join(os.Symlink(t.TempDir(), link), os.Rename(link, path)); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "the status warns", warned)

		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		await.Until(t, "the warning ends", func() bool { return !warned() })
		awaitComplete(t, follower)
		drain(t, c, 0, 1000)
	})
}

// A receive at any node returns the intact payload, although the local copy is damaged.
func TestAReceiveFetchesADamagedPayload(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		stockBacklog(t, c, 1000)
		leader := c.leader()
		for _, path := range payloadFiles(t, leader.cfg.DataDir) {
			if err := os.Truncate(path, 100); err != nil {
				t.Fatal(err)
			}
		}
		if got := receiveNext(t, leader); got.Payload != payloadOf(0) || got.Retries != 0 {
			t.Fatalf("the first delivery is %.30q, with %d retries", got.Payload, got.Retries)
		}
		drain(t, c, 1, 1000)
		if leader.life.HasFailed() {
			t.Error("the node has stopped")
		}
	})
}

// A node finds missing and truncated payload files at startup, without a scrub or a read.
func TestAStartFindsMissingAndShortFiles(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		stockBacklog(t, c, 1000)
		n := c.followers()[0]
		if err := n.snapshots.Take(1, 1); err != nil {
			t.Fatal(err)
		}
		c.stop(name(n))
		for i, path := range payloadFiles(t, n.cfg.DataDir) {
			err := os.Truncate(path, 10)
			if i%2 == 0 {
				err = os.Remove(path)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		awaitComplete(t, c.start(name(n)))
	})
}

// If only an unreachable member may have a good copy of a payload, the payload is not declared lost. While
// the cluster waits for that member, the message's retry count does not grow, and other messages are still
// delivered. The member cannot be removed in the meantime.
func TestAPayloadWaitsForAMemberThatIsDown(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		stockBacklog(t, c, 400)
		c.settled()
		holder := c.followers()[0]
		if err := holder.snapshots.Take(1, 1); err != nil {
			t.Fatal(err)
		}
		c.stop(name(holder))
		cutAllLogs(t, c)
		for _, n := range c.nodes {
			flipPayload(t, n, 0)
		}
		if got := receiveNext(t, c.followers()[0]); got.Payload != payloadOf(1) {
			t.Fatalf("the first delivery is %.30q", got.Payload)
		}
		await.Until(t, "the payload is reported as unavailable", func() bool { return c.leader().replica.Payloads().Health().Unavailable.Count == 1 })
		leader := c.leader()
		if warnings := strings.Join(leader.Overview(within(t)).Warnings, "\n"); !strings.Contains(warnings, "1-1 in default/q") {
			t.Errorf("the status does not name the message: %q", warnings)
		}
		refusedWith(t, "the removal of the only good copy", leader.Remove(within(t), name(holder), ""), RefusedUnreachable)

		c.start(name(holder))
		for _, n := range c.nodes {
			awaitComplete(t, n)
		}
		var got fsm.Delivery
		await.Until(t, "the message is delivered", func() bool {
			r, _ := c.leader().ReceiveMany(within(t), fsm.DefaultSpool, "q", 100, 1<<20)
			if i := slices.IndexFunc(r.Deliveries, func(d fsm.Delivery) bool { return d.ID.Message == 1 }); i >= 0 {
				got = r.Deliveries[i]
			}
			return got.Payload != ""
		})
		if failed := stats(t, c.leader(), "q").Failed; got.Payload != payloadOf(0) || got.Retries != 0 || failed != 0 {
			t.Errorf("it is delivered as %.30q with %d retries, and %d messages have failed", got.Payload, got.Retries, failed)
		}
	})
}

// The message of a lost payload is reported and marked as failed. A new node can still join.
func TestALostPayloadAffectsOnlyItsMessage(t *testing.T) {
	virtual(t, func(t *testing.T) {
		for _, size := range []int{1, 3} {
			c := newCluster(t, size, smallMemory)
			stockBacklog(t, c, 400)
			cutAllLogs(t, c)
			for _, n := range c.nodes {
				flipPayload(t, n, 0)
			}
			if got := receiveNext(t, c.leader()); got.Payload != payloadOf(1) {
				t.Fatalf("the first delivery is %.30q", got.Payload)
			}
			await.Until(t, "the message has failed and is named", func() bool {
				receiveOne(t, c.leader()) // Keep receiving. Until every member has reported its copy as bad, a receive only delays the message instead of failing it.
				return stats(t, c.leader(), "q").Failed == 1 && strings.Contains(strings.Join(c.leader().Overview(within(t)).Warnings, ""), "no node has a good copy of the payload of message 1-1 in")
			})
			for _, n := range c.nodes {
				inspect := fsm.Query{Kind: fsm.QueryInspect, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Handle, Queue: 1, Message: 1}}
				failed, err := n.Read(within(t), fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: "q", State: fsm.StateFailed, Limit: 1})
				if err != nil || len(failed.Messages) != 1 || failed.Messages[0].Reason != "the payload is lost: no node has a good copy" {
					t.Fatalf("the failed messages are %+v, %v", failed.Messages, err)
				}
				inspect.Token.Moves = failed.Messages[0].Moves
				if _, err := n.Read(within(t), inspect); !errors.Is(err, repair.ErrUnread) {
					t.Errorf("inspecting it at %s returns %v", name(n), err)
				}
				saveAndCut(t, n)
			}
			d := c.add("d")
			await.Until(t, "the new node is ready", func() bool { return d.Ready() == nil && d.replica.Payloads().Health().Lost.Count == 1 })
			if bad := unreadable(d); bad != 1 {
				t.Errorf("the new node lacks %d payloads", bad)
			}
			c.stopAll()
		}
	})
}

// A new node stays a non-voter until it has fetched all payloads, and continues fetching after
// a restart. At first its disk is too full to fetch them.
func TestANodeIsNotPromotedBeforeItHasThePayloads(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var free atomic.Uint64
		c := newCluster(t, 3, func(name string, cfg *Config) {
			smallMemory(name, cfg)
			if name == "d" {
				cfg.tuning.diskSpace = func(string) (uint64, uint64, error) { return free.Load(), 1 << 30, nil }
			}
		})
		stockBacklog(t, c, 1000)
		for _, n := range c.nodes {
			saveAndCut(t, n)
		}
		free.Store(1 << 20)
		d := c.add("d")
		lacking := func() bool {
			return slices.ContainsFunc(c.leader().Overview(within(t)).Members, func(m Member) bool {
				return m.Name == "d" && m.MissingPayloadBytes > 0 && m.LagEntries == 0
			})
		}
		await.Until(t, "the new node has the log but not the payloads", func() bool { return lacking() && !d.identity.Joining() })
		c.stop("d")
		d = c.start("d")
		await.Until(t, "it says so after a restart", func() bool { return errors.Is(d.Ready(), errBehind) && lacking() })
		leader, keptUp := c.leader(), map[member.ID]time.Time{d.self: {}}
		if next := leader.membership.NextChange(leader.raft.Leadership(), keptUp); next.Kind != membership.ChangeNone || leader.raft.Committed().Votes(d.self) {
			t.Fatalf("it is promoted without the payloads: %+v", next)
		}
		mustDo(t, c.leader(), keyed("q", "meanwhile", payloadOf(1000)))

		free.Store(1 << 30)
		awaitComplete(t, d)
		if fetched, stored := d.repair.Counters().FetchedBytes.Load(), storage.DiskTaken(filepath.Join(d.cfg.DataDir, storage.BacklogDir)); fetched == 0 || stored > int64(1100*len(payloadOf(0))) {
			t.Errorf("it fetched %d bytes and has %d in payload files", fetched, stored)
		}
	})
}

func TestASlowSourceDoesNotHoldUpANewNode(t *testing.T) {
	for _, slow := range []string{"a", "b", "c"} {
		runVirtual(t, slow, func(t *testing.T) {
			c := newCluster(t, 3, smallMemory)
			lead(t, c, "a")
			stockBacklog(t, c, 3000)
			for _, n := range c.nodes {
				saveAndCut(t, n)
			}
			c.net.Limit(slow, "d", 60<<10) // The payloads would take 47 seconds.
			begun := time.Now()
			awaitComplete(t, c.add("d"))
			if took := time.Since(begun); took > 20*time.Second {
				t.Errorf("the new node was ready after %v", took)
			}
		})
	}
}

// A returning follower fetches only the payloads that it lacks, and frees those that were
// consumed in the meantime.
func TestAReturningFollowerFetchesOnlyWhatItLacks(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, smallMemory)
		stockBacklog(t, c, 1000)
		c.settled()
		away := c.followers()[0]
		if err := away.snapshots.Take(1, 1); err != nil {
			t.Fatal(err)
		}
		c.stop(name(away))
		drain(t, c, 0, 500)
		for i := 1000; i < 1200; i++ {
			mustDo(t, c.leader(), keyed("q", key(i), payloadOf(i)))
		}
		for _, n := range c.nodes {
			saveAndCut(t, n)
		}
		back := c.start(name(away))
		await.Until(t, "it has installed a snapshot", func() bool { return back.replica.Restores() > 1 })
		awaitComplete(t, back)
		size := int64(len(payloadOf(0)))
		if fetched := back.repair.Counters().FetchedBytes.Load(); fetched == 0 || fetched > 200*size {
			t.Errorf("it fetched %d bytes for 200 new messages of %d", fetched, size)
		}
		await.Until(t, "the consumed payloads are gone from its disk", func() bool {
			runtime.GC()
			return storage.DiskTaken(filepath.Join(back.cfg.DataDir, storage.BacklogDir)) < 1000*size
		})
	})
}

// An interrupted snapshot transfer leaves nothing on disk. When a node receives a snapshot that includes
// all payloads, as nodes of older releases send it, the node writes each payload only once.
func TestAnInterruptedTransferLeavesNothing(t *testing.T) {
	virtual(t, func(t *testing.T) {
		from, to := newCluster(t, 1, smallMemory), newCluster(t, 1, smallMemory).leader()
		stockBacklog(t, from, 3000)
		var whole bytes.Buffer
		if err := snapshot.Write(&whole, from.leader().replica.Shared().Image()); err != nil {
			t.Fatal(err)
		}
		receive := func(data []byte, end func(raft.SnapshotSink) error) error {
			sink, err := to.replica.ReceiveInto(to.store.Snapshots, to.store.Log, func() {}).Create(1, 1000, 1000, raft.Configuration{}, 1, to.transport)
			if err != nil {
				t.Fatal(err)
			}
			_, err = sink.Write(data)
			return errors.Join(err, end(sink))
		}
		part, snapshots := whole.Bytes()[:whole.Len()*3/4], filepath.Join(to.cfg.DataDir, storage.SnapshotsDir)
		if err := receive(part, raft.SnapshotSink.Cancel); err != nil {
			t.Errorf("the cancellation failed: %v", err)
		}
		if err := receive(part, raft.SnapshotSink.Close); err == nil {
			t.Error("a part of a snapshot was stored")
		}
		if left, _ := os.ReadDir(snapshots); len(left) > 0 || len(payloadFiles(t, to.cfg.DataDir)) > 0 {
			t.Fatalf("left behind: %v, %v", left, payloadFiles(t, to.cfg.DataDir))
		}
		if err := receive(whole.Bytes(), raft.SnapshotSink.Close); err != nil {
			t.Fatal(err)
		}
		payloads := storage.DiskTaken(filepath.Join(to.cfg.DataDir, storage.BacklogDir))
		if taken := payloads + storage.DiskTaken(snapshots); payloads == 0 || taken > int64(whole.Len())*11/10 {
			t.Errorf("a snapshot of %d bytes takes %d, of which %d in payload files", whole.Len(), taken, payloads)
		}
	})
}
