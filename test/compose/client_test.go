//go:build docker

package compose

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
)

const (
	queuePath = "/v1/spools/default/queues/orders"
	poll      = 100 * time.Millisecond
	// waitTimeout limits each wait for an expected event. It only prevents a hang, and is not
	// an assertion about timing.
	waitTimeout = 90 * time.Second
)

// httpClient has a timeout, because a paused node never responds. It does not reuse connections,
// because a port may move to another container.
var httpClient = &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

type response struct {
	status    int
	header    http.Header
	body      []byte
	uncertain bool // whether an earlier attempt may already have taken effect
}

// call sends one request to one service.
func (p *project) call(service, method, path string, body []byte, headers ...string) (response, error) {
	base, err := p.url(service)
	if err != nil {
		return response{}, err
	}
	req, err := http.NewRequest(method, base+path, bytes.NewReader(body))
	if err != nil {
		return response{}, err
	}
	req.Header.Set("Authorization", "Bearer any")
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := httpClient.Do(req)
	if err != nil {
		p.forget(service)
		return response{}, err
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	return response{status: res.StatusCode, header: res.Header, body: data}, err
}

// settled sends a POST request to each service in turn, starting with service number n, until a response
// has a definite outcome.
func (p *project) settled(n int, path string, body []byte, headers ...string) (a response) {
	p.t.Helper()
	uncertain := false
	await.UntilState(p.t, path+" answered", func() (bool, string) {
		service := services[n%len(services)]
		n++
		var err error
		a, err = p.call(service, http.MethodPost, path, body, headers...)
		a.uncertain = uncertain
		uncertain = uncertain || err != nil || a.status >= 500
		return err == nil && a.status < 500, fmt.Sprintf("%s: %d %s %v", service, a.status, a.body, err)
	})
	return a
}

// awaitReady returns when every service is ready.
func (p *project) awaitReady() {
	p.t.Helper()
	for _, service := range services {
		await.UntilState(p.t, service+" ready", func() (bool, string) {
			a, err := p.call(service, http.MethodGet, "/readyz", nil)
			return err == nil && a.status == http.StatusOK, fmt.Sprintf("%d %s %v", a.status, a.body, err)
		})
	}
}

// leader returns the service that reports itself as the leader.
func (p *project) leader() (found string) {
	p.t.Helper()
	await.UntilState(p.t, "one leader", func() (bool, string) {
		var leaders []string
		for _, service := range services {
			a, err := p.call(service, http.MethodGet, "/metrics", nil)
			if err != nil {
				return false, err.Error()
			}
			if bytes.Contains(a.body, []byte("\nspoolraft_raft_is_leader 1\n")) {
				leaders = append(leaders, service)
			}
		}
		if len(leaders) == 1 {
			found = leaders[0]
		}
		return len(leaders) == 1, fmt.Sprintf("leaders are %v", leaders)
	})
	return found
}

// producer sends keyed messages one at a time, rotating through the nodes. It retries each
// message at the next node, with the same key, until it gets a definite response.
type producer struct {
	p      *project
	name   string
	sent   atomic.Int64
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu  sync.Mutex
	ids map[string]string // the message id of each key
	err error
}

func (p *project) produce(name string) *producer {
	ctx, cancel := context.WithCancel(context.Background())
	r := &producer{p: p, name: name, cancel: cancel, ids: map[string]string{}}
	r.done.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			if err := r.send(ctx, fmt.Sprintf("%s-%d", name, n), n); err != nil {
				r.mu.Lock()
				r.err = err
				r.mu.Unlock()
				return
			}
		}
	})
	p.t.Cleanup(func() { cancel(); r.done.Wait() })
	return r
}

// send repeats the send of one message until the message is stored, within a time limit. It keeps trying
// even after ctx is canceled, so that the test learns the message id for every deduplication key.
func (r *producer) send(ctx context.Context, key string, first int) error {
	start := time.Now()
	last := ""
	for n := first; time.Since(start) < 2*waitTimeout; n++ {
		service := services[n%len(services)]
		a, err := r.p.call(service, http.MethodPost, queuePath+"/send", []byte(key), "Spooler-Dedup-String", key)
		switch {
		case err == nil && (a.status == http.StatusCreated || a.status == http.StatusOK):
			r.mu.Lock()
			r.ids[key] = a.header.Get("Spooler-Message-Id")
			r.mu.Unlock()
			r.sent.Add(1)
			return nil
		case err == nil && a.status < 500 && a.status != http.StatusConflict:
			return fmt.Errorf("send of %s at %s answered %d %s", key, service, a.status, a.body)
		}
		last = fmt.Sprintf("%s: %d %s %v", service, a.status, a.body, err)
		select {
		case <-time.After(poll):
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("send of %s found no taker; last: %s", key, last)
}

// awaitProgress waits until the producer has sent n more messages.
func (r *producer) awaitProgress(n int64) {
	r.p.t.Helper()
	target := r.sent.Load() + n
	await.UntilState(r.p.t, fmt.Sprintf("%d more sends by %s", n, r.name), func() (bool, string) {
		r.mu.Lock()
		err := r.err
		r.mu.Unlock()
		if err != nil {
			r.p.t.Fatal(err)
		}
		return r.sent.Load() >= target, fmt.Sprintf("%d sent", r.sent.Load())
	})
}

// stop stops the producer, and returns the message id of each key that it sent.
func (r *producer) stop(t *testing.T) map[string]string {
	t.Helper()
	r.cancel()
	r.done.Wait()
	if r.err != nil {
		t.Fatal(r.err)
	}
	return r.ids
}
