package faults

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"
)

const (
	bodyTimeout  = 30 * time.Second
	maxBodyBytes = 64 << 20
)

// readAhead reads a request's body before any rule applies, for two reasons. Closing a connection that has
// unread data resets it, so the client could lose an injected response. And while the body is unread, the
// server may not notice that the client has disconnected.
func readAhead(w http.ResponseWriter, r *http.Request) []byte {
	if r.ContentLength == 0 {
		return nil
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout))
	body, _ := io.ReadAll(io.LimitReader(r.Body, maxBodyBytes)) // Ignore the error, because the API gets the same error when it reads the body.
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(body), r.Body), r.Body}
	return body
}

// delay pauses a request for each of the given delay rules in turn. If the request is a send, and its
// client neither disconnects nor retries meanwhile, the client's timeout is evidently longer than the
// pauses. delay then records their sum in the longestWait statistic of each delay rule that fired.
func (i *Injector) delay(r *http.Request, p *plan, rules []*rule) {
	var waited time.Duration
	for _, delaying := range rules {
		waited += pause(r.Context(), delaying)
	}
	hasLeft := r.Context().Err() != nil
	if waited == 0 || p.send == "" || hasLeft {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if p.retried {
		return
	}
	for _, fired := range p.rules {
		if fired.Fault == faultDelay {
			fired.longestWait = max(fired.longestWait, waited)
			i.save(fired)
		}
	}
}

// pause waits for a rule's delay even if the client disconnects, as a request that is delayed in the
// network would. It returns that delay, or 0 if the end of the rule or the server's shutdown cut it short.
func pause(ctx context.Context, r *rule) time.Duration {
	d := time.Duration(r.DelayMs) * time.Millisecond
	timer := time.NewTimer(d)
	defer timer.Stop()
	for done := ctx.Done(); ; done = nil {
		select {
		case <-timer.C:
			return d
		case <-r.ended:
			return 0
		case <-done:
			if context.Cause(ctx) != context.Canceled {
				return 0
			}
		}
	}
}

// forget removes a finished request from the table of sends in progress. The plan p holds the faults that
// were chosen for that request.
func (i *Injector) forget(p *plan) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.latest[p.send] == p {
		delete(i.latest, p.send)
	}
}
