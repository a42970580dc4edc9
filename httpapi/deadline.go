package httpapi

import (
	"context"
	"sync/atomic"
	"time"
)

// deadlineStep is how long [deadlines] gives the same timeout context to new commands before it creates a
// fresh one.
const deadlineStep = time.Second

// deadlines provides contexts that expire after brokerTimeout, or up to deadlineStep later. Requests that
// start within one deadlineStep share a context, because a separate timer would be a large part of a
// request's cost.
type deadlines struct{ latest atomic.Pointer[deadline] }

type deadline struct {
	context.Context
	sharedUntil time.Time // when the context stops being shared
}

func (d *deadlines) next() context.Context {
	now := time.Now()
	if latest := d.latest.Load(); latest != nil && now.Before(latest.sharedUntil) {
		return latest
	}
	ctx, cancel := context.WithDeadline(context.Background(), now.Add(deadlineStep+brokerTimeout))
	_ = cancel // No request knows whether it is the last user of the shared context, so only the deadline ends it.
	made := &deadline{ctx, now.Add(deadlineStep)}
	d.latest.Store(made)
	return made
}

// commandContext returns the context for a command. The context does not end if the client disconnects, so
// that a change that has begun reaches a known outcome.
func (c *request) commandContext() context.Context { return c.traced(c.s.deadlines.next()) }
