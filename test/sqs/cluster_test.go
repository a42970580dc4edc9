package sqs

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

const (
	root     = "../.."
	adminKey = "admin-key-for-the-sqs-tests"
	// blockedKey is in every node's key file, marked as blocked.
	blockedKey = "blocked-key-for-the-sqs-tests"
)

var (
	spoolraft string // the path of the binary

	// shared is the cluster that most tests share. A test may use it if the test stops no nodes and uses only
	// its own queues.
	shared struct {
		sync.Once
		*cluster
		dir      string
		cleanups []func()
		failed   bool // whether any test has failed
	}
)

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "spoolraft-sqs-")
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer os.RemoveAll(dir)
	shared.dir, spoolraft = dir, filepath.Join(dir, "spoolraft")
	// Like parts.Build, this reuses the linked program in Go's cache, but with the main module's dependencies.
	if out, err := exec.Command("go", "-C", root, "run", "-exec", "cp", "./cmd/spoolraft", spoolraft).CombinedOutput(); err != nil {
		fmt.Printf("the server does not build: %v\n%s", err, out)
		return 1
	}
	defer func() {
		for _, cleanup := range slices.Backward(shared.cleanups) {
			cleanup()
		}
	}()
	code := m.Run()
	shared.failed = code != 0
	return code
}

// wholeRun postpones a test's cleanup until all tests have ended.
type wholeRun struct{ testing.TB }

func (wholeRun) Cleanup(f func()) { shared.cleanups = append(shared.cleanups, f) }
func (wholeRun) TempDir() string  { return shared.dir }
func (wholeRun) Failed() bool     { return shared.failed }
func (wholeRun) Log(args ...any)  { fmt.Println(args...) }

func sharedCluster(t *testing.T) *cluster {
	t.Helper()
	shared.Do(func() { shared.cluster = ownCluster(wholeRun{t}, 3) })
	if shared.cluster == nil {
		t.Fatal("the shared cluster did not start")
	}
	return shared.cluster
}

type cluster struct {
	dir   string
	nodes []*node
}

type node struct {
	*parts.Node
	sqs string // the URL of the SQS listener
	log string // the path of the file with the node's output
}

// ownCluster starts nodes that check API keys and signatures, and waits until all are ready. It is for a
// test that stops nodes or needs other flags.
func ownCluster(t testing.TB, size int, flags ...string) *cluster {
	t.Helper()
	c := &cluster{dir: t.TempDir()}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.warnings())
		}
	})
	c.write(t, "keys", adminKey+" name=ops", blockedKey+" blocked name=former")
	c.write(t, "sqs.keys", newMasterKey())
	for _, p := range parts.NewNodes(t, spoolraft, c.dir, size) {
		sqs := parts.FreeAddress(t)
		n := &node{p, "http://" + sqs, c.path(p.Name + ".log")}
		log, err := os.Create(n.log)
		check(t, err)
		t.Cleanup(func() { log.Close() })
		n.Log, n.Flags = log, append([]string{"--sqs", sqs, "--keys", c.path("keys"), "--sqs-keys", c.path("sqs.keys"), "--faults"}, flags...)
		n.Start(t)
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		n.AwaitReady(t)
	}
	return c
}

func newMasterKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// write replaces a file in one step, because nodes reload it while they run.
func (c *cluster) write(t testing.TB, name string, lines ...string) {
	t.Helper()
	check(t, os.WriteFile(c.path(name+".new"), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	check(t, os.Rename(c.path(name+".new"), c.path(name)))
}

var routine = regexp.MustCompile(`"level":"(INFO|DEBUG)"|"msg":"(a fault rule|fault injection)`)

// warnings returns the last warnings and errors in the nodes' logs.
func (c *cluster) warnings() string {
	var all []string
	for _, n := range c.nodes {
		text, _ := os.ReadFile(n.log) // A node that did not start has no log.
		lines := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(line string) bool {
			return routine.MatchString(line)
		})
		all = append(all, lines[max(0, len(lines)-8):]...)
	}
	return strings.Join(all, "")
}

// roles returns the current leader and a follower.
func (c *cluster) roles(t *testing.T) (leader, follower *node) {
	t.Helper()
	await.UntilState(t, "a leader", func() (bool, string) {
		var status struct{ Leader string }
		c.nodes[0].v1(t, "GET", "/v1/cluster", "").decode(t, &status)
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.Name == status.Leader })
		if i >= 0 {
			leader, follower = c.nodes[i], c.nodes[(i+1)%len(c.nodes)]
		}
		return i >= 0, status.Leader
	})
	return leader, follower
}

func (n *node) request(t testing.TB, method, path, body string, headers ...string) *http.Request {
	t.Helper()
	r, err := http.NewRequest(method, n.URL+path, strings.NewReader(body))
	check(t, err)
	r.Header.Set("Authorization", "Bearer "+adminKey)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	return r
}

// v1 makes a request to the native API, which must succeed.
func (n *node) v1(t testing.TB, method, path, body string, headers ...string) response {
	t.Helper()
	got := available(t, func() *http.Request { return n.request(t, method, path, body, headers...) })
	if got.status >= 300 {
		t.Fatalf("%s %s: %v", method, path, got)
	}
	return got
}

// cli runs a command of the binary against this node and returns its standard output.
func (n *node) cli(t *testing.T, key string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), spoolraft, args...)
	cmd.Env = append(os.Environ(), "SPOOLER_API="+n.URL, "SPOOLER_KEY="+key, "XDG_CONFIG_HOME="+t.TempDir())
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("spoolraft %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

type response struct {
	status int
	header http.Header
	body   string
}

func (r response) String() string { return fmt.Sprintf("%d %.600s", r.status, r.body) }

func (r response) decode(t testing.TB, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.body), into); err != nil {
		t.Fatalf("%v: %v", err, r)
	}
}

// direct is an HTTP client that never uses a proxy.
var direct = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}

func roundTrip(r *http.Request) (response, error) {
	got, err := direct.Do(r)
	if err != nil {
		return response{}, err
	}
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	return response{got.StatusCode, got.Header, string(body)}, err
}

// available repeats a request until the status is not 503. An overloaded machine can cause an election,
// and thus a 503, at any time. Repeating is safe, because a request that gets 503 has no effect.
func available(t testing.TB, request func() *http.Request) (got response) {
	t.Helper()
	await.UntilState(t, "a response other than 503", func() (bool, response) {
		var err error
		got, err = roundTrip(request())
		check(t, err)
		return got.status != http.StatusServiceUnavailable, got
	})
	return got
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
