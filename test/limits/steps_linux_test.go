package limits

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

// TestEveryStepKeepsTheBudget lets a channel's service give long responses, to clients that read them and to some that do not.
func TestEveryStepKeepsTheBudget(t *testing.T) {
	n := startShared(t)
	response := make([]byte, 8*mib)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(response) // The node may stop reading.
	}))
	defer service.Close()
	n.must(t, n.request("PUT", "/v1/channels/long", `{"steps":[{"http":{"url":"`+service.URL+`"}}]}`))
	deliver := n.request("POST", "/v1/channels/long/deliver", "x")
	n.withstands(t, "responses that are read stay whole", func(ctx context.Context, t *testing.T) {
		var clients sync.WaitGroup
		for range 30 {
			clients.Go(func() {
				client := n.newClient(0)
				defer client.CloseIdleConnections()
				_, body, err := deliver.fetch(ctx, client)
				if err != nil || len(body) != len(response) {
					t.Errorf("a delivery got %d of %d bytes: %v", len(body), len(response), err)
				}
			})
		}
		clients.Wait()
	})
	n.withstands(t, "unread responses", func(ctx context.Context, t *testing.T) { n.crowd(ctx, t, deliver) })
}

// TestStepsThatFitRunTogether lets a second step respond only when all deliveries have reached it. Together, they
// hold more than a key's share for responses.
func TestStepsThatFitRunTogether(t *testing.T) {
	const deliveries = 64
	n := startShared(t)
	response := make([]byte, mib)
	first := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(response) // The node may stop reading.
	}))
	defer first.Close()
	var arrived atomic.Int64
	allArrived := make(chan struct{})
	second := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // An error fails the delivery.
		if arrived.Add(1) == deliveries {
			close(allArrived)
		}
		select {
		case <-allArrived:
		case <-r.Context().Done():
		}
	}))
	defer second.Close()
	n.must(t, n.request("PUT", "/v1/channels/two", `{"steps":[{"http":{"url":"`+first.URL+`"}},{"http":{"url":"`+second.URL+`"}}]}`))
	deliver := n.request("POST", "/v1/channels/two/deliver", "x")
	n.withstands(t, "all succeed", func(ctx context.Context, t *testing.T) {
		var clients sync.WaitGroup
		for range deliveries {
			clients.Go(func() {
				if _, _, err := deliver.fetch(ctx, n.client); err != nil {
					t.Error(err)
				}
			})
		}
		clients.Wait()
	})
}

// TestWaitingStepsKeepTheBudget lets an HTTPS service respond only when every delivery has reached it or has ended.
// Each one needs its own connection to that service. The other team has many long polls meanwhile.
func TestWaitingStepsKeepTheBudget(t *testing.T) {
	const clients, leastServed = 5, 500
	n := startShared(t)
	var undecided, served atomic.Int64
	undecided.Store(clients * streams)
	allDecided := make(chan struct{})
	decide := func() {
		if undecided.Add(-1) == 0 {
			close(allDecided)
		}
	}
	service := n.startSecureService(t, func(_ http.ResponseWriter, r *http.Request) {
		decide()
		select {
		case <-allDecided:
		case <-r.Context().Done():
		}
	})
	n.must(t, n.request("PUT", "/v1/channels/slow", `{"steps":[{"http":{"url":"`+service+`"}}]}`))
	deliver := n.request("POST", "/v1/channels/slow/deliver", "")
	othersPoll := n.request("POST", emptyPoll, "")
	othersPoll.header.Set("Authorization", "Bearer other")
	n.poll(t.Context(), othersPoll, streams/2)
	n.withstands(t, "the surplus is refused", func(ctx context.Context, t *testing.T) {
		var heads, deliveries sync.WaitGroup
		heads.Add(clients * streams)
		for range clients {
			client := n.newClient(0)
			t.Cleanup(client.CloseIdleConnections)
			_, _, _ = n.request("GET", "/healthz", "").fetch(ctx, client) // Otherwise each delivery would open a connection.
			for range streams {
				deliveries.Go(func() {
					defer decide()
					switch status := deliver.doAfterHeads(ctx, client, &heads); status {
					case http.StatusOK:
						served.Add(1)
					case http.StatusServiceUnavailable, 0:
					default:
						t.Errorf("a delivery got %d", status)
					}
				})
			}
		}
		deliveries.Wait()
		t.Logf("%d deliveries succeeded", served.Load())
		if served.Load() < leastServed {
			t.Errorf("only %d deliveries succeeded", served.Load())
		}
	})
}

// startSecureService starts a server for HTTP/1 over TLS that the node trusts, and returns its URL.
func (n *sharedNode) startSecureService(t *testing.T, handler http.HandlerFunc) string {
	certificate, err := tls.LoadX509KeyPair(filepath.Join(n.certs, "tls.crt"), filepath.Join(n.certs, "tls.key"))
	if err != nil {
		t.Fatal(err)
	}
	service := httptest.NewUnstartedServer(handler)
	service.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	service.Config.ErrorLog = log.New(io.Discard, "", 0) // A node that is killed leaves thousands of broken handshakes.
	service.StartTLS()
	t.Cleanup(service.Close)
	return service.URL
}
