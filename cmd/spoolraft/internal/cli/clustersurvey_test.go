package cli

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func serveStatus(t *testing.T, r reply, requests *atomic.Int32) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Content-Type", "application/json")
		for name, value := range r.header {
			w.Header().Set(name, value)
		}
		w.WriteHeader(r.status)
		io.WriteString(w, r.body)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func untrustedServer(t *testing.T) *httptest.Server {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

func TestStatusSpeaksForTheCluster(t *testing.T) {
	serve := func(status int, body string) string {
		return serveStatus(t, reply{status: status, body: body}, new(atomic.Int32))
	}
	untrusted := untrustedServer(t)
	var (
		healthy  = serve(200, three.body)
		empty    = serve(200, `{"seenBy":"n4","warningDetails":[{"kind":"recovery_needed","text":"restore it, or run cluster bootstrap"}]}`)
		cutOff   = serve(200, `{"clusterId":"c1","seenBy":"n3"}`)
		rejected = serve(200, `{"clusterId":"c1","seenBy":"n3","warningDetails":[{"kind":"certificate_rejected","text":"certificate problem: n1 rejects n3"}]}`)
		down     = parts.RefusingURL(t)
	)
	check := func(a, b string, code int, want string, flags ...string) {
		t.Helper()
		for _, addresses := range []string{a + "," + b, b + "," + a} {
			got := runAlone("", append([]string{"cluster", "status", "--key", "secret", "--api", addresses}, flags...))
			text := got.stdout + got.stderr
			misleads := strings.Contains(text, "bootstrap") || strings.Contains(text, "recovery") || strings.Contains(text, "Start the server")
			if got.code != code || !strings.Contains(text, want) || misleads {
				t.Errorf("got %+v, want exit code %d and %q", got, code, want)
			}
		}
	}
	for _, other := range []string{empty, cutOff, rejected, down, untrusted.URL} {
		check(other, healthy, exit.Done, " leads, 3 of 3")
		check(other, healthy, exit.Done, "votersWell", "--json")
	}
	check(empty, healthy, exit.Done, "n4 at "+empty+" is running, but has not joined")
	check(untrusted.URL, healthy, exit.Done, "rejects the API certificate at "+untrusted.URL)
	for _, other := range []string{empty, cutOff, down} {
		check(other, untrusted.URL, exit.Failed, "certificate")
		check(other, rejected, exit.Failed, "certificate problem: n1 rejects n3")
	}
	check(empty, untrusted.URL, exit.Failed, "rejects the API certificate at "+untrusted.URL, "--wait", "1s")
	check(rejected, untrusted.URL, exit.Failed, "n1 rejects n3")
	check(healthy, untrusted.URL+","+rejected, exit.Done, "n1 rejects n3")

	const reason = "1 of 3 voters responds"
	joining := serve(200, `{"seenBy":"n4","warningDetails":[{"kind":"not_joined","text":"`+reason+`"}]}`)
	check(joining, untrusted.URL, exit.Failed, reason)
	check(joining, untrusted.URL, exit.Failed, `"seenBy"`, "--json")
}

// Without any status, the client's own failover decides, as in a00a0305: it ends at a 401 or 403, and otherwise at the
// last address. A node may need seconds for a 503, so no address is asked twice once all have failed.
func TestFailuresAtEveryAddress(t *testing.T) {
	var requests atomic.Int32
	refusing := func(status int) string { return serveStatus(t, refusal(status, ""), &requests) }
	addresses := map[string]string{
		"401": refusing(401), "403": refusing(403), "503": refusing(503), "down": parts.RefusingURL(t), "untrusted": untrustedServer(t).URL,
	}
	for a := range addresses {
		for b := range addresses {
			for c := range addresses {
				order := strings.Join([]string{a, b, c}, ",")
				rejectsKey := strings.Contains(order, "40")
				args := []string{"cluster", "status", "--key", "secret", "--api", addresses[a] + "," + addresses[b] + "," + addresses[c]}
				code, want := exit.Failed, "connection refused"
				if rejectsKey || c == "503" {
					args, code, want = append(args, "--wait", "5s"), exit.Refused, "The server says so"
				} else if strings.Contains(order, "untrusted") {
					want = "certificate"
				}
				requests.Store(0)
				if got := runAlone("", args); got.code != code || !strings.Contains(got.stderr, want) {
					t.Errorf("%s: got %+v, want exit code %d and %q", order, got, code, want)
				}
				if n := int(requests.Load()); !rejectsKey && n != strings.Count(order, "503") {
					t.Errorf("%s: the refusing nodes got %d requests", order, n)
				}
			}
		}
	}
}

// As in a00a0305, a rejected key ends the command, which therefore never waits for a frozen node at a later address.
func TestRejectedKeyEndsTheSearch(t *testing.T) {
	var laterRequests atomic.Int32
	healthy := serveStatus(t, three, &laterRequests)
	for _, status := range []int{401, 403} {
		addresses := serveStatus(t, refusal(status, ""), new(atomic.Int32)) + "," + healthy
		for _, command := range [][]string{{"status"}, {"status", "--wait", "5s"}, {"add", "n4"}, {"remove", "n3"}} {
			got := runAlone("", slices.Concat([]string{"cluster"}, command, []string{"--key", "secret", "--api", addresses}))
			if n := laterRequests.Swap(0); got.code != exit.Refused || n > 0 {
				t.Errorf("%v after a %d: got %+v, and %d requests at the later address", command, status, got, n)
			}
		}
	}
}

func TestStatusPassesOverALaterNodeThatRejectsTheKey(t *testing.T) {
	addresses := serveStatus(t, three, new(atomic.Int32)) + "," + serveStatus(t, refusal(401, ""), new(atomic.Int32))
	if got := runAlone("", []string{"cluster", "status", "--key", "secret", "--api", addresses}); got.code != exit.Done {
		t.Errorf("got %+v", got)
	}
}

// A frozen node delays each survey, so a command that has no time to wait makes no more of them than in a00a0305.
func TestSurveysWithoutALeader(t *testing.T) {
	const leaderless = `{"clusterId":"c1","seenBy":"n1","nodes":[{"name":"n1","gossipAddress":"n1:7946"},{"name":"n2"}]}`
	status := reply{status: 200, body: leaderless}
	for _, c := range []struct {
		command      string
		firstReplies []reply
		surveys      int32
	}{
		{"status", []reply{status, status}, 1},
		{"add n4 --wait 0", []reply{status}, 0},
		{"remove n2", []reply{status, refusal(409, "")}, 0},
	} {
		var laterRequests atomic.Int32
		first := httptest.NewServer(&fake{t: t, replies: c.firstReplies})
		t.Cleanup(first.Close)
		addresses := first.URL + "," + serveStatus(t, status, &laterRequests)
		got := runAlone("", strings.Fields("cluster "+c.command+" --key secret --api "+addresses))
		if n := laterRequests.Load(); n != c.surveys {
			t.Errorf("%s: the later address got %d requests, want %d: %+v", c.command, n, c.surveys, got)
		}
	}
}

func TestAWaitFindsTheNodeWithALeader(t *testing.T) {
	cutOff := reply{status: 200, body: `{"clusterId":"c1","seenBy":"n3"}`}
	addresses := serveStatus(t, cutOff, new(atomic.Int32)) + "," + serveStatus(t, three, new(atomic.Int32))
	for _, command := range []string{"status", "add n2"} {
		got := runAlone("", strings.Fields("cluster "+command+" --wait 1m --key secret --api "+addresses))
		if got.code != exit.Done || got.stderr != "" {
			t.Errorf("%s: got %+v", command, got)
		}
	}
}

// The replacement of n1 has not joined yet, and lists only itself.
func TestCommandsBesideAnEmptyReplacement(t *testing.T) {
	var removal atomic.Value
	serve := func(status string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				removal.Store(r.URL.RawQuery)
				w.WriteHeader(http.StatusNoContent)
				return
			}
			io.WriteString(w, status)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	empty := serve(`{"seenBy":"n1","nodes":[{"name":"n1","instance":"new","reachable":true}]}`)
	member := serve(`{"clusterId":"c1","seenBy":"n2","nodes":[{"name":"n1","instance":"dead"},{"name":"n2","gossipAddress":"n2:7946"}]}`)
	for addresses, want := range map[string]string{empty + "," + member: "instance=dead", empty: ""} {
		got := runAlone("", []string{"cluster", "remove", "n1", "--key", "secret", "--api", addresses})
		if query := removal.Swap("none"); got.code != exit.Done || query != want {
			t.Errorf("got %+v and the query %q, want %q", got, query, want)
		}
	}
	got := runAlone("", []string{"cluster", "add", "n1", "--wait", "0", "--key", "secret", "--api", empty + "," + member})
	if got.code != exit.Done || !strings.Contains(got.stderr, "--join n2:7946") {
		t.Errorf("got %+v", got)
	}
}
