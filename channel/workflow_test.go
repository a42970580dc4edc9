package channel_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

// realServer starts an HTTP server that reads a request, writes the given raw response and closes the
// connection. It returns the configuration of a step that calls this server, and a counter of the server's
// requests.
func (r *rig) realServer(response string) (step string, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		requests.Add(1)
		_, _ = io.Copy(io.Discard, q.Body)
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			r.Error(err)
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, response)
	}))
	r.Cleanup(server.Close)
	r.env.HTTP = server.Client()
	return `{"http": {"url": "` + server.URL + `"}}`, requests
}

func (r *rig) outcome(d *channel.Delivery) channel.Outcome {
	_, err := r.channels["in"].Deliver(r.Context(), d)
	outcome, _ := channel.OutcomeOf(err)
	return outcome
}

func TestAnUnavailableServerIsATemporaryFailure(t *testing.T) {
	for status, want := range map[int]channel.Outcome{
		408: channel.RefusedForNow, 429: channel.RefusedForNow, 502: channel.RefusedForNow, 503: channel.RefusedForNow, 504: channel.RefusedForNow,
		400: channel.FailedDelivery, 500: channel.FailedDelivery,
	} {
		r := newRig(t, httpStep)
		r.server = func(*http.Request) (int, string) { return status, "" }
		if got := r.outcome(keyed()); got != want {
			t.Errorf("status %d gives outcome %d, want %d", status, got, want)
		}
	}
	r := newRig(t, httpStep, `"timeout_ms": 1`)
	r.server = func(q *http.Request) (int, string) { <-q.Context().Done(); return 200, "" }
	if got := r.outcome(keyed()); got != channel.RefusedForNow {
		t.Errorf("a server that hangs gives outcome %d", got)
	}
	step, _ := r.realServer("")
	r.add("in", `"steps": [`+step+`]`)
	if got := r.outcome(keyed()); got != channel.RefusedForNow {
		t.Errorf("a closed connection gives outcome %d", got)
	}
	r.env.Append = channel.Append(newMachine(t, r.clock))
	r.add("in", `"steps": [{"enqueue": {"queue": "missing"}}]`)
	if got := r.outcome(keyed()); got != channel.RefusedForNow {
		t.Errorf("a missing queue gives outcome %d", got)
	}
}

func TestFailOnNoResponseBlamesARecordOnlyIfItReachedAServer(t *testing.T) {
	hang := func(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() }
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	for name, c := range map[string]struct {
		server http.HandlerFunc // nil if no connection is ever made
		want   channel.Outcome
	}{
		"hangs":       {hang, channel.FailedDelivery},
		"closes":      {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, channel.FailedDelivery},
		"504":         {status(504), channel.FailedDelivery},
		"503":         {status(503), channel.RefusedForNow},
		"unreachable": {nil, channel.RefusedForNow},
	} {
		for _, option := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", option), func(t *testing.T) {
				r := newRig(t, httpStep)
				ctx := newDeadline()
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
					if name == "hangs" {
						ctx.expire()
					}
					c.server(w, q)
				}))
				defer server.Close()
				r.env.HTTP = server.Client()
				if c.server == nil {
					r.env.HTTP.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
						ctx.expire()
						<-t.Context().Done()
						return nil, t.Context().Err()
					}
				}
				r.add("inner", `"steps": [{"http": {"url": "`+server.URL+`"}}]`)
				r.add("in", `"steps": [{"channel_call": {"channel": "inner"}}]`,
					fmt.Sprintf(`"ingress": {"kafka": {"brokers": ["k:1"], "topic": "t", "group": "g", "fail_on_no_response": %t}}`, option))
				want := channel.RefusedForNow
				if option {
					want = c.want
				}
				_, err := r.channels["in"].Deliver(ctx, &channel.Delivery{Record: &channel.Record{}})
				if got, _ := channel.OutcomeOf(err); got != want {
					t.Errorf("%v gives outcome %d, want %d", err, got, want)
				}
			})
		}
	}
}

// deadline is a context whose deadline expires when the test closes its done channel.
type deadline struct {
	context.Context
	done chan struct{}
}

func newDeadline() deadline { return deadline{context.Background(), make(chan struct{})} }

func (d deadline) expire() { close(d.done) }

func (d deadline) Done() <-chan struct{} { return d.done }

