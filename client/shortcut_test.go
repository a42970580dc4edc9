package client

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// scriptedNodes is a transport that simulates the nodes "a", "b" and "c". Each node has one of these
// states:
//
//   - "true" or "false": the leader or a follower. The node sends this value in its Spooler-Leader header.
//   - "hung": a node that never responds.
//   - "stuck": a leader that responds only to probes, the HEAD requests with which the client searches for
//     the leader.
//   - "unavailable": a node that responds with status 503.
type scriptedNodes struct {
	mu     sync.Mutex
	states [3]string
	probes int
	writes string // one letter per write, naming the node that got it
}

func (s *scriptedNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	state, probe := s.states[r.Host[0]-'a'], r.Method == http.MethodHead
	if probe {
		s.probes++
	} else {
		s.writes += r.Host
	}
	s.mu.Unlock()
	w := httptest.NewRecorder()
	switch {
	case state == "hung", state == "stuck" && !probe:
		<-r.Context().Done()
		return nil, r.Context().Err()
	case state == "unavailable":
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.WriteString(`{"message":"No leader."}`)
	default:
		w.Header().Set(headerLeader, strings.Replace(state, "stuck", "true", 1))
	}
	return w.Result(), nil
}

func (s *scriptedNodes) client(t *testing.T, config Config) *Client {
	config.Nodes, config.InOrder, config.Transport = []string{"http://a", "http://b", "http://c"}, true, s
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	c.sessions.notBefore = time.Now().Add(time.Hour) // These nodes issue no tickets.
	return c
}

// write sends a request. If the request makes the client search for the leader's address in the
// background, write waits until that search has ended or is blocked.
func write(t *testing.T, c *Client, of effect, wait time.Duration) error {
	_, err := c.do(t.Context(), call{effect: of, wait: wait, method: http.MethodPost, path: c.inSpool("/ack"), read: noBody(http.StatusOK)})
	synctest.Wait()
	return err
}

func TestLeaderSearch(t *testing.T) {
	thirdLeads := [3]string{"false", "false", "true"}
	for _, tt := range []struct {
		name    string
		states  [3]string
		config  Config
		prepare func(*Client)
		every   time.Duration // the interval between writes
		writes  string
		probes  int
	}{
		{name: "at the leader", states: [3]string{"true", "false", "false"}, writes: "aaaaaa"},
		{name: "at a follower", states: thirdLeads, writes: "aaaccc", probes: 2},
		{name: "turned off", states: thirdLeads, config: Config{IgnoreLeader: true}, writes: "aaaaaa"},
		{name: "a hung node delays nothing", states: [3]string{"false", "hung", "true"}, writes: "aaaccc", probes: 2},
		{name: "searches back off", states: [3]string{"false", "false", "false"}, every: time.Second, writes: strings.Repeat("a", 33), probes: 2 * 5},
		{name: "a stuck leader is avoided for a while", states: [3]string{"false", "stuck", "false"}, every: 10 * time.Second, writes: "aaa" + "baaaa" + "ba", probes: 7},
		{name: "fault rules pin the node", states: thirdLeads, writes: "aaaaaa", prepare: func(c *Client) {
			_, _ = c.do(context.Background(), call{method: http.MethodGet, path: faultsPath, read: noBody(http.StatusOK)})
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes := &scriptedNodes{states: tt.states}
				c := nodes.client(t, tt.config)
				if tt.prepare != nil {
					tt.prepare(c)
				}
				for len(nodes.writes) < len(tt.writes) {
					if err := write(t, c, once, 0); err != nil {
						t.Fatal(err)
					}
					time.Sleep(tt.every)
				}
				time.Sleep(shortcutTimeout) // Let the probes of hung nodes time out.
				synctest.Wait()
				if nodes.writes != tt.writes || nodes.probes != tt.probes {
					t.Errorf("writes went to %s with %d probes, want %s with %d", nodes.writes, nodes.probes, tt.writes, tt.probes)
				}
			})
		})
	}
}

