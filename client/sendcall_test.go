package client_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

const headerCall, headerTicket = "Spoolraft-Call", "Spoolraft-Ticket"

// meddler is a transport to the shared node that changes the sends with a function.
type meddler struct {
	mu     sync.Mutex
	sends  []string // the query and the call of each send
	meddle func(send int, r *http.Request) (*http.Response, error)
}

func (m *meddler) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.Contains(r.URL.Path, "/send") {
		return http.DefaultTransport.RoundTrip(r)
	}
	m.mu.Lock()
	m.sends = append(m.sends, r.URL.RawQuery+" "+r.Header.Get(headerCall))
	send := len(m.sends)
	m.mu.Unlock()
	return m.meddle(send, r)
}

// newMeddledClient returns a client, its transport and a queue without a deduplication window.
func newMeddledClient(t *testing.T, meddle func(send int, r *http.Request) (*http.Response, error)) (*client.Client, *meddler, string) {
	m := &meddler{meddle: meddle}
	c := newClient(t, func(c *client.Config) { c.Transport = m })
	return c, m, newQueue(t, c, client.Settings{DedupWindowSeconds: new(0)})
}

func loseResponse(r *http.Request) (*http.Response, error) {
	if res, err := http.DefaultTransport.RoundTrip(r); err == nil {
		res.Body.Close()
	}
	return nil, io.ErrUnexpectedEOF
}

// withForeignTicket forwards a request as if the cluster had been restored since its first attempt, and had no record of it.
func withForeignTicket(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(headerCall, "ticket=1-0; id=unrecorded")
	return http.DefaultTransport.RoundTrip(r)
}

func wantStored(t *testing.T, c *client.Client, queue string, want int) {
	t.Helper()
	if q, err := c.QueueCounts(t.Context(), queue); err != nil || int(q.Stats.Total) != want {
		t.Errorf("the queue is %+v (error: %v), but should have %d messages", q, err, want)
	}
}

