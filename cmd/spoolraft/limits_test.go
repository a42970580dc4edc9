package main

import (
	"bufio"
	leb128 "encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// statedLimit is a line of the table in docs/reference/limits.md.
type statedLimit struct {
	input  string
	most   int // the limit itself; 0 if it is configurable
	status int // the status for exceeding the limit; 0 if the server closes the connection
	kind   string
}

var (
	limitRow   = regexp.MustCompile(`(?m)^\| (.+?) \| (.+?) \| (.+?) \|$`)
	limitCell  = regexp.MustCompile(`^([\d,]+)(?: (KiB|MiB))?`)
	beyondCell = regexp.MustCompile("^(\\d{3})(?: `(\\w+)`)?$")
)

// statedLimits reads the first table of docs/reference/limits.md.
func statedLimits(t *testing.T) (limits []statedLimit) {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	table, _, _ := strings.Cut(string(page), "\n## ")
	for _, row := range limitRow.FindAllStringSubmatch(table, -1)[1:] {
		l := statedLimit{input: row[1]}
		if m := limitCell.FindStringSubmatch(row[2]); m != nil {
			l.most, _ = strconv.Atoi(strings.ReplaceAll(m[1], ",", ""))
			l.most <<= map[string]int{"KiB": 10, "MiB": 20}[m[2]]
		}
		if m := beyondCell.FindStringSubmatch(row[3]); m != nil {
			l.status, _ = strconv.Atoi(m[1])
			l.kind = m[2]
		}
		limits = append(limits, l)
	}
	return limits
}

func (l statedLimit) refuses(a response) bool {
	return a.status == l.status && (l.kind == "" || strings.Contains(a.body, `"kind":"`+l.kind+`"`))
}

// request is an HTTP request that tests a limit.
type request struct {
	method, path string
	body         io.Reader
	headers      []string
}

func get(path string) request { return request{method: http.MethodGet, path: path} }

func put(path, body string) request {
	return request{http.MethodPut, path, strings.NewReader(body), nil}
}

func post(path, body string, headers ...string) request {
	return request{http.MethodPost, path, strings.NewReader(body), headers}
}

func (m *member) make(r request) (response, error) {
	return upload(m.t.Context(), r.method, "http://"+m.http+r.path, r.body, r.headers...)
}

const (
	sendPath  = queuePath + "/send"
	topicPath = "/v1/spools/default/topics/orders"
)

// sized maps each size limit to a function that builds a request with an input of size n.
var sized = map[string]func(n int) request{
	"Message payload":      func(n int) request { return post(sendPath, strings.Repeat("x", n)) },
	"Batch request body":   longBatch,
	"Other request bodies": func(n int) request { return put("/v1/spools/default/queues/other", fmt.Sprintf("{%*s", n-1, "}")) },
	"Request headers": func(n int) request {
		const others = 512
		r := get(queuePath)
		r.headers = []string{"X-Filler", strings.Repeat("x", n-others)}
		return r
	},
	"Messages per send batch": func(n int) request { return post(queuePath+"/send-batch", `{"items":`+array(n, `{"payload":"x"}`)+`}`) },
	"Messages per wait": func(n int) request {
		return post("/v1/spools/default/wait?waitSeconds=0", `{"items":`+array(n, `{"id":"1-1"}`)+`}`)
	},
	"`max` of a batch receive": func(n int) request { return post(fmt.Sprint(queuePath, "/recv-batch?max=", n), "") },
	"Deduplication key":        func(n int) request { return post(sendPath, "x", "Spooler-Dedup-String", strings.Repeat("k", n)) },
	"Spool or queue name":      func(n int) request { return put("/v1/spools/default/queues/"+strings.Repeat("q", n), "") },
	"`delaySeconds`":           func(n int) request { return post(sendPath, "x", "Spooler-Delay-Seconds", strconv.Itoa(n)) },
	"`priority`":               func(n int) request { return post(sendPath, "x", "Spooler-Priority", strconv.Itoa(n)) },
	"`deliverAt`": func(days int) request {
		return post(sendPath, "x", "Spooler-Deliver-At", time.Now().UTC().AddDate(0, 0, days).Format(time.RFC3339))
	},
	"`waitSeconds`":                     func(n int) request { return post(fmt.Sprint(queuePath, "/recv?waitSeconds=", n), "") },
	"`match` of a listing":              func(n int) request { return get("/v1/spools?match=" + strings.Repeat("a", n)) },
	"`limit` of a listing":              func(n int) request { return get(fmt.Sprint("/v1/spools?limit=", n)) },
	"Queues named in a stats request":   func(n int) request { return get("/v1/spools/default/stats?" + strings.Repeat("queue=orders&", n)) },
	"Queues named in a history request": func(n int) request { return get("/v1/spools/default/history?" + strings.Repeat("queue=orders&", n)) },
	"`leaseTimeoutSeconds`":             setting("leaseTimeoutSeconds"),
	"`maxRetries`":                      setting("maxRetries"),
	"`dedupWindowSeconds`":              setting("dedupWindowSeconds"),
	"`retentionSeconds`":                setting("retentionSeconds"),
	"`resultRetentionSeconds`":          setting("resultRetentionSeconds"),
	"`maxSeconds` of `retryBackoff`": func(n int) request {
		return patch(fmt.Sprintf(`{"retryBackoff":{"initialSeconds":1,"maxSeconds":%d}}`, n))
	},
	"`leaseSeconds`": func(n int) request { return post(fmt.Sprint(queuePath, "/recv?waitSeconds=0&leaseSeconds=", n), "") },
	"`perGroup`": func(n int) request {
		return post(fmt.Sprint(queuePath, "/recv-batch?max=1&waitSeconds=0&perGroup=", n), "")
	},
	"Receive key": func(n int) request {
		return post(queuePath+"/recv?waitSeconds=0&receiveKey="+strings.Repeat("k", n), "")
	},
	"Group name":          func(n int) request { return post(sendPath, "x", "Spooler-Group", strings.Repeat("g", n)) },
	"Tenant name":         func(n int) request { return post(sendPath, "x", "Spooler-Tenant", strings.Repeat("t", n)) },
	"`tenantConcurrency`": setting("tenantConcurrency"),
	"Topic name":          func(n int) request { return put(topicPath+strings.Repeat("t", n-len("orders")), "") },
	"Filter of a subscription": func(n int) request {
		return put(topicPath+"/subscriptions/orders", `{"filter":{"a":["`+strings.Repeat("x", n-len(`{"a":[""]}`))+`"]}}`)
	},
	"Payload and attributes of a schedule": func(n int) request {
		return put("/v1/spools/default/schedules/sized", `{"cron":"0 0 29 2 *","queue":"orders","payload":"`+strings.Repeat("x", n)+`"}`)
	},
	"Attribute name": func(n int) request {
		return post(sendPath, "x", "Spooler-Attributes", `{"`+strings.Repeat("a", n)+`":""}`)
	},
	"`Spooler-Attributes` header of a send": func(n int) request { return post(sendPath, "x", "Spooler-Attributes", fmt.Sprintf("{%*s", n-1, "}")) },
	"Attributes per message": func(n int) request {
		fields := make([]string, n)
		for i := range fields {
			fields[i] = fmt.Sprintf(`"%d":""`, i)
		}
		return post(sendPath, "x", "Spooler-Attributes", "{"+strings.Join(fields, ",")+"}")
	},
	"`perSecond` of a job": func(n int) request {
		return put(queuePath+"/jobs/paced", fmt.Sprintf(`{"action":"move","state":"failed","toOrigin":true,"perSecond":%d}`, n))
	},
	"`retentionSeconds` other than 0, under a spool quota": func(n int) request {
		return put(fmt.Sprint("/v1/spools/maxRetentionSeconds/queues/q", n), fmt.Sprintf(`{"retentionSeconds":%d}`, 60*n))
	},
	"`intervalMicros` of `recvRateLimit`": func(n int) request { return patch(fmt.Sprintf(`{"recvRateLimit":{"intervalMicros":%d,"burst":1}}`, n)) },
	"`burst` of `recvRateLimit`":          func(n int) request { return patch(fmt.Sprintf(`{"recvRateLimit":{"intervalMicros":1,"burst":%d}}`, n)) },
	"Value of a spool quota":              func(n int) request { return put("/v1/spools/capped", fmt.Sprintf(`{"maxMessages":%d}`, n)) },
	"Channel or connector configuration": func(n int) request {
		return channelWith(fmt.Sprintf(`"timeout_ms":%*d`, n-len(channelWithout), 1))
	},
	"String in a channel or connector configuration": func(n int) request {
		return channelWith(`"deduplication":{"header":"` + strings.Repeat("k", n) + `"}`)
	},
	"Steps per channel":    func(n int) request { return put("/v1/channels/sized", `{"steps":`+array(n, enqueue)+`}`) },
	"Channel `timeout_ms`": func(n int) request { return channelWith(fmt.Sprintf(`"timeout_ms":%d`, n)) },
	"Channel `window_secs`": func(n int) request {
		return channelWith(fmt.Sprintf(`"deduplication":{"header":"k","window_secs":%d}`, n))
	},
	"Channel `max_concurrency`":       func(n int) request { return channelWith(fmt.Sprintf(`"max_concurrency":%d`, n)) },
	"Channel `rate_limit.per_second`": func(n int) request { return channelWith(fmt.Sprintf(`"rate_limit":{"per_second":%d,"burst":1}`, n)) },
	"Channel `max_body_bytes`":        func(n int) request { return channelWith(fmt.Sprintf(`"max_body_bytes":%d`, n)) },
	"Kafka `brokers`":                 func(n int) request { return consuming(`"topic":"t","brokers":` + array(n, broker)) },
	"Kafka `more_topics`": func(n int) request {
		return consuming(`"topic":"t","brokers":[` + broker + `],"more_topics":` + array(n, `"t"`))
	},
	"Kafka `attempts`": func(n int) request {
		return consuming(fmt.Sprintf(`"topic":"t","brokers":[%s],"attempts":%d`, broker, n))
	},
	"Channel `signature.secrets`": func(n int) request {
		return withoutItsSecret(`"signature":{"form":"github","secrets":` + array(n, `"${SPOOLRAFT_SECRET_MISSING}"`) + `}`)
	},
	"HTTP step `answer.headers`": func(n int) request {
		return put("/v1/channels/sized", `{"steps":[{"http":{"url":"http://127.0.0.1/","answer":{"headers":`+array(n, `"Location"`)+`}}}]}`)
	},
	"Nested channel calls":  func(n int) request { return post(fmt.Sprintf("/v1/channels/deep%d/deliver", n), "x") },
	"Channel delivery body": func(n int) request { return post("/v1/channels/deliveries/deliver", strings.Repeat("x", n)) },
	"API key name":          func(n int) request { return put(keyPath(0), `{"name":"`+strings.Repeat("k", n)+`","scopes":["read"]}`) },
	"Spools per API key": func(n int) request {
		return put(keyPath(0), `{"name":"k","scopes":["read"],"spools":`+array(n, `"default"`)+`}`)
	},
	"Queues per API key": func(n int) request {
		return put(keyPath(0), `{"name":"k","scopes":["read"],"queues":`+array(n, `"q"`)+`}`)
	},
	"Topics per API key": func(n int) request {
		return put(keyPath(0), `{"name":"k","scopes":["read"],"topics":`+array(n, `"t"`)+`}`)
	},
}

// longBatch returns a binary batch of about n bytes. Its single message is itself over the
// payload limit.
func longBatch(n int) request {
	head := leb128.AppendUvarint([]byte{1, 1, 1}, uint64(n))
	head = leb128.AppendUvarint([]byte{1, 1, 1}, uint64(n-len(head)))
	body := io.MultiReader(strings.NewReader(string(head)), io.LimitReader(zeros{}, int64(n-len(head))))
	return request{http.MethodPost, queuePath + "/send-batch", body, []string{"Content-Type", "application/vnd.spoolraft.batch"}}
}

// zeros is an endless stream of zero bytes.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

func array(n int, item string) string {
	return "[" + strings.TrimSuffix(strings.Repeat(item+",", n), ",") + "]"
}

func setting(name string) func(n int) request {
	return func(n int) request { return patch(fmt.Sprintf(`{%q:%d}`, name, n)) }
}

// patch returns a request that updates a queue which no other part of the test uses.
func patch(body string) request {
	r := put("/v1/spools/default/queues/settings", body)
	r.method = http.MethodPatch
	return r
}

const (
	enqueue        = `{"enqueue":{"queue":"orders"}}`
	channelWithout = `{"steps":[` + enqueue + `],"timeout_ms":}`
	broker         = `"127.0.0.1:9"`
	deepest        = 10*8 + 1 // the number of channels in a chain of nested calls that is ten times as deep as the limit of 8 calls
)

// channelWith returns a request that creates a channel with one additional JSON member.
func channelWith(member string) request {
	return put("/v1/channels/sized", `{"steps":[`+enqueue+`],`+member+`}`)
}

// withoutItsSecret is like channelWith, for a member that refers to a missing secret. It uses a channel of its
// own, because a working channel refuses such a change.
func withoutItsSecret(member string) request {
	r := channelWith(member)
	r.path = "/v1/channels/quarantined"
	return r
}

// consuming returns a request that creates a channel (a deduplicating pipeline) that consumes from Kafka.
// The argument holds further JSON members for its "kafka" object. The channel's password refers to an
// unset environment variable, so the channel never connects.
func consuming(members string) request {
	return withoutItsSecret(`"ingress":{"kafka":{"group":"g","sasl":{"mechanism":"PLAIN","username":"u","password":"${SPOOLRAFT_SECRET_MISSING}"},` + members + `}}`)
}

func keyPath(n int) string { return fmt.Sprintf("/v1/keys/%064x", n) }

// capped is the value to which the test sets each configurable limit.
const capped = 3

// counted describes each limit on a number of items. In each entry, the first field is the number of items
// that already exist when the check starts. The field nth builds the request that adds the nth item.
var counted = map[string]struct {
	before int
	nth    func(n int) request
}{
	"Queues per spool": {0, func(n int) request { return put(fmt.Sprint("/v1/spools/maxQueues/queues/q", n), "") }},
	"Running [jobs](http-queues.md#bulk-jobs) per queue, such as purges": {0, func(n int) request {
		return put(fmt.Sprint("/v1/spools/default/queues/moving/jobs/j", n), `{"action":"move","state":"visible","to":"slow","perSecond":1}`)
	}},
	"Messages per spool":      {0, func(int) request { return post("/v1/spools/maxMessages/queues/q/send", "x") }},
	"Payload bytes per spool": {0, func(int) request { return post("/v1/spools/maxDataBytes/queues/q/send", "x") }},
	"Deduplication keys per spool": {0, func(n int) request {
		return post("/v1/spools/maxDedupKeys/queues/q/send", "x", "Spooler-Dedup-String", strconv.Itoa(n))
	}},
	"Receive rate of a queue":        {0, func(int) request { return post("/v1/spools/default/queues/slow/recv?waitSeconds=0", "") }},
	"Spools per cluster":             {7, func(n int) request { return put(fmt.Sprint("/v1/spools/s", n), "") }},
	"Topics per cluster":             {2, func(n int) request { return put(fmt.Sprint(topicPath, n), "") }},
	"Subscriptions per topic":        {1, func(n int) request { return put(fmt.Sprint(topicPath, "/subscriptions/subscriber", n), "") }},
	"API keys stored in the cluster": {1, func(n int) request { return put(keyPath(n), fmt.Sprintf(`{"name":"k%d","scopes":["read"]}`, n)) }},
	"Channels per cluster": {3 + deepest, func(n int) request {
		return put(fmt.Sprint("/v1/channels/c", n), `{"steps":[`+enqueue+`]}`)
	}},
	"Schedules per cluster": {1, func(n int) request {
		return put(fmt.Sprint("/v1/spools/default/schedules/s", n), `{"cron":"0 0 29 2 *","queue":"orders"}`)
	}},
	"Connectors per cluster": {0, func(n int) request {
		return put(fmt.Sprint("/v1/connectors/c", n), `{"type":"cache","backend":"memory"}`)
	}},
}

// started lists the limits on a node's configuration. Each entry is a function that returns the
// command-line flags for a setting of size n.
var started = map[string]func(t *testing.T, n int) []string{
	"API key in a `--keys` file": func(t *testing.T, n int) []string {
		file := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(file, []byte(strings.Repeat("k", n)), 0o600); err != nil {
			t.Fatal(err)
		}
		return []string{"--keys", file}
	},
	"Nodes at bootstrap (`--expect`)": func(_ *testing.T, n int) []string {
		return []string{"--insecure-any-key", "--expect", strconv.Itoa(n)}
	},
}

// begun maps the name of each timeout to an incomplete request that triggers the timeout.
var begun = map[string]string{
	"Time to send the request headers":             "GET /healthz HTTP/1.1\r\nHost: x\r\n",
	"Time to send each 32 KiB of the request body": "POST " + sendPath + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\nContent-Length: 2\r\n\r\nx",
}

// needsBroker is the limit that no request can reach. TestAnOversizedBatchIsReportedAndKept in channel/kafka tries it.
const needsBroker = "Expanded Kafka batch"

// maxClients is the connection limit of the test's node.
const maxClients = 50

// TestLimits checks each row of the table in docs/reference/limits.md, on a node with little
// memory. Meanwhile another client sends messages, none of which may be rejected.
func TestLimits(t *testing.T) {
	testtier.Need(t, testtier.All, "takes long")
	needsProcesses(t)
	t.Parallel()
	m := newMember(t, "n1")
	// The node is built without the race detector, which would make the largest inputs several times slower.
	m.program = parts.Build(t)
	m.start("--memory=256MiB", "--max-connections", strconv.Itoa(maxClients))
	m.awaitReady()
	m.put(queuePath, `{"dedupWindowSeconds":3600}`)
	m.put("/v1/spools/default/queues/settings", "")
	m.put(topicPath, "")
	for i := range 120 { // Each subscription needs its own queue. The limit is 100 subscriptions, and the extra queues are for the concurrent requests that try to exceed it.
		m.put(fmt.Sprint("/v1/spools/default/queues/subscriber", i), "")
	}
	m.put("/v1/spools/maxRetentionSeconds", fmt.Sprintf(`{"maxRetentionSeconds":%d}`, 60*capped))
	m.put("/v1/channels/deliveries", `{"steps":[`+enqueue+`]}`)
	m.put("/v1/channels/deep0", `{"steps":[`+enqueue+`]}`)
	for i := range deepest - 1 {
		m.put(fmt.Sprint("/v1/channels/deep", i+1), fmt.Sprintf(`{"steps":[{"channel_call":{"channel":"deep%d"}}]}`, i))
	}
	m.put("/v1/spools/default/queues/slow", fmt.Sprintf(`{"recvRateLimit":{"intervalMicros":3600000000,"burst":%d}}`, capped))
	m.batch("/v1/spools/default/queues/slow/send-batch", `{"items":`+array(capped+1, `{"payload":"x"}`)+`}`)
	m.put("/v1/spools/default/queues/moving", "")
	m.batch("/v1/spools/default/queues/moving/send-batch", `{"items":`+array(1000, `{"payload":"x"}`)+`}`) // The first job holds up the others.
	for _, limit := range []string{"maxQueues", "maxMessages", "maxDataBytes", "maxDedupKeys"} {
		m.put("/v1/spools/"+limit, fmt.Sprintf(`{%q:%d}`, limit, capped))
		if limit != "maxQueues" {
			m.put("/v1/spools/"+limit+"/queues/q", `{"dedupWindowSeconds":3600}`)
		}
	}

	stop := make(chan struct{})
	var neighbour, begins sync.WaitGroup
	neighbour.Go(func() { m.sendUntil(stop) })
	limits := statedLimits(t)
	for _, l := range limits { // The timeouts elapse while the other limits are checked.
		if text, ok := begun[l.input]; ok {
			begins.Go(func() { m.begin(l, text) })
		}
	}
	for _, l := range limits {
		if of, ok := sized[l.input]; ok {
			m.size(l, of)
		} else if of, ok := counted[l.input]; ok {
			m.count(l, of.before, of.nth)
		} else if with, ok := started[l.input]; ok {
			starts(t, l, with)
		} else if l.input == "Client connections per node" {
			close(stop)
			neighbour.Wait()
			begins.Wait()
			m.crowd(l)
		} else if begun[l.input] == "" && l.input != needsBroker {
			t.Errorf("%s: nobody tries it", l.input)
		}
	}
	begins.Wait()
	m.checkPeakMemory(256)
}

// sendUntil sends messages one at a time until stop is closed. Every send must succeed.
func (m *member) sendUntil(stop <-chan struct{}) {
	var took []time.Duration
	for {
		select {
		case <-stop:
			slices.Sort(took)
			m.t.Logf("the neighbour sent %d messages, half of them within %v, the slowest in %v", len(took), took[len(took)/2], took[len(took)-1])
			return
		default:
		}
		start := time.Now()
		if a, err := m.make(post(sendPath, "x")); err != nil || a.status != http.StatusCreated {
			m.t.Errorf("the neighbour got %d %s %v", a.status, a.body, err)
			return
		}
		took = append(took, time.Since(start))
	}
}

// size checks a size limit with three inputs: one at the limit, one just above it, and one of ten times
// the limit.
func (m *member) size(l statedLimit, of func(n int) request) {
	m.t.Helper()
	if l.most == 0 {
		l.most = capped
	}
	if a, err := m.make(of(l.most)); err != nil || a.status/100 != 2 {
		m.t.Errorf("%s at the limit of %d: %d %.300s %v", l.input, l.most, a.status, a.body, err)
	}
	beyond := l.most + 1
	if l.status == http.StatusRequestHeaderFieldsTooLarge {
		beyond += 8 << 10 // net/http allows some slack above the header limit.
	}
	if a, err := m.make(of(beyond)); err != nil || !l.refuses(a) {
		m.t.Errorf("%s of %d: %d %.300s %v", l.input, beyond, a.status, a.body, err)
	}
	start := time.Now()
	a, err := m.make(of(10 * l.most))
	if err != nil || a.status < http.StatusBadRequest {
		m.t.Errorf("%s of ten times its limit: %d %.300s %v", l.input, a.status, a.body, err)
	}
	m.t.Logf("%s, ten times: %d after %v", l.input, a.status, time.Since(start))
}

// count checks a limit on a number of items by adding items until a request is rejected.
func (m *member) count(l statedLimit, before int, nth func(n int) request) {
	m.t.Helper()
	most := l.most
	if most == 0 {
		most = capped
	}
	start := time.Now()
	var next, made atomic.Int64
	var callers sync.WaitGroup
	for range 16 {
		callers.Go(func() {
			a, err := m.make(nth(int(next.Add(1))))
			for ; err == nil && a.status/100 == 2; a, err = m.make(nth(int(next.Add(1)))) {
				made.Add(1)
			}
			if err != nil || !l.refuses(a) {
				m.t.Errorf("%s: %d %s %v", l.input, a.status, a.body, err)
			}
		})
	}
	callers.Wait()
	if n := int(made.Load()); n != most-before {
		m.t.Errorf("%s: %d were made beside %d, and the limit is %d", l.input, n, before, most)
	}
	m.t.Logf("%s: %d in %v", l.input, most, time.Since(start))
}

// starts checks that a node starts with a setting at its limit. It also checks that, with the setting
// above the limit, a node exits with an error that names the limit.
func starts(t *testing.T, l statedLimit, with func(t *testing.T, n int) []string) {
	t.Helper()
	node := func(n int) (*process, string) {
		m := newMember(t, "n1")
		return launch(t, nil, m.args(with(t, n)...)...), m.http
	}
	_, http := node(l.most)
	await.UntilState(t, l.input+" at the limit", func() (bool, string) {
		a, err := upload(t.Context(), "GET", "http://"+http+"/healthz", nil)
		return err == nil && a.status == 200, fmt.Sprint(a.status, err)
	})
	for _, n := range []int{l.most + 1, 10 * l.most} {
		p, _ := node(n)
		if <-p.ended; p.cmd.ProcessState.Success() || !strings.Contains(p.stderr.String(), strconv.Itoa(l.most)) {
			t.Errorf("%s of %d: the node ends with %v, and %s", l.input, n, p.cmd.ProcessState, p.stderr)
		}
	}
}

// dial opens a connection, writes text to it, and returns the response.
func (m *member) dial(text string) (net.Conn, *http.Response, error) {
	c, err := net.Dial("tcp", m.http)
	if err != nil {
		return nil, nil, err
	}
	m.t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(waitLimit))
	_, _ = io.WriteString(c, text)
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	return c, response, err
}

