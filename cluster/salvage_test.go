package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/await"
)

const lastCopyMessages = 600

// lastCopy returns a one-node cluster whose snapshot refers to payload files. It also returns the file
// that holds the only remaining copy of the first message's payload.
func lastCopy(t *testing.T) (c *testCluster, file string) {
	t.Helper()
	c = newCluster(t, 1, inMemory(64<<10))
	stockBacklog(t, c, lastCopyMessages)
	cutAllLogs(t, c)
	return c, firstFile(t, c.nodes["a"])
}

// firstFile returns the file in which a node keeps the payload of the first message.
func firstFile(t *testing.T, n *Node) string {
	t.Helper()
	for s := range n.replica.Shared().Image().Stored() {
		return backlog.PathOf(s.In)
	}
	t.Fatal("no payload is in a file")
	return ""
}

// replayDamages replays a data directory and returns the damage that it finds.
func replayDamages(t *testing.T, dir string) []storage.Damage {
	t.Helper()
	i := inspect(t, dir)
	defer i.Close()
	for range i.Replay(0, math.MaxUint64) {
	}
	return i.Damages()
}

// Damage to the last copy of a payload loses one message, which is reported. Backup and
// recovery save the others.
func TestADamagedLastCopy(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, file := lastCopy(t)
		flip(t, file, []byte(payloadOf(0)))
		const named = "message 1-1 of queue q in spool default"
		data, m := backedUp(t, c.nodes["a"], nil)
		if _, lost, err := snapshot.Scan(bytes.NewReader(data), nil); err != nil || len(lost) != 1 || lost[0].String() != named {
			t.Errorf("the backup lacks %v, %v", lost, err)
		}
		c.stop("a")
		old, restored, recovered := filepath.Join(c.dir, "a"), filepath.Join(c.dir, "restored"), filepath.Join(c.dir, "recovered")
		if d := replayDamages(t, old); len(d) != 1 || d[0].Path != file || !strings.Contains(d[0].What, named) || d[0].Unreadable {
			t.Errorf("a replay finds %+v", d)
		}
		if _, _, err := (storage.Restoration{NodeID: "a", DataDir: restored}).Restore(m); err != nil {
			t.Fatal(err)
		}
		r := examined(t, old)
		if len(r.Damaged) != 1 || r.Damaged[0].String() != named || r.Damaged[0].File != file {
			t.Errorf("a recovery would discard %+v", r.Damaged)
		}
		if _, err := r.Recover(recovered); err != nil {
			t.Fatal(err)
		}
		r.Close()
		before, _ := os.Stat(file)
		if after, err := os.Stat(filepath.Join(recovered, storage.BacklogDir, filepath.Base(file))); err != nil || !os.SameFile(before, after) {
			t.Errorf("the recovery did not link the payload file: %v", err)
		}
		if err := os.RemoveAll(old); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{restored, recovered} {
			c.startOn("a", dir)
			drain(t, c, 1, lastCopyMessages)
			c.stop("a")
		}
	})
}

// A payload that is only temporarily unreadable must not be discarded as damaged.
func TestAnIOErrorIsNotDamage(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, file := lastCopy(t)
		loop, aside := filepath.Join(c.dir, "loop"), filepath.Join(c.dir, "aside")
		if err := errors.Join(os.Symlink(file, loop), os.Link(file, aside), os.Rename(loop, file)); err != nil {
			t.Fatal(err)
		}
		saved, err := c.nodes["a"].Backup(within(t))
		if err == nil {
			_, err = saved.WriteTo(io.Discard)
		}
		if err == nil || errors.Is(err, fsm.ErrBadCopy) {
			t.Errorf("the backup ends with %v", err)
		}
		c.stop("a")
		dir := filepath.Join(c.dir, "a")
		if d := replayDamages(t, dir); len(d) != 1 || d[0].Path != file || !d[0].Unreadable {
			t.Errorf("a replay finds %+v", d)
		}
		if _, err := storage.Examine(dir); err == nil || strings.Contains(err.Error(), "damaged") {
			t.Errorf("a recovery ends with %v", err)
		}
		if err := os.Rename(aside, file); err != nil {
			t.Fatal(err)
		}
		r := examined(t, dir)
		defer r.Close()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		into := filepath.Join(c.dir, "into")
		if _, err := r.RecoverContext(ctx, into); !errors.Is(err, context.Canceled) || len(r.Damaged) > 0 || storage.Exists(into) || storage.Exists(into+".tmp") {
			t.Errorf("an interrupted recovery ends with %v, and has lost %v", err, r.Damaged)
		}
	})
}

// If a payload file is missing, a backup saves the messages of the other files, also after a
// restart.
func TestABackupWithoutAPayloadFile(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c, file := lastCopy(t)
		c.stop("a")
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		n := c.start("a")
		await.UntilState(t, "the node agrees to a backup", func() (bool, error) {
			_, err := n.Backup(within(t))
			return err == nil, err
		})
		_, m := backedUp(t, n, nil)
		if lost := snapshot.LeftOut(m); len(lost) != 1 || lost[0].First.Message != 1 || lost.Messages() >= lastCopyMessages {
			t.Errorf("the backup lacks %v, want the first file's messages", lost)
		}
	})
}

// A backup fetches a damaged payload from another node, so that it is complete.
func TestABackupFetchesADamagedPayload(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, inMemory(64<<10))
		stockBacklog(t, c, lastCopyMessages)
		c.settled()
		n := c.nodes["a"]
		_, m := backedUp(t, n, func() { flip(t, firstFile(t, n), []byte(payloadOf(0))) })
		if lost := snapshot.LeftOut(m); len(lost) > 0 || messagesIn(m) != lastCopyMessages {
			t.Errorf("the backup has %d messages, and lacks %v", messagesIn(m), lost)
		}
	})
}
