package deploy

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/dice"
	"github.com/spoolraft/spoolraft/test/support/proxy"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

func startStubs(t *testing.T, disks bool) *Process {
	t.Helper()
	testtier.Need(t, testtier.All, "starts processes")
	if disks {
		testtool.Need(t, testtool.FUSE)
	}
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p, err := NewProcess(ProcessOptions{Binary: binary, Dir: t.TempDir(), Nodes: 3, LogStore: "wal", Disks: disks})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	awaitAll(t, p)
	return p
}

// waitTimeout limits each wait for an expected event.
const waitTimeout = time.Minute

func awaitAll(t *testing.T, p *Process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := AwaitReady(ctx, p); err != nil {
		t.Fatal(err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// starts returns the number of starts that a node has recorded in a file. The stub server appends one byte
// to the file at each start.
func starts(p *Process, node, file string) int {
	text, err := p.node(node).readFile(file)
	if err != nil {
		return 0
	}
	return len(text)
}

func TestStartKillPauseAndStop(t *testing.T) {
	p := startStubs(t, false)
	ctx := context.Background()
	if got := p.Leader(ctx); got != "n2" {
		t.Errorf("the leader is %q", got)
	}
	must(t, p.Kill("n2"))
	if p.Running("n2") || p.Leader(ctx) != "" || p.Ready(ctx, "n2") == nil {
		t.Error("a killed node seems to be up")
	}
	must(t, p.Kill("n2")) // The node is already down.
	must(t, p.Start("n2"))
	must(t, p.Start("n2")) // The node is already running.
	must(t, p.Stop(ctx, "n1"))
	if p.Running("n1") {
		t.Error("a stopped node seems to be up")
	}
	must(t, p.Start("n1"))
	must(t, p.Pause("n3", true))
	if p.Ready(ctx, "n3") == nil {
		t.Error("a paused node seems to be ready")
	}
	must(t, p.Stop(ctx, "n3")) // Stop resumes the paused node first.
	must(t, p.Start("n3"))
	awaitAll(t, p)
	if exits := p.Exits(); len(exits) > 0 {
		t.Errorf("exits that were asked for are reported: %v", exits)
	}
	if n := starts(p, "n2", "flushed"); n != 2 {
		t.Errorf("n2 was started %d times", n)
	}
}

// The harness injects faults concurrently, so it may call Start for a node while a call of Stop is still
// in progress.
func TestStartedWhileItStops(t *testing.T) {
	p := startStubs(t, false)
	n := p.node("n1")
	stopped := make(chan error)
	go func() { stopped <- p.Stop(context.Background(), "n1") }()
	await.Until(t, "the node is told to stop", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.ending
	})
	must(t, p.Start("n1"))
	must(t, <-stopped)
	awaitAll(t, p)
	if exits := p.Exits(); len(exits) > 0 || starts(p, "n1", "flushed") != 2 {
		t.Errorf("after %d starts these exits are reported: %v", starts(p, "n1", "flushed"), exits)
	}
}

func TestClientsReachNodesThroughTheProxy(t *testing.T) {
	p := startStubs(t, false)
	resp, err := http.Get(p.Target("n1").URL + "/flags")
	must(t, err)
	defer resp.Body.Close()
	var flags map[string]string
	must(t, json.NewDecoder(resp.Body).Decode(&flags))
	if flags["--node-id"] != "n1" || flags["--expect"] != "3" || flags["--advertise"] == flags["--peer"] || flags["clock"] == "" {
		t.Errorf("flags are %v", flags)
	}
	must(t, p.SetClock("n1", -1500*time.Millisecond))
	if text, _ := os.ReadFile(flags["clock"]); string(text) != "-1500\n" {
		t.Errorf("the clock file holds %q", text)
	}
}

// reaches makes the node "from" dial the advertised address of the node "to", and reports whether there
// was a response within a short time.
func reaches(t *testing.T, p *Process, from, to string) bool {
	t.Helper()
	resp, err := http.Get(p.node(from).directURL() + "/dial?addr=" + p.node(to).addresses().advertise)
	must(t, err)
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func awaitLink(t *testing.T, p *Process, from, to string) {
	t.Helper()
	await.Until(t, from+" reaches "+to, func() bool { return reaches(t, p, from, to) })
}

func TestLinksAreCutByPair(t *testing.T) {
	p := startStubs(t, false)
	must(t, p.Isolate("n1", true))
	awaitLink(t, p, "n2", "n3")
	awaitLink(t, p, "n3", "n2")
	if reaches(t, p, "n1", "n2") || reaches(t, p, "n2", "n1") {
		t.Error("n1 is not isolated")
	}
	must(t, p.Isolate("n1", false))
	awaitLink(t, p, "n1", "n2")
	p.Mesh().Set(proxy.Link{From: "n3", To: "n2"}, proxy.Condition{Cut: true})
	awaitLink(t, p, "n1", "n2")
	if reaches(t, p, "n3", "n2") {
		t.Error("the link is not cut")
	}
}

func TestMovedNodeIsReachedAtItsNewAddress(t *testing.T) {
	p := startStubs(t, false)
	before := p.node("n1").addresses()
	url := p.Target("n1").URL
	must(t, p.Move("n1"))
	must(t, p.Start("n1"))
	awaitAll(t, p)
	after := p.node("n1").addresses()
	if before.http == after.http || before.advertise == after.advertise || before.gossip == after.gossip {
		t.Errorf("addresses were %v and are %v", before, after)
	}
	resp, err := http.Get(url + "/readyz")
	must(t, err)
	resp.Body.Close()
	awaitLink(t, p, "n2", "n1")
}

func TestUnexpectedExitIsReportedAndRestarted(t *testing.T) {
	p := startStubs(t, false)
	resp, err := http.Get(p.node("n1").directURL() + "/exit")
	if err == nil {
		resp.Body.Close()
	}
	await.Until(t, "an exit is reported", func() bool { return len(p.Exits()) > 0 })
	awaitAll(t, p)
	if e := p.Exits()[0]; e.Node != "n1" || !strings.Contains(e.Detail, "exit status 7") {
		t.Errorf("reported %+v", e)
	}
}

func TestDamagedAndWipedData(t *testing.T) {
	for _, disks := range []bool{false, true} {
		p := startStubs(t, disks)
		// The stub server treats the file as damaged only if it contains "!". Write that byte directly, because
		// FlipBit is unlikely to produce it.
		must(t, p.node("n1").whileDown(func() error { return p.node("n1").writeFile("flushed", []byte("!"), 0) }))
		must(t, p.Start("n1"))
		await.Until(t, "an exit is reported", func() bool { return len(p.Exits()) > 0 })
		if e := p.Exits()[0]; !strings.Contains(e.Detail, "flushed is damaged") {
			t.Errorf("reported %+v", e)
		}
		must(t, p.Wipe("n1"))
		must(t, p.Start("n1"))
		awaitAll(t, p)
		if n := starts(p, "n1", "flushed"); n != 1 {
			t.Errorf("after the wipe, %d starts are counted", n)
		}
	}
}

func TestOneBitIsFlipped(t *testing.T) {
	p := startStubs(t, false)
	must(t, p.Kill("n1"))
	before, err := p.node("n1").readFile("flushed")
	must(t, err)
	where, err := p.FlipBit("n1", regexp.MustCompile(`^flushed$`), dice.New(1))
	must(t, err)
	after, err := p.node("n1").readFile("flushed")
	must(t, err)
	if len(before) != 1 || len(after) != 1 || before[0] == after[0] || !strings.HasPrefix(where, "flushed byte 0 of 1, bit ") {
		t.Errorf("%s: %q became %q", where, before, after)
	}
	if d := before[0] ^ after[0]; d&(d-1) != 0 {
		t.Errorf("more than one bit changed: %08b", d)
	}
	if _, err := p.FlipBit("n1", regexp.MustCompile(`nothing`), dice.New(1)); err != ErrNoMatch {
		t.Errorf("no file matches, and the error is %v", err)
	}
}

func TestPowerLossDiscardsUnsyncedWrites(t *testing.T) {
	p := startStubs(t, true)
	must(t, p.PowerLoss(p.Nodes(), 0, dice.New(1)))
	for _, node := range p.Nodes() {
		if p.Running(node) {
			t.Errorf("%s runs without power", node)
		}
		if f, u := starts(p, node, "flushed"), starts(p, node, "unflushed"); f != 1 || u != 0 {
			t.Errorf("%s kept %d flushed and %d unflushed bytes", node, f, u)
		}
		must(t, p.Start(node))
	}
	awaitAll(t, p)
	out := t.TempDir()
	must(t, p.Collect(out, true))
	if text, err := os.ReadFile(filepath.Join(out, "n3", "data", "flushed")); err != nil || string(text) != "xx" {
		t.Errorf("collected %q (%v)", text, err)
	}
}

func TestKilledWhileItsDiskHangs(t *testing.T) {
	p := startStubs(t, true)
	must(t, p.Kill("n1"))
	must(t, p.HangSyncs("n1", true))
	must(t, p.Start("n1")) // The node hangs in its first fsync.
	must(t, p.Kill("n1"))
	must(t, p.HangSyncs("n1", false))
	must(t, p.Start("n1"))
	awaitAll(t, p)
}

func TestPortsAreHandedOutOnce(t *testing.T) {
	var all []string
	for range 50 {
		addr, err := freeAddress()
		must(t, err)
		if slices.Contains(all, addr) {
			t.Fatalf("%s was handed out twice", addr)
		}
		all = append(all, addr)
	}
}
