package client

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

// NotNow returns the error with which a handler says that a service has asked it to wait, as with Retry-After. The
// consumer postpones the message for the delay, which uses no retry, and starts no other message for as long. The
// delay is rounded up to whole seconds, from one second to a week. The text of err, which may be nil, becomes the reason.
func NotNow(delay time.Duration, err error) error {
	delay = min(max(delay, time.Second), longestDelay)
	return &notNowError{cmp.Or(err, errors.New("not now")), time.Duration(wholeSeconds(delay)) * time.Second}
}

type notNowError struct {
	error
	delay time.Duration
}

func (e *notNowError) Unwrap() error { return e.error }

// notNow pauses the consumer, and postpones the message.
func (r *consumerRun) notNow(l *keptLease, delay time.Duration, reason string) {
	wasOn := r.pause.extend(delay)
	l.settle(Settle{Op: OpPostpone, Delay: delay, Reason: reason})
	if !wasOn {
		r.log(slog.LevelInfo, "the worker pauses, because a handler has asked for that", "for", delay.String(), "reason", reason)
	}
}

// pause is the time for which a consumer starts no message.
type pause struct {
	mu    sync.Mutex
	until time.Time
}

// extend makes the pause last for at least so long, and reports whether it had begun already.
func (p *pause) extend(d time.Duration) (wasOn bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := time.Until(p.until)
	p.until = time.Now().Add(max(left, d))
	return left > 0
}

func (p *pause) left() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.until.IsZero() {
		return 0
	}
	return time.Until(p.until)
}

func (p *pause) isOn() bool { return p.left() > 0 }

// await returns when the pause or ctx has ended.
func (p *pause) await(ctx context.Context) {
	for p.isOn() && ctx.Err() == nil {
		sleep(ctx, p.left())
	}
}
