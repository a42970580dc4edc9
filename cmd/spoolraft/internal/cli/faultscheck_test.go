package cli

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/httpapi/faults"
)

// attemptTime is the request timeout of the test producers. The producer that runs the CLI uses 1s
// instead, because the --timeout flag accepts only whole seconds.
const attemptTime = 200 * time.Millisecond

// everyFault has a rule for each way in which a send can fail. Each rule affects at least one
// send.
var everyFault = []string{
	"drop --first-of-key 2", "cut --first-of-key 1", "reset --first-of-key 1", "refuse --for 300ms", "409 --first-of-key 1",
	"500 --first-of-key 1", "500 --first-of-key 1 --when before", "502 --first-of-key 1", "502 --first-of-key 1 --when before",
	"503 --count 1", "504 --first-of-key 1", "504 --first-of-key 1 --when before",
	"delay --delay 2s --count 1", "delay --delay 2s --count 1 --when after",
}

// habits defines the retry behavior of a producer that uses HTTP directly.
type habits struct {
	key  func(order string, attempt int) string // nil if the producer sends no key
	next func(status int, kind string) step     // status is 0 if no response arrived
}

type step int

const (
	done step = iota // The producer has succeeded or gives up.
	again
)

func orderNumber(order string, _ int) string { return strings.Fields(order)[0] }

// byTheBook follows the retry rules in docs/guides/idempotent-sends.md.
func byTheBook(status int, kind string) step {
	if status == 0 || status >= 500 && status != 507 || status == 429 || kind == "dedup_in_flight" {
		return again
	}
	return done
}

// unless returns a retry policy that follows the documented rules ([byTheBook]), except that it wrongly
// stops retrying whenever the callback "mistaken" reports true.
func unless(mistaken func(status int, kind string) bool) func(int, string) step {
	return func(status int, kind string) step {
		if mistaken(status, kind) {
			return done
		}
		return byTheBook(status, kind)
	}
}

func (h habits) produce(t *testing.T, api, queue string, orders []string) {
	h.send(t, api, queue, orders, attemptTime)
}

// hang is like [habits.produce], but uses no request timeout. A producer that must see an injected
// status needs this, because on a busy machine a timeout could hide that status and cause a correct retry.
func (h habits) hang(t *testing.T, api, queue string, orders []string) {
	h.send(t, api, queue, orders, 0)
}

