package workers

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// kind is one of the worker implementations.
type kind struct {
	name    string
	command func(queue string, flags []string) *exec.Cmd
}

func workerKinds(t testing.TB, binary string) []kind {
	root, err := filepath.Abs("../..")
	must(t, err)
	install := exec.Command("make", "-C", root, "python-env")
	install.Env = testtool.Env(t, testtool.Python)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("the Python environment could not be created: %v\n%s", err, out)
	}
	source, testdata := filepath.Join(root, "clients/python/src"), filepath.Join(root, "test/workers/testdata")
	// Stat the Python files, because Go's test cache tracks only files that this process
	// accesses.
	for _, dir := range []string{source, testdata} {
		must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			_, err := os.Stat(path)
			return err
		}))
	}
	self, err := os.Executable()
	must(t, err)
	return []kind{
		{"go", func(queue string, flags []string) *exec.Cmd {
			return exec.Command(self, slices.Concat([]string{asGoWorker}, flags, []string{queue})...)
		}},
		{"python", func(queue string, flags []string) *exec.Cmd {
			cmd := exec.Command(filepath.Join(root, "out/python/venv/bin/python"), append([]string{filepath.Join(testdata, "worker.py"), queue}, flags...)...)
			cmd.Env = []string{"PYTHONPATH=" + source}
			return cmd
		}},
		typescriptKind(t, root),
		{"shell", func(queue string, flags []string) *exec.Cmd {
			cmd := exec.Command(binary, slices.Concat([]string{"work", queue}, flags, []string{"--", "sh", filepath.Join(testdata, "handler.sh")})...)
			cmd.Env = []string{"SPOOLRAFT=" + binary}
			return cmd
		}},
		{urlKind, func(queue string, flags []string) *exec.Cmd {
			return exec.Command(binary, append([]string{"work", queue}, flags...)...)
		}},
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// together runs subtests concurrently. It does not use t.Parallel, because the subtests mostly wait, and
// the -parallel limit would only slow them down.
type together struct {
	t *testing.T
	sync.WaitGroup
}

func (g *together) run(name string, test func(*testing.T)) { g.Go(func() { g.t.Run(name, test) }) }

// scenarioSlots limits the scenarios that run at a time. All of them at once start so many processes that
// the tests of other packages get no CPU time, and their clusters lose their leaders.
var scenarioSlots = make(chan struct{}, 4*runtime.GOMAXPROCS(0))

// runInTurn is like run, but the subtest starts only when one of scenarioSlots is free.
func (g *together) runInTurn(name string, test func(*testing.T)) {
	g.Go(func() {
		scenarioSlots <- struct{}{}
		defer func() { <-scenarioSlots }()
		g.t.Run(name, test)
	})
}

// site is the environment of one scenario: its own spool with the queue "q", and the working directory of
// its workers.
type site struct {
	*client.Client
	t     testing.TB
	kind  kind
	nodes []string
	spool string
	dir   string
	out   output // the combined output of the site's workers
}

func newSite(t testing.TB, k kind, nodes []*parts.Node, settings client.Settings) *site {
	t.Helper()
	s := &site{t: t, kind: k, nodes: parts.URLs(nodes), dir: t.TempDir()}
	s.spool = strings.ReplaceAll(t.Name(), "/", ":") + ":" + k.name + filepath.Base(s.dir)
	s.Client = connect(t, s.spool, s.nodes...)
	create(t, func() (any, error) { return s.CreateSpool(t.Context(), s.spool, client.SpoolSettings{}) })
	settings.DedupWindowSeconds = new(3600)
	create(t, func() (any, error) { return s.CreateQueue(t.Context(), "q", settings) })
	return s
}

// create repeats the creation of a spool or a queue if an election has left its outcome unknown.
func create(t testing.TB, request func() (any, error)) {
	t.Helper()
	_, err := request()
	for tries := 0; tries < 5 && errors.Is(err, client.Unknown); tries++ {
		if _, err = request(); errors.Is(err, client.SpoolExists) || errors.Is(err, client.QueueExists) {
			return
		}
	}
	must(t, err)
}

func connect(t testing.TB, spool string, nodes ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Nodes: nodes, Key: "test", Spool: spool})
	must(t, err)
	return c
}

func numbered(from, count int) (payloads []string) {
	for i := range count {
		payloads = append(payloads, fmt.Sprint("order ", from+i))
	}
	return payloads
}

// send stores messages whose payloads begin with their keys.
func (s *site) send(payloads ...string) {
	s.t.Helper()
	s.sendAs("", payloads...)
}

func (s *site) sendAs(tenant string, payloads ...string) {
	s.t.Helper()
	var messages []client.Message
	for _, payload := range payloads {
		messages = append(messages, client.Message{Key: tenant + payload[:min(len(payload), 100)], Tenant: tenant, Payload: []byte(payload)})
	}
	_, err := s.SendBatch(s.t.Context(), "q", messages)
	must(s.t, err)
}

