package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	declareTimeout = 10 * time.Second // the timeout of one attempt
	declarePause   = 100 * time.Millisecond
	declareWait    = 5 * time.Second // the pause between attempts at a queue that needs an operator
)

// declaring wraps a node so that it reports ready only once the queues in its files exist. A
// client that waits for readiness expects to use them.
type declaring struct {
	*cluster.Node
	declared atomic.Bool
}

var errDeclaring = errors.New("the queues declared in files are still being created")

// Ready implements [httpapi.Broker].
func (d *declaring) Ready() error {
	if err := d.Node.Ready(); err != nil || d.declared.Load() {
		return err
	}
	return errDeclaring
}

// declare creates the missing queues and leaves existing ones unchanged. A queue whose
// dead-letter queue is missing is tried again after the others, which may include that queue.
func (d *declaring) declare(ctx context.Context, queues []declaredQueue, logger *slog.Logger) {
	for len(queues) > 0 {
		var waiting []declaredQueue
		behind := false
		for _, q := range queues {
			err := d.declareOne(ctx, q, logger)
			for err != nil && err != errNoTarget && !awaitsUpgrade(err) && sleep(ctx, declarePause) {
				err = d.declareOne(ctx, q, logger) // The previous attempt found no leader, or had an unknown outcome.
			}
			if err != nil {
				waiting, behind = append(waiting, q), behind || awaitsUpgrade(err)
			}
		}
		// No queue made progress, so the remaining ones need an operator. Report ready anyway,
		// because staying unready would stall the rolling upgrade that they may need.
		if len(waiting) == len(queues) && ctx.Err() == nil && !d.declared.Swap(true) {
			for _, q := range waiting {
				logger.Error("a queue declared in a file cannot be created until its dead-letter queue exists and all nodes support its settings",
					"queue", q.name, "file", q.path, "upgradePending", behind)
			}
		}
		if len(waiting) == len(queues) && !sleep(ctx, declareWait) {
			return
		}
		queues = waiting
	}
	d.declared.Store(true)
}

var errNoTarget = errors.New("the dead-letter queue does not exist")

// awaitsUpgrade reports whether a command failed because some nodes run an older version.
func awaitsUpgrade(err error) bool {
	behind, ok := errors.AsType[*fsm.BehindError](err)
	return ok && len(behind.Nodes) > 0
}

// sleep waits for d. It reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// declareOne creates a queue if it is missing. It returns an error if the attempt must be
// repeated.
func (d *declaring) declareOne(ctx context.Context, q declaredQueue, logger *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, declareTimeout)
	defer cancel()
	found, err := d.Read(ctx, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: q.name})
	if err != nil {
		return err
	}
	if found.Code == fsm.CodeOK {
		if other := differences(q.settings, found.Queues[0].Settings); len(other) > 0 {
			logger.Warn("an existing queue differs from its file and was left unchanged", "queue", q.name, "file", q.path, "settings", other)
		}
		return nil
	}
	made, err := d.Do(ctx, &fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: q.name, Patch: q.settings})
	switch {
	case err != nil:
		return err
	case made.Code == fsm.CodeQueueExists:
		return errors.New("another node created the queue first")
	case made.Code == fsm.CodeTargetNotFound:
		return errNoTarget
	case made.Code == fsm.CodeOK:
		logger.Info("created a queue from its file", "queue", q.name, "file", q.path)
	default:
		logger.Warn("cannot create a queue from its file", "queue", q.name, "file", q.path, "code", fmt.Sprint(made.Code))
	}
	return nil
}

// differences returns the names of the settings in which a queue differs from its file.
func differences(file fsm.Patch, current fsm.Settings) (names []string) {
	for s := range file.Set.Settings() {
		if s.Value(&file.To) != s.Value(&current) {
			names = append(names, s.Name)
		}
	}
	return names
}
