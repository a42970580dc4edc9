package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// reply is the fake server's response to one request.
type reply struct {
	status int
	header map[string]string
	body   string
	drop   bool // close the connection instead of responding
}

// fake is a server that sends its replies in order and then repeats the last one. It records
// the requests.
type fake struct {
	t       *testing.T
	mu      sync.Mutex
	replies []reply
	seen    []request
}

type request struct {
	line   string // method and path with query
	header http.Header
	body   string
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		f.t.Error(err)
	}
	f.mu.Lock()
	if asksForTicket := r.URL.Path == "/v1/features" && !slices.ContainsFunc(f.seen, isKeyLookup); asksForTicket {
		f.mu.Unlock()
		_, _ = io.WriteString(w, `{"features":[]}`) // The response has no ticket.
		return
	}
	f.seen = append(f.seen, request{r.Method + " " + r.URL.RequestURI(), r.Header, string(body)})
	next := f.replies[0]
	if len(f.replies) > 1 {
		f.replies = f.replies[1:]
	}
	f.mu.Unlock()
	if next.drop {
		panic(http.ErrAbortHandler)
	}
	for name, value := range next.header {
		w.Header().Set(name, value)
	}
	w.WriteHeader(next.status)
	if _, err := io.WriteString(w, next.body); err != nil {
		f.t.Error(err)
	}
}

// isKeyLookup reports whether a request is the first of apply, whose tests script the features.
func isKeyLookup(r request) bool { return r.line == "GET /v1/key" }

func (f *fake) requests() []request {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seen
}

func newServer(t *testing.T, f *fake) string {
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	return server.URL
}

type outcome struct {
	code           int
	stdout, stderr string
}

// run runs a command line against a fake server with the given replies.
func run(t *testing.T, stdin string, args []string, replies ...reply) (outcome, []request) {
	t.Helper()
	f := &fake{t: t, replies: replies}
	t.Setenv("SPOOLER_API", newServer(t, f)+"/v1")
	t.Setenv("SPOOLER_KEY", "secret")
	return runAlone(stdin, args), f.requests()
}

func runAlone(stdin string, args []string) outcome {
	var stdout, stderr bytes.Buffer
	code := Run(context.Background(), args, strings.NewReader(stdin), &stdout, &stderr)
	return outcome{code, stdout.String(), stderr.String()}
}

const queueJSON = `{"name":"jobs","uid":"u1","createdAt":"2026-01-02T03:04:05Z","state":"active","settings":` +
	`{"leaseTimeoutSeconds":30,"maxRetries":5,"dedupWindowSeconds":3600,"retentionSeconds":345600,` +
	`"effectiveRetentionSeconds":86400,"recvRateLimit":{"intervalMicros":1000,"burst":50}}}`

const spoolJSON = `{"name":"team-a","suspended":true,"maxMessages":1000,"maxDataBytes":0,"maxDedupKeys":0,"maxQueues":5,` +
	`"maxRetentionSeconds":3600,"usage":{"messages":12,"dataBytes":4096,"dedupKeys":3,"queues":2}}`

const statsJSON = `{"total":3,"dataBytes":12,"delayed":1,"visible":1,"pending":1,"failed":0,"unavailable":0,"addedTotal":9,` +
	`"ackedTotal":5,"nackedTotal":2,"releasedTotal":1,"failedTotal":0,"discardedTotal":1,"expiredTotal":0}`

const messageJSON = `{"id":"1-1","state":"pending","retries":2,"createdAt":"2026-01-02T03:04:05Z",` +
	`"leaseExpiresAt":"2026-01-02T03:05:05Z","expiresAt":"2026-01-06T03:04:05Z","handle":"h1"}`

func jobJSON(action, status string, done int) string {
	return fmt.Sprintf(`{"id":"j1","action":%q,"state":"failed","status":%q,"expected":1080,"done":%d,"openedAt":"2026-01-02T03:04:05Z"}`, action, status, done)
}

const faultJSON = `{"id":"1","fault":"delay","when":"after","operation":"send","spool":"default","queue":"jobs","delayMs":250,` +
	`"probability":0.3,"count":5,"seed":7,"matched":9,"injected":2,"hiddenSuccesses":1}`