func TestARetrySaysHowLongItsCallHasWaited(t *testing.T) {
	var waited []string
	c, _, queue := newMeddledClient(t, func(send int, r *http.Request) (*http.Response, error) {
		waited = append(waited, r.Header.Get("Spoolraft-Waited-Ms"))
		if send == 1 {
			return loseResponse(r)
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	if _, err := c.Send(t.Context(), queue, client.Message{}); err != nil {
		t.Fatal(err)
	}
	if ms, _ := strconv.Atoi(waited[1]); waited[0] != "" || ms <= 0 {
		t.Errorf("the attempts have waited for %q", waited)
	}
}

func TestKeylessCallsAreStoredOnce(t *testing.T) {
	c, m, queue := newMeddledClient(t, func(send int, r *http.Request) (*http.Response, error) {
		if send%2 == 1 {
			return loseResponse(r)
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	same := client.Message{Payload: []byte("same"), Handle: true}
	for range 2 {
		if sent, err := c.Send(t.Context(), queue, same); err != nil || sent.Attempts != 2 || sent.Handle == "" {
			t.Fatalf("the send returned %+v and %v", sent, err)
		}
	}
	if _, err := c.SendBatch(t.Context(), queue, slices.Repeat([]client.Message{same}, 1_500)); err != nil {
		t.Fatal(err)
	}
	wantStored(t, c, queue, 1_502)
	_, session, _ := strings.Cut(m.sends[0], "session=")
	for i, send := range m.sends {
		isRepeat := i%2 == 1
		if !strings.HasSuffix(send, strings.TrimSuffix(session, "1")+strconv.Itoa(1+i/2)) || strings.Contains(send, "repeatable=true") != isRepeat {
			t.Errorf("request %d has %s", i, send)
		}
	}
}

// After a lost response, a proxy makes the client repeat its batch in smaller requests.
func TestPartsOfABatchKeepTheirPositions(t *testing.T) {
	c, _, queue := newMeddledClient(t, func(send int, r *http.Request) (*http.Response, error) {
		switch send {
		case 1:
			return loseResponse(r)
		case 2:
			return &http.Response{StatusCode: http.StatusRequestEntityTooLarge, Body: http.NoBody}, nil
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	results, err := c.SendBatch(t.Context(), queue, make([]client.Message, 9))
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range results {
		if r.Duplicate || !strings.HasSuffix(r.ID, "-"+strconv.Itoa(i+1)) {
			t.Errorf("message %d has the result %+v", i, r)
		}
	}
	wantStored(t, c, queue, 9)
}

func TestAForgottenCall(t *testing.T) {
	type step = func(*http.Request) (*http.Response, error)
	pass := http.DefaultTransport.RoundTrip
	withoutHeader := func(r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.Header.Del(headerCall)
		return pass(r)
	}
	for name, tt := range map[string]struct {
		steps []step
		want  error
	}{
		"restarts":        {[]step{withForeignTicket, pass}, nil},
		"stays-unknown":   {[]step{loseResponse, withForeignTicket}, client.Unknown},
		"loses-its-name":  {[]step{loseResponse, withoutHeader}, client.Unknown},
		"restarts-safely": {[]step{withForeignTicket, loseResponse, pass}, nil},
	} {
		for _, messages := range []int{1, 3} {
			t.Run(name+strconv.Itoa(messages), func(t *testing.T) {
				c, m, queue := newMeddledClient(t, func(send int, r *http.Request) (*http.Response, error) {
					return tt.steps[min(send, len(tt.steps))-1](r)
				})
				var err error
				if messages == 1 {
					_, err = c.Send(t.Context(), queue, client.Message{})
				} else {
					_, err = c.SendBatch(t.Context(), queue, slices.Repeat([]client.Message{{Group: "g"}}, messages))
				}
				if !errors.Is(err, tt.want) || len(m.sends) != len(tt.steps) {
					t.Errorf("the call ended with %v after %q", err, m.sends)
				}
				wantStored(t, c, queue, messages)
			})
		}
	}
}

func TestKeysOutlastAForgottenCall(t *testing.T) {
	steps := []func(*http.Request) (*http.Response, error){loseResponse, withForeignTicket, http.DefaultTransport.RoundTrip}
	for name, tt := range map[string]struct {
		messages []client.Message
		want     error
	}{
		"one":   {[]client.Message{{Key: "a"}}, nil},
		"all":   {[]client.Message{{Key: "a"}, {Key: "b"}}, nil},
		"mixed": {[]client.Message{{Key: "a", Group: "g"}, {Group: "g"}}, client.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			c, m, queue := newMeddledClient(t, func(send int, r *http.Request) (*http.Response, error) { return steps[min(send, len(steps))-1](r) })
			_, err := c.UpdateQueue(t.Context(), queue, client.Settings{DedupWindowSeconds: new(60)})
			if err != nil {
				t.Fatal(err)
			}
			if len(tt.messages) == 1 {
				_, err = c.Send(t.Context(), queue, tt.messages[0])
			} else {
				_, err = c.SendBatch(t.Context(), queue, tt.messages)
			}
			if !errors.Is(err, tt.want) {
				t.Errorf("the call ended with %v after %q", err, m.sends)
			}
			wantStored(t, c, queue, len(tt.messages))
		})
	}
}

// An attempt without a name is unprotected, even if the client has a ticket by the time of its retry.
func TestAnUnnamedAttemptIsNotRepeated(t *testing.T) {
	node, calls := scriptedServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(headerCall) != "" {
			t.Errorf("a client without a ticket sent %v", r.Header)
		}
		w.Header().Set(headerTicket, "1-1")
		refusal(500, "operation_unconfirmed")(w, r)
	})
	c := newClient(t, func(c *client.Config) { c.Nodes = []string{node} })
	if _, err := c.Send(t.Context(), "q", client.Message{}); !errors.Is(err, client.Unknown) || calls.Load() != 1 {
		t.Errorf("%d calls, then %v", calls.Load(), err)
	}
}

// ticketingNode starts a node that has no ticket for the given number of requests.
func ticketingNode(t *testing.T, denials int32, send http.HandlerFunc) (address string) {
	var asked atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			send(w, r)
			return
		}
		if asked.Add(1) > denials && r.Header.Get("Prefer") == "wait-for-ticket" {
			w.Header().Set(headerTicket, "1-1")
		}
		_, _ = io.WriteString(w, `{"features":[]}`)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestADeniedTicketIsSoonAskedForAgain(t *testing.T) {
	t.Parallel()
	var named atomic.Bool
	node := ticketingNode(t, 1, func(w http.ResponseWriter, r *http.Request) {
		named.Store(r.Header.Get(headerCall) != "")
		if !named.Load() {
			w.Header().Set("Retry-After", "1")
			w.Header().Set("Retry-After-Ms", "50")
			http.Error(w, `{"message":"No leader."}`, http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Spooler-Message-Id", "1-1")
	})
	c := newClient(t, func(c *client.Config) { c.Nodes, c.RetryFor = []string{node}, 5*time.Second })
	if _, err := c.Send(t.Context(), "q", client.Message{}); err != nil {
		t.Error(err)
	}
}

// An attempt that outlasts RetryFor is repeated, unless the repeat would rely on a deduplication window.
func TestASilentNodeLeavesTimeForARetry(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		denials int32
		key     string
		want    error
	}{
		"named":   {0, "", nil},
		"unnamed": {100, "", client.Unknown},
		"keyed":   {100, "k", client.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var sends atomic.Int32
			node := ticketingNode(t, tt.denials, func(w http.ResponseWriter, r *http.Request) {
				if sends.Add(1) == 1 {
					<-r.Context().Done()
				}
				w.Header().Set("Spooler-Message-Id", "1-1")
			})
			c := newClient(t, func(c *client.Config) {
				c.Nodes, c.StallTimeout, c.RetryFor = []string{node}, time.Second, 500*time.Millisecond
			})
			if _, err := c.Send(t.Context(), "q", client.Message{Key: tt.key}); !errors.Is(err, tt.want) {
				t.Errorf("the send ended with %v", err)
			}
		})
	}
}

// A key keeps protecting the retries of a send behind a proxy that removes unknown headers.
func TestAKeyedRetryNeedsNoName(t *testing.T) {
	c, _, queue := newMeddledClient(t, func(send int, r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.Header.Del(headerCall)
		if send == 1 {
			return loseResponse(r)
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	if _, err := c.UpdateQueue(t.Context(), queue, client.Settings{DedupWindowSeconds: new(60)}); err != nil {
		t.Fatal(err)
	}
	if sent, err := c.Send(t.Context(), queue, client.Message{Key: "k"}); err != nil || !sent.Duplicate {
		t.Errorf("the send returned %+v and %v", sent, err)
	}
}

func TestFirstOfKeyStrikesEachCall(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	queue := newQueue(t, c, client.Settings{})
	fault(t, c, client.FaultRule{Fault: "502", When: "before", Queue: queue, Operation: "send", FirstOfKey: 2})
	for range 2 {
		if sent, err := c.Send(t.Context(), queue, client.Message{}); err != nil || sent.Attempts != 3 {
			t.Errorf("the send returned %+v and %v", sent, err)
		}
	}
	wantStored(t, c, queue, 2)
}
