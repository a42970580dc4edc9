package push

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// restStep is the interval between requests to a service that turns them all away.
const restStep = 100 * time.Millisecond

// slowdown slows the worker down while its requests are turned away. It never affects what happens to a message.
type slowdown struct {
	mu       sync.Mutex
	refusals int           // since the latest answer
	answered chan struct{} // closed by the next answer; nil until a slot rests
	restsEnd time.Time     // when the last of the resting slots continues
}

// rest records the result of a request, and waits until its slot may take another message.
func (p *slowdown) rest(ctx context.Context, status int) {
	wait, answered := p.note(status)
	if wait == 0 {
		return
	}
	select {
	case <-ctx.Done():
	case <-answered:
	case <-time.After(wait):
	}
}

func (p *slowdown) note(status int) (wait time.Duration, answered <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isAnswer(status) {
		if p.answered != nil {
			close(p.answered)
		}
		p.refusals, p.answered, p.restsEnd = 0, nil, time.Time{}
	}
	if turnedAway := isBusy(status) || deniesAccess(status) || status == http.StatusBadGateway; !turnedAway {
		return 0, nil
	}
	if p.refusals++; p.refusals <= longRun {
		return 0, nil
	}
	if p.answered == nil {
		p.answered = make(chan struct{})
	}
	wait = max(time.Until(p.restsEnd), 0) + restStep
	p.restsEnd = time.Now().Add(wait)
	return wait, p.answered
}