func (d deadline) Err() error {
	select {
	case <-d.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

func TestASuccessWithABrokenBodyIsSettledUnlessAStepNeedsTheBody(t *testing.T) {
	const call, enqueue = `{"channel_call": {"channel": "inner"}}`, `{"enqueue": {"queue": "q"}}`
	for steps, done := range map[string]bool{"STEP": true, call: true, "STEP, " + enqueue: false, call + ", " + enqueue: false} {
		t.Run(steps, func(t *testing.T) {
			r := newRig(t, httpStep)
			step, requests := r.realServer("HTTP/1.1 201 Created\r\nContent-Length: 100\r\n\r\n{\"charge\":")
			r.add("inner", `"steps": [`+step+`]`)
			r.add("in", dedup, `"steps": [`+strings.Replace(steps, "STEP", step, 1)+`]`)
			d := keyed("k")
			if !done {
				r.refused(d, 502, "step_failed")
				if log := r.store.log(); len(r.queued) != 0 || log != "claim release" {
					t.Errorf("%d messages were queued, and the store saw %q", len(r.queued), log)
				}
				return
			}
			if body := r.ok(d); body != "" || d.Response.Header.Get("Spoolraft-Body-Omitted") != "true" {
				t.Errorf("the response is %q with %v", body, d.Response.Header)
			}
			r.refused(keyed("k"), 409, "duplicate")
			if requests.Load() != 1 {
				t.Errorf("the server was called %d times", requests.Load())
			}
		})
	}
}

func TestAStepReadsOnlyAsMuchAsItHasReserved(t *testing.T) {
	const size = 160 << 10
	for free, want := range map[int]int{size: size, size / 2: 0} {
		r := newRig(t, httpStep)
		step, _ := r.realServer("HTTP/1.1 200 OK\r\nContent-Length: " + strconv.Itoa(size) + "\r\n\r\n" + strings.Repeat("x", size))
		r.add("in", dedup, `"steps": [`+step+`]`)
		d := keyed("k")
		reserved := 0
		d.Memory = reserveFunc(func(bytes int, timeout time.Duration) bool {
			reserved += bytes
			return reserved <= free && timeout > 0
		})
		body := r.ok(d)
		omitted := d.Response.Header.Get("Spoolraft-Body-Omitted") == "true"
		if len(body) != want || omitted != (want == 0) {
			t.Errorf("with %d bytes free, the response has %d bytes and the headers %v", free, len(body), d.Response.Header)
		}
		if unreserved := len(body) - reserved; unreserved > 4<<10 {
			t.Errorf("%d bytes of the response were not reserved", unreserved)
		}
		r.refused(keyed("k"), 409, "duplicate")
	}
}

func TestADeliveryIsRefusedForMemoryOnlyBeforeItsFirstEffect(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		server.EnableHTTP2 = http2
		server.StartTLS()
		defer server.Close()
		r := newRig(t, httpStep)
		r.env.HTTP = server.Client()
		step := `{"http": {"url": "` + server.URL + `"}}`
		r.add("inner", `"steps": [`+step+`,`+step+`]`)
		r.add("in", dedup, `"steps": [{"enqueue": {"queue": "q"}}, {"channel_call": {"channel": "inner"}}]`)
		within := func(memory *connectionMemory) *channel.Delivery {
			d := keyed("k")
			d.Memory = memory
			return d
		}
		r.refused(within(&connectionMemory{reservations: 0}), 503, "overloaded")
		memory := &connectionMemory{reservations: 1}
		r.ok(within(memory))
		if len(r.queued) != 1 || memory.calls != 2 || (memory.shared == 2) != http2 {
			t.Errorf("HTTP/2 is %v: %d messages are stored, and the memory saw %+v", http2, len(r.queued), memory)
		}
	}
}

// slowMemory grants a connection after a minute.
type slowMemory struct{ reserveFunc }

func (slowMemory) ReserveConnection(int) bool {
	time.Sleep(time.Minute)
	return true
}

func TestAWaitForMemoryLeavesTheStepsTheirTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, `"timeout_ms": 1000, "steps": [{"enqueue": {"queue": "q"}}]`)
		r.env.Append = func(ctx context.Context, _ channel.Message) error { return ctx.Err() }
		r.ok(&channel.Delivery{Memory: slowMemory{}})
	})
}

