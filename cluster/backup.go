package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Backup returns the state with every change that was answered before the call, to
// be written while the node goes on. It is this node's: whoever leads meanwhile
// does not matter.
func (n *Node) Backup(ctx context.Context) (io.WriterTo, error) {
	ctx, cancel := n.bounded(ctx)
	defer cancel()
	if n.capacity.memory.Critical() {
		return nil, errCritical // what is acked meanwhile would stay in memory
	}
	a, err := n.Read(ctx, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool}) // for the index that a leader has
	if err != nil {
		return nil, err
	}
	for n.replica.index.Load() < a.AppliedIndex {
		select {
		case <-time.After(awaitLook):
		case <-ctx.Done():
			return nil, cancelled(ctx)
		case <-n.life.tasks.stop:
			return nil, fsm.ErrClosed
		}
	}
	image, err := n.replica.image()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fsm.ErrShuttingDown, err)
	}
	if image.Header().Index < a.AppliedIndex {
		return nil, fsm.NotAppliedError("this node is installing a snapshot")
	}
	if n.replica.backlog.Health().MissingBytes > 0 {
		return nil, fsm.NotAppliedError("this node is still fetching payloads from the others")
	}
	return backup{image, (&salvager{n: n, image: image}).salvage}, nil
}

// salvager supplies the payloads of a backup that this node cannot read.
type salvager struct {
	n       *Node
	image   *fsm.Image   // that the backup holds
	locator *fsm.Locator // for a later state, once one was needed
}

// A member that is ahead may have moved a message. This node then waits for the move.
const (
	salvageAttempts = 5
	salvagePause    = 100 * time.Millisecond
)

// fetch asks the other members for a payload, under the id that its message has by now.
func (b *salvager) fetch(s fsm.Stored) (string, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), b.n.cfg.tuning.callTimeout)
	defer cancel()
	birth, _ := b.image.BirthOf(s.ID)
	for range salvageAttempts {
		text, outcome := b.n.repair.read(ctx, s)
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

// locate returns the current id of a message that had the given one.
func (b *salvager) locate(id fsm.MessageID, birth fsm.Birth) (fsm.MessageID, bool) {
	now := b.n.replica.shared().Image()
	if _, exists := now.BirthOf(id); exists {
		return id, true
	}
	if b.locator != nil { // A new one takes time for every moved message.
		if found, exists := b.locator.Find(birth.ID); !exists || found != id {
			return found, exists
		}
	}
	b.locator = now.Locator()
	return b.locator.Find(birth.ID)
}

// salvage decides what a backup does about a payload that this node cannot read.
func (b *salvager) salvage(s fsm.Stored, unread error) (string, error) {
	if text, ok := b.fetch(s); ok {
		return text, nil
	}
	if !errors.Is(unread, fsm.ErrBadCopy) {
		b.n.log.Warn("a backup failed because the disk returned an error; the payload may be intact", "message", s.ID.String(), "error", unread)
		return "", unread
	}
	b.n.log.Error("a backup lacks the payload of a message, because there is no good copy within reach", "message", s.ID.String(), "error", unread)
	return "", snapshot.ErrLeaveOut
}

const awaitLook = 5 * time.Millisecond

type backup struct {
	image   *fsm.Image
	salvage snapshot.Salvage
}

// WriteTo implements [io.WriterTo].
func (b backup) WriteTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	err := snapshot.WriteSalvaging(counted, b.image, b.salvage)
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