func (h habits) send(t *testing.T, api, queue string, orders []string, limit time.Duration) {
	web := &http.Client{Timeout: limit, Transport: &http.Transport{}}
	defer web.CloseIdleConnections()
	for _, order := range orders {
		for attempt := 0; ; attempt++ {
			req, err := http.NewRequestWithContext(t.Context(), "POST", api+"/v1/spools/default/queues/"+queue+"/send", strings.NewReader(order))
			if err != nil {
				t.Error(err)
				return
			}
			req.Header.Set("Authorization", "Bearer k")
			if h.key != nil {
				req.Header.Set("Spooler-Dedup-String", h.key(order, attempt))
			}
			status, kind := 0, ""
			if res, err := web.Do(req); err == nil {
				var problem struct{ Kind string }
				_ = json.NewDecoder(res.Body).Decode(&problem) // A proxy's response is not JSON.
				res.Body.Close()
				status, kind = res.StatusCode, problem.Kind
			}
			if h.next(status, kind) == done {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func withClient(t *testing.T, api, queue string, orders []string) {
	c, err := client.New(client.Config{Nodes: []string{api}, Key: "k", Timeout: attemptTime})
	if err != nil {
		t.Error(err)
		return
	}
	for _, order := range orders {
		if _, err := c.Send(t.Context(), queue, client.Message{Key: orderNumber(order, 0), Payload: []byte(order)}); err != nil {
			t.Errorf("%s: %v", order, err)
		}
	}
}

func withCommands(t *testing.T, api, queue string, orders []string) {
	for _, order := range orders {
		if got := runAlone("", []string{"send", queue, order, "--dedup-key", orderNumber(order, 0), "--api", api, "--key", "k", "--timeout", "1s", "--retry-for", "1m"}); got.code != exit.Done {
			t.Errorf("%s: %+v", order, got)
		}
	}
}

// The "faults check" command always passes a correct producer. It fails an incorrect producer whenever the
// injected faults expose the mistake.
func TestVerdicts(t *testing.T) {
	answered := func(statuses ...int) func(int, string) bool {
		return func(status int, _ string) bool { return slices.Contains(statuses, status) }
	}
	tests := []struct {
		name    string
		produce func(t *testing.T, api, queue string, orders []string)
		faults  []string
		right   bool
	}{
		{"by-the-book", habits{orderNumber, byTheBook}.produce, everyFault, true},
		{"go-client", withClient, everyFault, true},
		{"commands", withCommands, everyFault, true},
		{"a-key-for-each-attempt", habits{func(order string, n int) string { return fmt.Sprint(orderNumber(order, 0), n) }, byTheBook}.produce,
			[]string{"drop --count 2", "cut --count 2", "500 --count 2", "502 --count 2", "504 --count 2", "delay --delay 400ms --count 1", "delay --delay 400ms --count 1 --when after"}, false},
		{"no-key", habits{nil, byTheBook}.produce, []string{"drop --count 2", "504 --count 2", "delay --delay 400ms --count 1"}, false},
		{"a-key-for-several-orders", habits{func(order string, _ int) string { return strings.Fields(order)[1] }, byTheBook}.produce, []string{"drop --count 1", "reset --count 1"}, false},
		{"every-answer-a-success", habits{orderNumber, unless(func(status int, _ string) bool { return status != 0 })}.hang,
			[]string{"409 --count 1", "500 --count 1 --when before", "502 --count 1 --when before", "503 --count 1", "504 --count 1 --when before"}, false},
		{"gives-up-without-an-answer", habits{orderNumber, unless(answered(0))}.produce, []string{"reset --count 1", "refuse --for 300ms"}, false},
		{"gives-up-on-503", habits{orderNumber, unless(answered(503))}.hang, []string{"503 --count 1"}, false},
		{"gives-up-on-500", habits{orderNumber, unless(answered(500))}.hang, []string{"500 --count 1 --when before"}, false},
		{"gives-up-on-pages-of-a-proxy", habits{orderNumber, unless(answered(502, 504))}.hang, []string{"502 --count 1 --when before", "504 --count 1 --when before"}, false},
		{"no-time-limit", habits{orderNumber, byTheBook}.hang, []string{"delay --delay 1100ms --count 1", "delay --delay 1100ms --count 1 --when after"}, false},
		{"409-a-refusal", habits{orderNumber, unless(answered(409))}.hang, []string{"409 --count 1"}, false},
	}
	member := readyNode(t)
	for _, tt := range tests {
		for n, fault := range tt.faults {
			queue := fmt.Sprintf("%s-%d", tt.name, n)
			t.Run(tt.name+"/"+fault, func(t *testing.T) {
				t.Parallel()
				api := faultyNode(t, member)
				command := func(stdin, line string) outcome {
					return runAlone(stdin, append(strings.Fields(line), "--api", api, "--key", "k"))
				}
				for _, line := range []string{"queue create " + queue + " --dedup-window 1h", "faults add " + fault} {
					if got := command("", line); got.code != exit.Done {
						t.Fatalf("%s: %+v", line, got)
					}
				}
				orders := []string{"order-1 lamp", "order-2 lamp", "order-3 chair"}
				tt.produce(t, api, queue, orders)
				got := command(strings.Join(orders, "\n"), "faults check "+queue+" --sent - --attempt-timeout 1s --json")
				var v faulttest.Verdict
				if err := json.Unmarshal([]byte(got.stdout), &v); err != nil || v.Injected == 0 {
					t.Fatalf("%+v (%v)", got, err)
				}
				if v.Passed != tt.right || (got.code == exit.Done) != tt.right {
					t.Errorf("exit code %d, %+v", got.code, v)
				}
			})
		}
	}
}

// faultyNode serves a node's API behind a new fault injector, and returns its address.
func faultyNode(t *testing.T, member *cluster.Node) (address string) {
	api, err := httpapi.New(httpapi.Config{Broker: member, AnyKey: true})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(nil)
	port := faults.NewPort(s.Listener)
	s.Listener, s.Config = port, api.HTTPServer()
	s.Config.Handler = faults.New(slog.New(slog.DiscardHandler)).Wrap(api, port)
	s.Start()
	t.Cleanup(s.Close)
	return s.URL
}