func (s *site) stats() client.Counts {
	s.t.Helper()
	q, err := s.QueueCounts(s.t.Context(), "q")
	must(s.t, err)
	return q.Stats
}

// pollEvery is the polling interval. It is long enough that the many waiting scenarios put little load on
// the nodes.
const pollEvery = 200 * time.Millisecond

func (s *site) await(what string, done func(client.Counts) bool) (stats client.Counts) {
	s.t.Helper()
	await.UntilState(s.t, s.kind.name+": "+what, func() (bool, client.Counts) {
		time.Sleep(pollEvery)
		stats = s.stats()
		return done(stats), stats
	})
	return stats
}

// awaitIdle waits until every message is acked or failed.
func (s *site) awaitIdle() client.Counts {
	s.t.Helper()
	return s.await("every message is settled", func(c client.Counts) bool { return c.Total == c.Failed })
}

func (s *site) messages(state string) []client.MessageInfo {
	s.t.Helper()
	page, err := s.Messages(s.t.Context(), "q", client.MessageList{State: state})
	must(s.t, err)
	return page.Items
}

func (s *site) touch(name string) { must(s.t, os.WriteFile(filepath.Join(s.dir, name), nil, 0o600)) }

// awaitLines waits until the workers have printed n lines with a prefix.
func (s *site) awaitLines(prefix string, n int) {
	s.t.Helper()
	await.UntilState(s.t, fmt.Sprintf("%s: %d lines start with %q", s.kind.name, n, prefix), func() (bool, int) {
		got := len(s.out.lines(prefix))
		return got >= n, got
	})
}

// wantOnce checks that the workers have printed the prefix followed by each payload exactly once, in any
// order, and no other line with that prefix.
func (s *site) wantOnce(prefix string, payloads ...string) {
	s.t.Helper()
	got, want := slices.Sorted(slices.Values(s.out.lines(prefix))), slices.Sorted(slices.Values(payloads))
	if !slices.Equal(got, want) {
		s.t.Errorf("%s: the lines with %q are %q, want %q", s.kind.name, prefix, got, want)
	}
}

type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

// lines returns the rest of each complete line that has the prefix.
func (o *output) lines(prefix string) (rests []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for line := range strings.Lines(o.text.String()) {
		if rest, ok := strings.CutPrefix(line, prefix); ok && strings.HasSuffix(rest, "\n") {
			rests = append(rests, strings.TrimSuffix(rest, "\n"))
		}
	}
	return rests
}

// process is a running worker.
type process struct {
	t      testing.TB
	cmd    *exec.Cmd
	log    output
	exited chan struct{} // closed when no process holds the worker's output open any more
}

func (s *site) start(flags ...string) *process {
	s.t.Helper()
	if s.kind.name == urlKind {
		return s.startPosting(s.serve, flags...)
	}
	return s.run(s.kind.command("q", append([]string{"--spool", s.spool}, flags...)))
}

func (s *site) run(cmd *exec.Cmd) *process {
	s.t.Helper()
	p := &process{t: s.t, cmd: cmd, exited: make(chan struct{})}
	cmd.Env = slices.Concat(os.Environ(), cmd.Env, []string{"SPOOLER_API=" + strings.Join(s.nodes, ","), "SPOOLER_KEY=test"})
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, &s.out, &p.log
	must(s.t, cmd.Start())
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // Tests read the result from ProcessState.
	}()
	s.t.Cleanup(func() {
		_ = cmd.Process.Kill() // The process has usually exited already.
		if lines := p.log.lines(""); s.t.Failed() {
			s.t.Logf("the end of the %s worker's log:\n%s", s.kind.name, strings.Join(lines[max(0, len(lines)-20):], "\n"))
		}
	})
	return p
}

func (p *process) signal(s syscall.Signal) { must(p.t, p.cmd.Process.Signal(s)) }

// wait returns how the worker ended. It also waits for any child that the worker left behind.
func (p *process) wait() *os.ProcessState {
	p.t.Helper()
	await.UntilState(p.t, "the worker and its children exit", func() (bool, int) {
		select {
		case <-p.exited:
			return true, 0
		default:
			return false, p.cmd.Process.Pid
		}
	})
	return p.cmd.ProcessState
}

// stop sends SIGTERM and expects a clean exit.
func (p *process) stop() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	if state := p.wait(); !state.Success() {
		p.t.Fatalf("after SIGTERM the worker ended with %v", state)
	}
}

func (p *process) awaitLog(text string) {
	p.t.Helper()
	p.awaitLogs(text, 1)
}

func (p *process) awaitLogs(text string, count int) {
	p.t.Helper()
	await.UntilState(p.t, "the worker logs "+text, func() (bool, []string) {
		lines := p.log.lines("")
		return strings.Count(strings.Join(lines, "\n"), text) >= count, lines
	})
}
