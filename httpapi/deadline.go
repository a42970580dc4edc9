package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/internal/filter"
)

// deadlineStep is how long [deadlines] gives the same timeout context to new commands before it creates a
// fresh one.
const deadlineStep = time.Second

const (
	// slowestLink is the lowest supported bandwidth between nodes, 10 Mbit/s, in bytes per second.
	slowestLink = 1_250_000
	// bodyTransfers is how often a request's body crosses the leader's link: from one follower, and to two.
	bodyTransfers = 3
	// copyRecordBytes is roughly what one copy of a publish counts toward the size of a log entry.
	copyRecordBytes = 256
	// A timeout grows by whole transferSteps, so that requests of similar sizes can share a context. The rest
	// of the transfer fits into brokerTimeout.
	transferStep     = 5 * time.Second
	maxTransferSteps = 16 // enough for the largest body, and within writeTimeout
)

// transferSteps returns how many whole steps the slowest link needs for so many bytes.
func transferSteps(bytes int64) time.Duration {
	return min(time.Duration(bytes)*time.Second/slowestLink/transferStep, maxTransferSteps)
}

// deadlines provides contexts that expire after brokerTimeout and the time for a transfer between nodes,
// or up to deadlineStep later. Requests that
// start within one deadlineStep share a context, because a separate timer would be a large part of a
// request's cost.
type deadlines struct {
	latest [maxTransferSteps + 1]atomic.Pointer[deadline]
}

type deadline struct {
	context.Context
	sharedUntil time.Time // when the context stops being shared
}

func (d *deadlines) next(bytes int64) context.Context {
	now, steps := time.Now(), transferSteps(bytes)
	if latest := d.latest[steps].Load(); latest != nil && now.Before(latest.sharedUntil) {
		return latest
	}
	ctx, cancel := context.WithDeadline(context.Background(), now.Add(deadlineStep+brokerTimeout+steps*transferStep))
	_ = cancel // No request knows whether it is the last user of the shared context, so only the deadline ends it.
	made := &deadline{ctx, now.Add(deadlineStep)}
	d.latest[steps].Store(made)
	return made
}

// commandContext returns the context for a command. It carries the request's deadline for admission. The context itself
// does not end if the client disconnects, so that a change that has begun reaches a known outcome.
func (c *request) commandContext() context.Context {
	return c.transferContext(bodyTransfers * c.bytesIn)
}

// batchContext is like [request.commandContext], but also allows for the copies of each publish. They fill log
// entries as a larger body would, and a slow disk needs a second for each entry.
func (c *request) batchContext(commands []fsm.Command) context.Context {
	bytes := c.bytesIn
	for i := range commands {
		if sends := commands[i].Sends(); commands[i].Topic != "" || len(sends) > 0 && sends[0].Topic != "" {
			bytes += int64(max(len(sends), 1)) * fsm.MaxSubscriptions * copyRecordBytes
		}
	}
	return c.transferContext(bodyTransfers * bytes)
}

// receiveContext returns the context for a receive of at most so many bytes. A full batch crosses the slowest
// link within brokerTimeout, so only a raised payload limit makes a receive outlast the clients' timeouts.
func (c *request) receiveContext(maxBytes int64) context.Context {
	return c.transferContext(max(maxBytes-maxDeliveredBytes, 0))
}

// transferContext returns the context for a command that may move so many bytes between nodes.
func (c *request) transferContext(bytes int64) context.Context {
	ctx := c.s.deadlines.next(bytes)
	if c.op.lane != laneSettlements { // They pass the others, and are worth making even if their clients have left.
		ctx = budget.WithAdmission(ctx, c.admission)
	}
	if c.topic != "" && c.sqs == nil {
		ctx = filter.Strictly(ctx)
	}
	return c.permitted(c.traced(ctx))
}