func TestCallsDoNotShareAKey(t *testing.T) {
	const (
		send  = `{"http": {"url": "http://server/", "key_header": "K"}}`
		item  = `{"channel_call": {"channel": "item"}}`
		items = `{"channel_call": {"channel": "items"}}`
	)
	uuid := regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)
	for _, c := range []struct {
		steps           string
		calls, original int // the number of requests, and the index of the one that carries the delivery's deduplication key unchanged
	}{
		{item + "," + item, 2, 0}, {item + "," + send, 2, 1}, {send + "," + item, 2, 0}, {items + "," + items + "," + item, 5, 0},
	} {
		r := newRig(t, dedup, `"steps": [`+c.steps+`]`)
		r.add("item", `"steps": [`+send+`]`)
		r.add("items", `"steps": [`+item+`,`+item+`]`)
		sent := func(key string) (keys []string) {
			r.server = func(q *http.Request) (int, string) { keys = append(keys, q.Header.Get("K")); return 200, "" }
			r.ok(keyed(key))
			r.store.Store = channel.NewMemoryStore(r.clock.Now)
			return keys
		}
		first := sent("a")
		for i, key := range first {
			if (i == c.original) != (key == "a") || key != "a" && !uuid.MatchString(key) {
				t.Errorf("%s: request %d has the key %q", c.steps, i, key)
			}
		}
		if retry := sent("a"); !slices.Equal(retry, first) {
			t.Errorf("%s: a retry sends %v after %v", c.steps, retry, first)
		}
		if all := slices.Compact(slices.Sorted(slices.Values(append(sent("b"), first...)))); len(all) != 2*c.calls {
			t.Errorf("%s: two deliveries send the keys %v", c.steps, all)
		}
	}
}