// Each case starts with a client whose first configured node is "a", but which has found the leader "b"
// and sends its writes directly there. The nodes' states then change. The test runs on synctest's clock.
func TestShortcutKeepsFailover(t *testing.T) {
	hung := [3]string{"false", "hung", "true"}
	for _, tt := range []struct {
		name     string
		states   [3]string
		retryFor time.Duration
		effect   effect
		wait     time.Duration
		silence  time.Duration // the time since the leader's last response
		writes   string
		takes    time.Duration
		fails    bool
	}{
		{name: "a hung leader is left early", states: hung, effect: once, writes: "ba", takes: shortcutTimeout},
		{name: "a long poll never goes there", states: hung, effect: once, wait: time.Minute, writes: "a"},
		{name: "an unsafe write is neither cut short nor repeated", states: hung, effect: everyTime, writes: "b", takes: DefaultTimeout, fails: true},
		{name: "without retries, the timeout is whole", states: hung, retryFor: -1, effect: once, writes: "b", takes: DefaultTimeout, fails: true},
		{name: "a silent leader gets no unsafe write", states: hung, silence: 2 * freshFor, effect: everyTime, writes: "a"},
		{name: "nor one without retries", states: hung, silence: 2 * freshFor, retryFor: -1, effect: once, writes: "a"},
		{name: "but one that can be retried", states: hung, silence: time.Hour, effect: once, writes: "ba", takes: shortcutTimeout},
		{name: "every node is still tried", states: [3]string{"unavailable", "unavailable", "true"}, retryFor: -1, effect: everyTime, writes: "babc"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes := &scriptedNodes{states: [3]string{"false", "true", "false"}}
				c := nodes.client(t, Config{RetryFor: tt.retryFor})
				for range searchAfter {
					if err := write(t, c, once, 0); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(tt.silence)
				nodes.states, nodes.writes = tt.states, ""
				start := time.Now()
				err := write(t, c, tt.effect, tt.wait)
				if took := time.Since(start); nodes.writes != tt.writes || took != tt.takes || (err != nil) != tt.fails {
					t.Errorf("writes went to %s in %v with the error %v", nodes.writes, took, err)
				}
				time.Sleep(shortcutTimeout) // Let the probes of hung nodes time out.
				synctest.Wait()
			})
		})
	}
}

func TestUnsafeWritesNeedAFreshShortcut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := &scriptedNodes{states: [3]string{"false", "true", "false"}}
		c := nodes.client(t, Config{})
		expect := func(every time.Duration, writes string, probes int) {
			t.Helper()
			nodes.writes, nodes.probes = "", 0
			for range writes {
				time.Sleep(every)
				if err := write(t, c, everyTime, 0); err != nil {
					t.Fatal(err)
				}
			}
			if nodes.writes != writes || nodes.probes != probes {
				t.Errorf("writes went to %s with %d probes, want %s with %d", nodes.writes, nodes.probes, writes, probes)
			}
		}
		expect(freshFor/2, "aaabbbbbb", 2)
		time.Sleep(2 * freshFor)
		expect(freshFor/2, "aaabbb", 2)
		expect(2*freshFor, strings.Repeat("a", 64), 2*7) // With rare writes, searches become less and less frequent.
	})
}

func TestOnlyKeyedBatchesLeaveAHungLeaderEarly(t *testing.T) {
	for key, want := range map[string]string{"k": "ba", "": "b"} {
		synctest.Test(t, func(t *testing.T) {
			nodes := &scriptedNodes{states: [3]string{"false", "true", "false"}}
			c := nodes.client(t, Config{})
			for range searchAfter {
				if err := write(t, c, once, 0); err != nil {
					t.Fatal(err)
				}
			}
			nodes.states, nodes.writes = [3]string{"hung", "hung", "hung"}, ""
			ctx, cancel := context.WithTimeout(t.Context(), 2*shortcutTimeout)
			defer cancel()
			if _, err := c.SendBatch(ctx, "q", []Message{{Key: "first"}, {Key: key}}); err == nil || nodes.writes != want {
				t.Errorf("with the key %q, writes went to %s with the error %v", key, nodes.writes, err)
			}
		})
	}
}

func TestASilentLeaderGetsNoWriteWithLittleTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := &scriptedNodes{states: [3]string{"false", "true", "false"}}
		c := nodes.client(t, Config{})
		for range searchAfter {
			if err := write(t, c, once, 0); err != nil {
				t.Fatal(err)
			}
		}
		nodes.states = [3]string{"true", "hung", "false"}
		time.Sleep(2 * freshFor)
		ctx, cancel := context.WithTimeout(t.Context(), shortcutTimeout/2)
		defer cancel()
		if _, err := c.do(ctx, call{effect: once, method: http.MethodPost, path: c.inSpool("/ack"), read: noBody(http.StatusOK)}); err != nil {
			t.Error(err)
		}
	})
}
