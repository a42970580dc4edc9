package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	declareTimeout = 10 * time.Second // the timeout of one attempt
	declarePause   = 100 * time.Millisecond
	declareWait    = 5 * time.Second // the pause between attempts if the queue files that remain to be applied need an operator's action
)

// declaring wraps a node so that it reports ready only once the queues and topics that the operator has
// declared in files exist. A client that waits for readiness expects to be able to use those queues and
// topics.
type declaring struct {
	*cluster.Node
	declared   atomic.Bool
	held       atomic.Pointer[heldTopics]
	refused    *refusedReport
	firstRound chan struct{} // closed once every file has been tried
}

// startDeclaring applies the files in the background. Until each has been tried, any of them may be refused, so
// all declared topics are held.
func startDeclaring(ctx context.Context, node *cluster.Node, files []queuefile.File, refused *refusedReport, logger *slog.Logger) *declaring {
	d := &declaring{Node: node, refused: refused, firstRound: make(chan struct{})}
	d.held.Store(allTopics(files))
	go d.declare(ctx, files, logger)
	return d
}

var errDeclaring = errors.New("the queues declared in files are still being created")

// Ready implements [httpapi.Broker].
func (d *declaring) Ready() error {
	if err := d.Node.Ready(); err != nil || d.declared.Load() {
		return err
	}
	return errDeclaring
}

// declare creates the missing queues and topics, and leaves existing ones unchanged. If a file refers to a
// queue that does not exist, declare retries that file after the remaining files, because one of those may
// create the queue. It also retries a file that the cluster has refused, for example because of a quota.
func (d *declaring) declare(ctx context.Context, all []queuefile.File, logger *slog.Logger) {
	logged := map[string]string{} // the last cause that was logged for each file
	endRound := sync.OnceFunc(func() { close(d.firstRound) })
	defer endRound()
	for queues := all; len(queues) > 0; {
		var waiting []queuefile.File
		var causes []error
		for _, q := range queues {
			err := d.declareOne(ctx, q, logger)
			for err != nil && !needsOperator(err) && sleep.For(ctx, declarePause) {
				err = d.declareOne(ctx, q, logger) // The previous attempt found no leader, or had an unknown outcome.
			}
			if err != nil {
				waiting, causes = append(waiting, q), append(causes, err)
			}
		}
		d.held.Store(topicsToHold(all, waiting, causes))
		endRound()
		// No file succeeded in this round, so an operator has to act. Report ready anyway. The files may be
		// waiting for a rolling upgrade, which would stall if this node stayed unready.
		if len(waiting) == len(queues) && ctx.Err() == nil {
			d.refused.set(waiting, causes, d.held.Load())
			d.declared.Store(true)
			for i, q := range waiting {
				if cause := causes[i].Error(); logged[q.Path] != cause {
					logged[q.Path] = cause
					logWaiting(logger, q, causes[i], slices.ContainsFunc(causes, awaitsUpgrade))
				}
			}
		}
		if len(waiting) == len(queues) && !sleep.For(ctx, declareWait) {
			return
		}
		queues = waiting
	}
	d.refused.clear()
	d.declared.Store(true)
}

// logWaiting logs why a file cannot be applied yet.
func logWaiting(logger *slog.Logger, q queuefile.File, cause error, upgradePending bool) {
	if refused, ok := errors.AsType[*refusal](cause); ok {
		logger.Warn(refused.action, q.Kind(), q.Name, "file", q.Path, "code", fmt.Sprint(refused.result.Code), "error", cause, "retryEvery", declareWait.String())
		return
	}
	message := "a queue declared in a file cannot be created until its dead-letter queue exists and all nodes support its settings"
	if q.Topic != nil {
		message = "a topic declared in a file accepts no publish until the queues that it subscribes exist"
	}
	if q.Schedule != nil {
		message = "a schedule declared in a file cannot be stored until all nodes support its settings and the cluster has room for it"
	}
	logger.Error(message, q.Kind(), q.Name, "file", q.Path, "upgradePending", upgradePending, "error", cause)
}

var errNoTarget = errors.New("a queue that the file names is missing or draining")

// needsOperator reports whether an immediate retry would fail in the same way.
func needsOperator(err error) bool {
	_, rejected := errors.AsType[*schedule.RejectedError](err)
	_, refused := errors.AsType[*refusal](err)
	return rejected || refused || errors.Is(err, errNoTarget) || awaitsUpgrade(err)
}

// awaitsUpgrade reports whether a command failed because some nodes run an older version.
func awaitsUpgrade(err error) bool {
	behind, ok := errors.AsType[*fsm.BehindError](err)
	return ok && len(behind.Nodes) > 0
}

// declareOne creates a queue or a topic if it is missing, or declares a schedule. It returns an error if
// the attempt must be repeated.
func (d *declaring) declareOne(ctx context.Context, q queuefile.File, logger *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, declareTimeout)
	defer cancel()
	if q.Topic != nil {
		return d.declareTopic(ctx, q, logger)
	}
	if q.Schedule != nil {
		s, _, err := schedule.Store{Node: d.Node, Spool: fsm.DefaultSpool}.Put(ctx, q.Name, *q.Schedule)
		if err == nil {
			logger.Info("declared a schedule from its file", "schedule", q.Name, "file", q.Path, "paused", s.Paused)
		}
		return err
	}
	found, err := d.Read(ctx, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: q.Name})
	if err != nil {
		return err
	}
	if found.Code == fsm.CodeOK {
		if other := differences(q.Settings, found.Queues[0].Settings); len(other) > 0 {
			logger.Warn("an existing queue differs from its file and was left unchanged", "queue", q.Name, "file", q.Path, "settings", other)
		}
		return nil
	}
	made, err := d.Do(ctx, &fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: q.Name, Patch: q.Settings})
	switch {
	case err != nil:
		return err
	case made.Code == fsm.CodeQueueExists:
		return errors.New("another node created the queue first")
	case made.Code == fsm.CodeTargetNotFound:
		return errNoTarget
	case made.Code != fsm.CodeOK:
		return &refusal{"cannot create a queue from its file", made}
	}
	logger.Info("created a queue from its file", "queue", q.Name, "file", q.Path)
	return nil
}

// differences returns the names of the settings whose current values differ from those in the queue's
// configuration file. It ignores the settings that the file does not set.
func differences(file fsm.Patch, current fsm.Settings) (names []string) {
	for s := range file.Set.Settings() {
		if s.Value(&file.To) != s.Value(&current) {
			names = append(names, s.Name)
		}
	}
	return names
}