func TestForwardedHeaders(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", "It's a Secret to Everybody")
	const (
		github    = `"signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_HOOK}"]}`
		signature = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"
		steps     = `"steps": [{"enqueue": {"queue": "q"}}, {"http": {"url": "http://server/"}}, {"http": {"url": "http://server/"}}, {"enqueue": {"queue": "q"}}]`
	)
	for name, c := range map[string]struct {
		fields string
		want   string // what each of the four steps passes on: message attributes for an enqueue step, header names for an http step
	}{
		"none by default": {`"timeout_ms": 60000`, "map[] [Content-Type] [] map[]"},
		"selected":        {`"forward_headers": ["x-tenant", "X-Absent"]`, "map[x-tenant:a, \uFFFD] [Content-Type X-Tenant] [X-Tenant] map[x-tenant:a, \uFFFD]"},
		"provider": {github,
			"map[content-type:text/plain x-github-event:push] [Content-Type X-Github-Event X-Hub-Signature-256] [X-Github-Event] map[x-github-event:push]"},
		"provider without defaults": {github + `, "forward_headers": []`, "map[] [Content-Type] [] map[]"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, c.fields, steps)
			var requests [][]string
			r.server = func(q *http.Request) (int, string) {
				var names []string
				for name := range q.Header {
					names = append(names, name)
				}
				requests = append(requests, slices.Sorted(slices.Values(names)))
				return 200, "replaced"
			}
			r.ok(&channel.Delivery{Body: []byte("Hello, World!"), Header: http.Header{
				"Authorization": {"Bearer key"}, "Cookie": {"session=1"}, "Content-Type": {"text/plain"},
				"X-Tenant": {"a", "\xff"}, "X-Github-Event": {"push"}, "X-Hub-Signature-256": {signature},
			}})
			if got := fmt.Sprint(r.queued[0].Envelope.Attributes(), requests[0], requests[1], r.queued[1].Envelope.Attributes()); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestARecordGivesItsMessageAGroup(t *testing.T) {
	r := newRig(t, `"steps": [{"enqueue": {"queue": "q"}}]`)
	for _, group := range []string{"", "order-7", "not valid", "not valid", "\x00"} {
		r.ok(&channel.Delivery{Record: &channel.Record{Group: []byte(group)}})
	}
	var got []string
	for _, m := range r.queued {
		got = append(got, m.Envelope.Group())
	}
	if got[0] != "" || got[1] != "order-7" || len(got[2]) != 32 || got[2] != got[3] || got[3] == got[4] {
		t.Errorf("the groups are %q", got)
	}
}

func TestAttributesCountTowardTheSizeOfAMessage(t *testing.T) {
	r := newRig(t, `"steps": [{"enqueue": {"queue": "q"}}], "forward_headers": ["X-A"], "max_body_bytes": 33554432`)
	d := &channel.Delivery{Header: http.Header{"X-A": {"b"}}, Body: make([]byte, channel.MaxBodyBytes)}
	if got := r.outcome(d); got != channel.FailedDelivery || len(r.queued) != 0 {
		t.Errorf("outcome %d with %d messages", got, len(r.queued))
	}
}

func TestAForwardedKeyHeaderDiffersForEachCall(t *testing.T) {
	const send, call = `{"http": {"url": "http://server/"}}`, `{"channel_call": {"channel": "item"}}`
	for steps, original := range map[string]int{call + "," + call: 0, send + "," + call: 0, call + "," + send: 1} {
		r := newRig(t, dedup, `"forward_headers": ["idempotency-key"]`, `"steps": [`+steps+`]`)
		r.add("item", `"steps": [{"http": {"url": "http://server/", "key_header": "K"}}, {"enqueue": {"queue": "q"}}]`)
		var keys []string
		r.server = func(q *http.Request) (int, string) {
			keys = append(keys, q.Header.Get("Idempotency-Key"))
			if own := q.Header.Get("K"); own != "" && own != keys[len(keys)-1] {
				t.Errorf("%s: one request has two keys: %v", steps, q.Header)
			}
			return 200, ""
		}
		r.ok(keyed("a"))
		if len(keys) != 2 || keys[original] != "a" || keys[1-original] == "a" || keys[1-original] == "" {
			t.Errorf("%s: the server gets the keys %q", steps, keys)
		}
		if got := r.queued[len(r.queued)-1].Envelope.Attributes()["idempotency-key"]; got != keys[1-original] {
			t.Errorf("%s: the last message has the key %q", steps, got)
		}
	}
}

func TestABodyKeepsWhatIsNeededToDecodeIt(t *testing.T) {
	const enqueue = `{"enqueue": {"queue": "q"}}`
	gzipped := http.Header{"Content-Encoding": {"gzip"}, "Content-Type": {"application/json; charset=utf-8"}}
	for name, c := range map[string]struct {
		delivery channel.Delivery
		response string // the server's Content-Encoding
		want     string // in order: the attributes of the first enqueued message, the encoding that the server received, the attributes of the second enqueued message, and the encoding of the delivery's response
	}{
		"request":  {channel.Delivery{Header: gzipped}, "", "map[content-encoding:gzip] [gzip] map[] []"},
		"response": {channel.Delivery{}, "br", "map[] [] map[content-encoding:br] [br]"},
		"record":   {channel.Delivery{Header: gzipped, Record: &channel.Record{}}, "", "map[content-encoding:gzip] [gzip] map[] []"},
		"envelope": {channel.Delivery{Header: gzipped, Record: &channel.Record{Whole: []byte("{}")}}, "", "map[] [] map[] []"},
		"charset":  {channel.Delivery{Header: http.Header{"Content-Encoding": {"UTF-8"}, "Content-Type": {"text/plain; charset=utf-16"}}}, "", "map[content-type:text/plain; charset=utf-16] [] map[] []"},
		"boundary": {channel.Delivery{Header: http.Header{"Content-Type": {"multipart/mixed; boundary=x"}}}, "", "map[content-type:multipart/mixed; boundary=x] [] map[] []"},
	} {
		t.Run(name, func(t *testing.T) {
			var request []string
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				request = q.Header["Content-Encoding"]
				w.Header().Set("Content-Encoding", c.response)
				_, _ = io.WriteString(w, "response")
			}))
			defer server.Close()
			r := newRig(t, `"steps": [`+enqueue+`, {"channel_call": {"channel": "inner"}}, `+enqueue+`]`)
			r.add("inner", `"steps": [{"http": {"url": "`+server.URL+`"}}]`)
			r.env.HTTP = server.Client()
			r.ok(&c.delivery)
			got := fmt.Sprint(r.queued[0].Envelope.Attributes(), request, r.queued[1].Envelope.Attributes(), c.delivery.Response.Header["Content-Encoding"])
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

type reserveFunc func(bytes int, timeout time.Duration) bool

func (f reserveFunc) Reserve(bytes int, timeout time.Duration) bool { return f(bytes, timeout) }
func (reserveFunc) BeginCall(int)                                   {}
func (reserveFunc) ReserveConnection(int) bool                      { return true }
func (reserveFunc) ShareConnection()                                {}
func (reserveFunc) EndResponse()                                    {}

// connectionMemory has memory for a number of reservations, and counts the calls and those that share a connection.
type connectionMemory struct {
	reserveFunc
	reservations, calls, shared int
}

func (m *connectionMemory) BeginCall(int)    { m.calls++ }
func (m *connectionMemory) ShareConnection() { m.shared++ }

func (m *connectionMemory) ReserveConnection(bytes int) bool {
	if bytes > 0 {
		m.reservations--
	}
	return m.reservations >= 0
}