// waitedOut returns a response that lists one fault injection rule. The rule reports that it delayed a
// request by ms milliseconds, and that the sender waited that long without disconnecting or retrying.
func waitedOut(ms int) reply {
	return reply{status: 200, body: fmt.Sprintf(`{"items":[%s,"longestWaitMs":%d}]}`, strings.TrimSuffix(faultJSON, "}"), ms)}
}

func leased(payload string) reply {
	return reply{status: 200, body: payload, header: map[string]string{
		"Spooler-Message-Id": "1-1", "Spooler-Message-Retries": "0", "Spooler-Lease": "lease1",
		"Spooler-Lease-Expires-At": "2026-01-02T03:05:05Z", "Spooler-Message-Created-At": "2026-01-02T03:04:05.678Z",
	}}
}

func sentAs(status int) reply {
	return reply{status: status, header: map[string]string{"Spooler-Message-Id": "1-1"}}
}

// TestOutput pins each command's requests and output in testdata/NAME.golden.
func TestOutput(t *testing.T) {
	withHandle := sentAs(201)
	withHandle.header["Spooler-Handle"] = "h1"
	inspected := reply{status: 200, body: "hello", header: map[string]string{
		"Spooler-Message-Id": "1-1", "Spooler-Message-State": "failed", "Spooler-Message-Retries": "5",
		"Spooler-Message-Created-At": "2026-01-02T03:04:05.678Z", "Spooler-Message-Expires-At": "2026-01-06T03:04:05.678Z",
	}}
	tests := []struct {
		name    string
		args    string
		stdin   string
		replies []reply
	}{
		{"spool-create", "spool create team-a --max-messages 1000 --max-queues 5 --max-retention 1h", "", []reply{{status: 201, body: spoolJSON}}},
		{"spool-get", "spool get team-a", "", []reply{{status: 200, body: spoolJSON}}},
		{"spool-update", "spool update team-a --suspend=false --max-messages 0 --json", "", []reply{noLosses, {status: 200, body: spoolJSON}}},
		{"spool-delete", "spool delete team-a", "", []reply{noLosses, {status: 204}}},
		{"spool-list", "spool list --limit 1", "", []reply{{status: 200, body: `{"items":[` + spoolJSON + `],"next":"team-a"}`}}},
		{"queue-create", "queue create jobs --dedup-window 1h --lease-timeout 90 --max-retries 0 --recv-rate-limit 1000:50", "", []reply{{status: 201, body: queueJSON}}},
		{"queue-create-plain", "queue create jobs --json", "", []reply{{status: 201, body: queueJSON}}},
		{"queue-get", "queue get jobs --spool other", "", []reply{{status: 200, body: queueJSON}}},
		{"queue-get-stats", "queue get jobs", "", []reply{{status: 200, body: strings.TrimSuffix(queueJSON, "}") +
			`,"stats":` + strings.TrimSuffix(statsJSON, "}") + `,"sampledAt":"2026-01-02T03:04:05Z","startedAt":"2026-01-02T03:04:05Z"}}`}}},
		{"queue-update", "queue update jobs --recv-rate-limit off --retention 7d --uid u1", "", []reply{noLosses, {status: 200, body: queueJSON}}},
		{"queue-delete", "queue delete jobs --force --uid u1", "", []reply{{status: 202}}},
		{"queue-drain", "queue delete jobs --drain", "", []reply{{status: 202}}},
		{"queue-list", "queue list --match ^j --limit 1", "", []reply{{status: 200, body: `{"items":[` + queueJSON + `],"next":"jobs"}`}}},
		{"queue-list-counts", "queue list", "", []reply{{status: 200, body: `{"items":[` + strings.TrimSuffix(queueJSON, "}") +
			`,"stats":` + strings.TrimSuffix(statsJSON, "}") + `,"sampledAt":"2026-01-02T03:04:05Z","startedAt":"2026-01-02T03:04:05Z"}}]}`}}},
		{"queue-list-empty", "queue list", "", []reply{{status: 200, body: `{"items":[]}`}}},
		{"stats", "stats jobs other", "", []reply{{status: 200, body: `{"queueCount":2,"stats":` + statsJSON + `,"queues":{"items":[` +
			strings.TrimSuffix(queueJSON, "}") + `,"stats":` + statsJSON + `}]}}`}}},
		{"stats-json", "stats --json", "", []reply{{status: 200, body: `{"queueCount":0,"stats":` + statsJSON + `,"queues":{"items":[]}}`}}},
		{"send", "send jobs hello", "", []reply{sentAs(201)}},
		{"send-key-as-hash", "send jobs hello --dedup-key für-Müller", "", []reply{sentAs(201)}},
		{"send-stdin", "send jobs --delay 1m30s --handle", "from a pipe\n", []reply{withHandle}},
		{"send-duplicate", "send jobs hello --dedup-key order-1", "", []reply{sentAs(200)}},
		{"send-hash", "send jobs hello --dedup-hash 00112233445566778899aabbccddeeff --json", "", []reply{sentAs(201)}},
		{"recv", "recv jobs", "", []reply{leased("hello")}},
		{"recv-ack", "recv jobs --ack --wait 0", "", []reply{leased("hello"), {status: 204}}},
		{"recv-raw", "recv jobs --ack --raw", "", []reply{leased("\x00\xff"), {status: 204}}},
		{"recv-raw-separator", `recv jobs --ack --raw --count 2 --separator \n--\n`, "", []reply{leased("one"), {status: 204}, leased("two"), {status: 204}}},
		{"recv-json", "recv jobs --json", "", []reply{leased("hello")}},
		{"recv-json-binary", "recv jobs --json", "", []reply{leased("\x00\xff")}},
		{"recv-count", "recv jobs --count 3", "", []reply{leased("one"), leased("two"), {status: 204}}},
		{"ack", "ack lease1", "", []reply{{status: 204}}},
		{"nack", "nack lease1", "", []reply{{status: 204}}},
		{"release", "release lease1 --delay 1m", "", []reply{{status: 204}}},
		{"fail", "fail lease1", "", []reply{{status: 204}}},
		{"discard", "discard lease1", "", []reply{{status: 204}}},
		{"discard-handle", "discard --handle h1", "", []reply{{status: 204}}},
		{"renew", "renew lease1", "", []reply{{status: 204, header: map[string]string{"Spooler-Lease-Expires-At": "2026-01-02T03:05:05Z"}}}},
		{"renew-never", "renew lease1 --json", "", []reply{{status: 204}}},
		{"inspect", "inspect h1", "", []reply{inspected}},
		{"inspect-json", "inspect h1 --json", "", []reply{inspected}},
		{"peek", "peek jobs --count 2", "", []reply{{status: 200, body: `{"items":[` + messageJSON + `,` + messageJSON + `]}`}, inspected, refusal(410, "stale_token")}},
		{"recover", "recover h1 --delay 1d", "", []reply{{status: 204}}},
		{"messages", "messages jobs --state pending", "", []reply{{status: 200, body: `{"items":[` + messageJSON + `],"next":"1-1"}`}}},
		{"faults-add", "faults add delay --when after --operation send --queue jobs --delay 250ms --probability 0.3 --count 5 --seed 7", "", []reply{{status: 201, body: faultJSON}}},
		{"faults-add-plain", "faults add drop --spool other --json", "", []reply{{status: 201, body: faultJSON}}},
		{"faults-list", "faults list", "", []reply{{status: 200, body: `{"items":[` + faultJSON + `,{"id":"2","fault":"drop","when":"after","probability":1,"seed":0}]}`}}},
		{"faults-list-json", "faults list --json", "", []reply{{status: 200, body: `{"items":[]}`}}},
		{"faults-check", "faults check jobs --sent -", "hello\n", []reply{
			{status: 200, body: `{"items":[` + faultJSON + `],"pendingSends":1}`}, {status: 200, body: `{"items":[` + faultJSON + `],"pendingSends":0}`},
			{status: 204}, {status: 200, body: `{"items":[` + messageJSON + `]}`}, inspected,
		}},
		{"faults-check-short-delay", "faults check jobs --sent -", "hello\n", []reply{waitedOut(30_000), {status: 204}, {status: 200, body: `{"items":[` + messageJSON + `]}`}, inspected}},
		{"faults-clear", "faults clear", "", []reply{{status: 204}}},
		{"faults-clear-two", "faults clear 1 2", "", []reply{{status: 204}}},
		{"queue-purge", "queue purge jobs --state failed --job j1", "", []reply{{status: 201, body: jobJSON("discard", "running", 0)}, {status: 200, body: jobJSON("discard", "done", 1080)}}},
		{"queue-recover", "queue recover jobs --job j1 --detach --json", "", []reply{{status: 201, body: jobJSON("recover", "running", 0)}}},
		{"queue-move", "queue move jobs --to parked --job j1", "", []reply{{status: 201, body: jobJSON("move", "done", 80)}}},
		{"queue-redrive", "queue redrive dead --per-second 50 --job j1", "", []reply{{status: 201, body: jobJSON("move", "done", 80)}}},
		{"queue-jobs", "queue jobs jobs", "", []reply{{status: 200, body: `{"items":[` + jobJSON("move", "stopped", 80) + `]}`}}},
		{"queue-stop", "queue stop jobs j1", "", []reply{{status: 204}}},
		{"find", "find 1-1", "", []reply{{status: 200, body: `{"items":[{"queue":"jobs",` + messageJSON[1:] + `]}`}}},
		{"find-key", "find --dedup-key order-1", "", []reply{{status: 200, body: `{"items":[{"queue":"jobs","id":"1-1","state":"gone","retries":0}]}`}}},
		{"find-trail", "find 1-1 --trail", "", []reply{{status: 200, body: `{"items":[{"queue":"jobs","id":"1-1","state":"gone","retries":0}]}`}}},
		{"messages-handle", "messages jobs --handle --after 1-0", "", []reply{{status: 200, body: `{"items":[` + messageJSON + `]}`}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, requests := run(t, tt.stdin, strings.Fields(tt.args), tt.replies...)
			if got.code != exit.Done {
				t.Fatalf("exit code %d, stderr %q", got.code, got.stderr)
			}
			golden(t, tt.name, transcript(tt.args, requests, got))
		})
	}
}

