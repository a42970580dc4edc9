package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Backup returns an image (a point-in-time copy) of this node's state that includes every change
// acknowledged before the call. The caller can write it while the node keeps running, and a leader change
// does not affect it.
func (n *Node) Backup(ctx context.Context) (io.WriterTo, error) {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	if n.cfg.Memory.Critical() {
		return nil, propose.ErrCritical // The backup's copy of the state would keep messages in memory even after they are acked.
	}
	a, err := n.Read(ctx, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool}) // This read obtains the leader's applied index.
	if err != nil {
		return nil, err
	}
	for n.replica.AppliedIndex() < a.AppliedIndex {
		select {
		case <-time.After(appliedPoll):
		case <-ctx.Done():
			return nil, propose.Cancelled(ctx)
		case <-n.life.Tasks().Stopping():
			return nil, fsm.ErrClosed
		}
	}
	image, err := n.replica.Image()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fsm.ErrShuttingDown, err)
	}
	if image.Header().Index < a.AppliedIndex {
		return nil, fsm.NotAppliedError("this node is installing a snapshot")
	}
	if n.replica.Payloads().Health().MissingBytes > 0 {
		return nil, fsm.NotAppliedError("this node is still fetching payloads from the others")
	}
	return backup{image, (&salvager{n: n, image: image}).salvage}, nil
}

// salvager obtains payloads for a backup from other members if this node cannot read its own copy.
type salvager struct {
	n       *Node
	image   *fsm.Image   // the state that the backup contains
	locator *fsm.Locator // finds messages that have moved to another queue since the backup's state was captured; created on demand
	reached bool         // whether [salvager.salvage] has already dialed the members to which this node has no connection
}

// A member that is further ahead in the log may already have moved a message to another queue, which
// changes the message's id. A fetch by the old id then fails, so this node retries until it has applied
// the move too. These constants limit the retries.
const (
	salvageAttempts = 5
	salvagePause    = 100 * time.Millisecond
)

// fetch asks the other members for a payload. If the message has moved to another queue, which changes its
// id, fetch asks again under the new id.
func (b *salvager) fetch(s fsm.Stored) (string, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), b.n.cfg.tuning.callTimeout)
	defer cancel()
	birth, _ := b.image.BirthOf(s.ID)
	for range salvageAttempts {
		text, outcome := b.n.repair.Read(ctx, s)
		if outcome == backlog.Found {
			return text, true
		}
		switch id, exists := b.locate(s.ID, birth); {
		case !exists, id == s.ID && outcome != backlog.Pending:
			return "", false
		case id == s.ID:
			time.Sleep(salvagePause)
		default:
			s.ID = id
		}
	}
	return "", false
}

// locate returns the current id of a message, which changes when the message is moved to another queue.
// The argument birth identifies the message as it was before any move.
func (b *salvager) locate(id fsm.MessageID, birth fsm.Birth) (fsm.MessageID, bool) {
	now := b.n.replica.Shared().Image()
	if _, exists := now.BirthOf(id); exists {
		return id, true
	}
	// Try the existing index of moved messages (the locator) first, because building a new one must visit
	// every message that was moved between queues.
	if b.locator != nil {
		if found, exists := b.locator.Find(birth.ID); !exists || found != id {
			return found, exists
		}
	}
	b.locator = now.Locator()
	return b.locator.Find(birth.ID)
}

// salvage fetches a payload from another member after this node failed to read its own copy. The "unread"
// argument is the error of that read. If no member supplies the payload, the outcome depends on that
// error: if the local copy is corrupt, the backup leaves the payload out, and otherwise the backup fails.
func (b *salvager) salvage(s fsm.Stored, unread error) (string, error) {
	text, ok := b.fetch(s)
	if !ok && !b.reached { // Dial the members that have no connection to this node, because a partition may have just healed.
		b.reached = true
		b.n.mesh.Reach()
		text, ok = b.fetch(s)
	}
	if ok {
		return text, nil
	}
	if !errors.Is(unread, fsm.ErrBadCopy) {
		b.n.log.Warn("a backup failed because the disk returned an error; the payload may be intact", "message", s.ID.String(), "error", unread)
		return "", unread
	}
	b.n.log.Error("a backup lacks the payload of a message, because there is no good copy within reach", "message", s.ID.String(), "error", unread)
	return "", snapshot.ErrLeaveOut
}

const appliedPoll = 5 * time.Millisecond

type backup struct {
	image   *fsm.Image
	salvage snapshot.Salvage
}

// WriteTo implements [io.WriterTo].
func (b backup) WriteTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	err := snapshot.WriteBackup(counted, b.image, b.salvage)
	return counted.n, err
}

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}
