package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// throughProxy returns a client whose sends go to meddle, and a queue without a deduplication window. The client has
// its own transport, without which it would share no requests.
func throughProxy(t *testing.T, meddle func(w http.ResponseWriter, r *http.Request, node http.Handler)) (*client.Client, string) {
	var proxy *httptest.Server
	c := newClient(t, func(config *client.Config) {
		address, err := url.Parse(config.Nodes[0])
		if err != nil {
			t.Fatal(err)
		}
		node := httputil.NewSingleHostReverseProxy(address)
		proxy = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/send") {
				meddle(w, r, node)
			} else {
				node.ServeHTTP(w, r)
			}
		}))
		config.Nodes = []string{proxy.URL}
	})
	t.Cleanup(proxy.Close)
	return c, newQueue(t, c, client.Settings{DedupWindowSeconds: new(0)})
}

// callsSeen counts the requests of each call.
type callsSeen struct {
	mu       sync.Mutex
	attempts map[string]int
}

func (s *callsSeen) add(r *http.Request) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, _, _ := strings.Cut(r.Header.Get(headerCall), "; items=")
	s.attempts[name]++
	return s.attempts[name]
}

func sendAtOnce(t *testing.T, c *client.Client, queue string, count int) {
	t.Helper()
	var ids sync.Map
	var callers sync.WaitGroup
	for range count {
		callers.Go(func() {
			sent, err := c.Send(t.Context(), queue, client.Message{})
			if _, taken := ids.LoadOrStore(sent.ID, true); err != nil || taken {
				t.Errorf("a send got the id %q and the error %v", sent.ID, err)
			}
		})
	}
	callers.Wait()
	wantStored(t, c, queue, count)
}

func TestAnOutageMultipliesNoRequests(t *testing.T) {
	t.Parallel()
	const callers, attemptsEach = 5000, 3
	seen := callsSeen{attempts: map[string]int{}}
	c, queue := throughProxy(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		switch seen.add(r) {
		case 1:
			node.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case 2:
			w.WriteHeader(http.StatusBadGateway)
		default:
			node.ServeHTTP(w, r)
		}
	})
	sendAtOnce(t, c, queue, callers)
	if len(seen.attempts) == callers {
		t.Error("no request was shared")
	}
	for name, attempts := range seen.attempts {
		if attempts != attemptsEach {
			t.Errorf("the call %s took %d requests, want %d", name, attempts, attemptsEach)
		}
	}
}

func TestMembersThatAreRefusedInDoubtGoOnUnderTheirName(t *testing.T) {
	t.Parallel()
	seen := callsSeen{attempts: map[string]int{}}
	var refused atomic.Bool
	c, queue := throughProxy(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		switch {
		case seen.add(r) == 1:
			node.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case strings.HasSuffix(r.URL.Path, "-batch"):
			refused.Store(true)
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, `{"message":"No batches."}`)
		default:
			node.ServeHTTP(w, r)
		}
	})
	sendAtOnce(t, c, queue, 100)
	if !refused.Load() {
		t.Error("no request was shared")
	}
}