var (
	randomKey  = regexp.MustCompile(`receiveKey=[A-Z2-7]{26}`)
	randomPort = regexp.MustCompile(`127\.0\.0\.1:\d{5}`)
)

func transcript(args string, requests []request, got outcome) string {
	var b strings.Builder
	b.WriteString("$ spoolraft " + args + "\n")
	for _, r := range requests {
		b.WriteString("> " + randomKey.ReplaceAllString(r.line, "receiveKey=RANDOM") + "\n")
		for _, name := range []string{
			"Authorization", "Content-Type", "Content-Length", "Spooler-Delay-Seconds", "Spooler-Dedup-String",
			"Spooler-Dedup-Hash", "Spooler-Lease", "Spooler-Handle",
		} {
			if v := r.header.Get(name); v != "" {
				b.WriteString("> " + name + ": " + v + "\n")
			}
		}
		if r.body != "" {
			b.WriteString("> " + strings.TrimSpace(r.body) + "\n")
		}
	}
	b.WriteString("--- stdout\n" + got.stdout + "--- stderr\n" + randomPort.ReplaceAllString(got.stderr, "127.0.0.1:PORT"))
	return b.String()
}

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("output of %s differs from %s; got:\n%s\nwant:\n%s", name, path, got, want)
	}
}

func TestVersion(t *testing.T) {
	if flag, command := runAlone("", []string{"--version"}), runAlone("", []string{"version"}); flag != command || !strings.HasPrefix(flag.stdout, "spoolraft ") {
		t.Errorf("--version printed %+v, and version %+v", flag, command)
	}
	got := runAlone("", []string{"version", "--json"})
	var v struct{ Version, Go string }
	if err := json.Unmarshal([]byte(got.stdout), &v); err != nil || v.Version != Version || !strings.HasPrefix(v.Go, "go1.") {
		t.Errorf("version printed %q (%v)", got.stdout, err)
	}
}
