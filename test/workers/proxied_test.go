package workers

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// traffic counts what a proxy has seen of the workers.
type traffic struct {
	connections atomic.Int64
	timeouts    atomic.Int64 // requests that a worker abandoned, which closes their connection
}

// connectionKey is the context key of the [net.Conn] on which a proxy or a service got a request.
type connectionKey struct{}

func withConnection(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, c)
}

// proxy puts a proxy between the scenario's workers and a node. The proxy calls see with each request, and
// each observer with each response.
func (s *site) proxy(see func(*http.Request), observers ...func(*http.Response)) *traffic {
	seen := new(traffic)
	node, err := url.Parse(s.nodes[0])
	must(s.t, err)
	server := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		FlushInterval: -1,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(node)
			see(r.Out)
		},
		ModifyResponse: func(r *http.Response) error {
			for _, observe := range observers {
				observe(r)
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, _ error) {
			if r.Context().Err() != nil {
				seen.timeouts.Add(1)
			}
			w.WriteHeader(http.StatusBadGateway)
		},
	})
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			seen.connections.Add(1)
		}
	}
	server.Config.ConnContext = withConnection
	server.Start()
	s.t.Cleanup(server.Close)
	s.nodes = []string{server.URL}
	return seen
}

// invalidLease simulates a restored cluster, which rejects earlier leases with invalid_token. The worker
// handles one message at a time. It must cancel the handler at the first such rejection, so that it can
// take the next message.
func invalidLease(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(9), MaxRetries: new(0)})
	const foreign = "from-another-cluster"
	var rejections atomic.Int64
	s.proxy(func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/renew") && len(s.out.lines("start ")) < 2 {
			r.Header.Set("Spooler-Lease", foreign)
		}
	}, func(r *http.Response) { // Count rejections in the responses and not in the requests, because a renewal may time out instead of being rejected.
		if r.Request.Header.Get("Spooler-Lease") == foreign {
			rejections.Add(1)
		}
	})
	s.send("wait", "order")
	worker := s.start()
	s.awaitLines("done order", 1)
	worker.stop()
	if n := rejections.Load(); n > 2 { // A slow node may cause one repeated request.
		t.Errorf("the handler outlasted %d rejected renewals", n)
	}
}

// idleSlots checks that the number of receive requests to a rate-limited queue depends on the number of
// messages, and not on how many messages the worker can handle at once (its slots).
func idleSlots(t *testing.T, k kind, on target) {
	const messages, slots = 30, 40
	s := newSite(t, k, on, client.Settings{RecvRateLimit: &client.RateLimit{IntervalMicros: 100_000, Burst: 1}})
	var receives atomic.Int64
	s.proxy(func(r *http.Request) {
		if strings.Contains(r.URL.Path, "/recv") && len(s.out.lines("start ")) < messages {
			receives.Add(1)
		}
	})
	s.send(numbered(0, messages)...)
	worker := s.start("--concurrency", strconv.Itoa(slots))
	s.awaitIdle()
	worker.stop()
	t.Logf("%d receives for %d messages", receives.Load(), messages)
	if receives.Load() > slots+4*messages {
		t.Error("idle slots poll for every token")
	}
}

// connectionsAreReused checks that the number of connections depends on a worker's slots, and not on the
// number of messages. A slot may have a receive, a renewal and a settlement in flight at once.
func connectionsAreReused(t *testing.T, k kind, on target) {
	const rounds, round, slots = 6, 24, 12
	s := newSite(t, k, on, client.Settings{})
	seen := s.proxy(func(*http.Request) {})
	worker := s.start("--concurrency", strconv.Itoa(slots))
	for i := range rounds { // The connections are idle between rounds, so a pool that is too small closes some.
		s.send(numbered(i*round, round)...)
		s.awaitIdle()
	}
	opened, timeouts := seen.connections.Load(), seen.timeouts.Load()
	worker.stop()
	t.Logf("%d connections for %d slots, %d messages and %d timeouts", opened, slots, rounds*round, timeouts)
	if opened > 3*slots+timeouts {
		t.Error("the worker does not reuse its connections")
	}
}