// awaitNoClients waits until the node has noticed that all clients have disconnected.
func (m *member) awaitNoClients() {
	m.t.Helper()
	await.UntilState(m.t, "nobody else is connected", func() (bool, string) {
		a, err := m.make(get("/metrics"))
		return err == nil && strings.Contains(a.body, "\nspoolraft_http_connections 1\n"), fmt.Sprint(a.status, err)
	})
}

// crowd checks the connection limit. It opens more and more connections, without closing any, until the
// node rejects one.
func (m *member) crowd(l statedLimit) {
	m.t.Helper()
	m.awaitNoClients()
	defer m.awaitNoClients()
	for n := 1; n <= maxClients+1; n++ {
		c, response, err := m.dial("GET /v1/key HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\n\r\n")
		if err != nil {
			m.t.Fatalf("client %d: %v", n, err)
		}
		defer c.Close()
		if want := map[bool]int{true: http.StatusOK, false: l.status}[n <= maxClients]; response.StatusCode != want {
			m.t.Errorf("client %d gets %d, want %d", n, response.StatusCode, want)
		}
	}
}

// begin sends text, which is an incomplete request, and waits for the server to give up on it. The server
// must respond with l.status, or close the connection if l.status is 0.
func (m *member) begin(l statedLimit, text string) {
	_, response, err := m.dial(text)
	if err == nil && response.StatusCode != l.status || err != nil && (l.status != 0 || errors.Is(err, os.ErrDeadlineExceeded)) {
		m.t.Errorf("%s: %+v %v", l.input, response, err)
	}
}
