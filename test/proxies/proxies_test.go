package proxies

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const queues = "/v1/spools/default/queues/"

// startNode starts the proxy, and one node that stands for all three. It returns the path of the node's log.
func (s *site) startNode(flags ...string) string {
	log, err := os.Create(filepath.Join(s.dir, "node.log"))
	s.must(err)
	defer log.Close()
	n, b := parts.NewNodes(s, parts.Build(s), s.dir, 1)[0], backend{parts.FreeAddress(s), parts.FreeAddress(s)}
	n.Log, n.Flags = log, append(flags, "--insecure-any-key", "--tls", s.dir, "--https", b.api, "--sqs", b.sqs)
	n.Start(s)
	n.AwaitReady(s)
	s.start([3]backend{b, b, b})
	s.want(201, "PUT", queues+"orders", "{}")
	return log.Name()
}

func TestTheAPIsWork(t *testing.T) {
	forEachProxy(t, func(s *site) {
		log := s.startNode("--trusted-proxies", "127.0.0.1", "--max-payload", "2097152")
		await.UntilState(s, "the audit log names the client", func() (bool, string) {
			text, _ := os.ReadFile(log)
			return strings.Contains(string(text), `"client":"`+clientAddress+`"`), string(text)
		})
		if got := s.want(201, "PUT", queues+"other", `{"maxRetries":77}`); !strings.Contains(got, `"maxRetries":77`) {
			s.Errorf("the settings were lost: %s", got)
		}

		ctx, leave := context.WithCancel(s.Context())
		go s.do(s.request(ctx, "POST", s.api+queues+"orders/recv?waitSeconds=60", "workers", ""))
		awaitMetric := func(line string) {
			await.Until(s, line, func() bool { return strings.Contains(s.want(200, "GET", "/metrics", ""), line) })
		}
		awaitMetric(`spoolraft_queue_waiting_receives{queue="orders",spool="default"} 1`)
		leave()
		awaitMetric(`spoolraft_http_requests_total{operation="receive",outcome="client_gone"} 1`)

		large := strings.Repeat("x", 2<<20)
		s.want(201, "POST", queues+"orders/send", large)
		if s.want(200, "POST", queues+"orders/recv", "") != large {
			s.Error("the payload has changed")
		}
		s.want(200, "GET", "/v1/cluster/backup", "")

		r := s.request(s.Context(), "GET", s.api+queues+"orders", "shop", "")
		r.Header.Set("Padding", large[:32<<10])
		if status, body := s.do(r); status != http.StatusOK {
			s.Errorf("a header as long as the attributes of an ack-and-send got %d %s", status, body)
		}

		r = s.request(s.Context(), "POST", s.sqs, "shop", "Action=GetQueueUrl&QueueName=orders")
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if status, body := s.do(r); !strings.Contains(body, "https://"+s.sqs+"/") {
			s.Errorf("the queue's URL lacks the host that a client signs: %d %s", status, body)
		}
	})
}

// One key keeps trying three times as many long polls as the node allows connections.
func TestKeysStayIsolated(t *testing.T) {
	forEachProxy(t, func(s *site) {
		s.startNode("--max-connections", "20")
		s.want(201, "PUT", queues+"idle", "{}")
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, stop := context.WithCancel(s.Context())
		defer stop()
		var refused atomic.Int64
		turns := make(chan struct{}) // paces the workers by the other key's requests
		defer close(turns)
		for range 60 {
			workers.Go(func() {
				for range turns {
					if status, _ := s.do(s.request(ctx, "POST", s.api+queues+"idle/recv?waitSeconds=60", "workers", "")); status != 204 {
						refused.Add(1)
					}
				}
			})
		}
		for refused.Load() < 100 {
			for range 4 {
				turns <- struct{}{}
			}
			s.want(201, "POST", queues+"orders/send", "x")
			s.want(200, "GET", "/readyz", "")
		}
	})
}

func (s *site) fakeNode(handler http.HandlerFunc) backend {
	server := httptest.NewTLSServer(handler)
	s.Cleanup(server.Close)
	return backend{server.Listener.Addr().String(), server.Listener.Addr().String()}
}

func TestNoChangeIsRepeated(t *testing.T) {
	forEachProxy(t, func(s *site) {
		var arrived atomic.Int64
		crashing := s.fakeNode(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/readyz" {
				_, _ = io.Copy(io.Discard, r.Body)
				arrived.Add(1)
				panic(http.ErrAbortHandler)
			}
		})
		s.start([3]backend{crashing, crashing, crashing})
		for _, c := range [][2]string{{"POST", s.api}, {"PUT", s.api}, {"PATCH", s.api}, {"DELETE", s.api}, {"POST", s.sqs}, {"GET", s.sqs}} {
			s.want(200, "GET", "/readyz", "") // This leaves a connection for the proxy to reuse.
			s.client.CloseIdleConnections()   // On a new connection, the client itself repeats nothing.
			status, _ := s.do(s.request(s.Context(), c[0], c[1], "shop", ""))
			if n := arrived.Swap(0); n > 1 || n == 0 && c[0] != "GET" {
				s.Errorf("%v arrived %d times, with the status %d", c, n, status)
			}
		}
	})
}

func TestFailedNodesAreAvoided(t *testing.T) {
	forEachProxy(t, func(s *site) {
		well, down := s.fakeNode(func(http.ResponseWriter, *http.Request) {}), backend{parts.RefusingAddress(s), parts.RefusingAddress(s)}
		third := down
		if s.tool.Name == testtool.HAProxy.Name {
			third = s.fakeNode(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
		}
		s.start([3]backend{down, well, third})
		for _, address := range []string{s.api, s.sqs} {
			await.UntilState(s, "only the working node responds", func() (bool, string) {
				for range 6 {
					if status, body := s.do(s.request(s.Context(), "POST", address, "shop", "x")); status != 200 {
						return false, body
					}
				}
				return true, ""
			})
		}
	})
}
