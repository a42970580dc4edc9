package cluster

import (
	"log/slog"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/fsm"
)

// expiryLogPause is the least time between two log lines about one queue.
const expiryLogPause = time.Minute

// expiryLog logs the messages that retention deletes, summed for each queue.
type expiryLog struct {
	log *slog.Logger

	mu     sync.Mutex
	queues map[queueName]expirySum // the queues that have unlogged deletions, or have been logged recently
}

type queueName struct{ spool, queue string }

type expirySum struct {
	messages uint64
	loggedAt time.Time
}

func newExpiryLog(log *slog.Logger) *expiryLog {
	return &expiryLog{log: log, queues: make(map[queueName]expirySum)}
}

func (e *expiryLog) add(all []fsm.Expired) {
	if len(all) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, expired := range all {
		name := queueName{expired.Spool, expired.Queue}
		sum := e.queues[name]
		sum.messages += expired.Messages
		e.queues[name] = sum
	}
}

// run logs the sums until stop is closed, and then logs what is left.
func (e *expiryLog) run(stop <-chan struct{}) {
	lifecycle.Every(time.Second, stop, func() { e.flush(expiryLogPause) })
	e.flush(0)
}

// flush logs the sums of the queues whose last line is at least pause old.
func (e *expiryLog) flush(pause time.Duration) {
	for _, expired := range e.take(pause) {
		e.log.Warn("messages were deleted because their retention ended; to keep such messages, remove the retention or add a dead-letter queue with deadLetterExpired",
			"spool", expired.Spool, "queue", expired.Queue, "messages", expired.Messages)
	}
}

// take is separate from flush so that a slow log does not hold up the entries that are being applied.
func (e *expiryLog) take(pause time.Duration) (due []fsm.Expired) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for name, sum := range e.queues {
		switch {
		case time.Since(sum.loggedAt) < pause:
		case sum.messages == 0:
			delete(e.queues, name)
		default:
			due = append(due, fsm.Expired{Spool: name.spool, Queue: name.queue, Messages: sum.messages})
			e.queues[name] = expirySum{loggedAt: time.Now()}
		}
	}
	return due
}
