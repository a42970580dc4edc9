package nemesis

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/jepsen/internal/fusefs"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
	"github.com/spoolraft/spoolraft/test/support/proxy"
)

// recordingCluster is a fake cluster that only records the calls that it receives.
type recordingCluster struct {
	mesh *proxy.Mesh

	mu       sync.Mutex
	down     map[string]bool
	paused   map[string]bool
	affected map[string]bool // the disks, clocks and links that currently have a fault
	log      []string

	now      time.Time     // the simulated time; it advances in sleep() and Leader()
	response time.Duration // the simulated duration of a call to Leader
}

func (b *recordingCluster) sleep(_ context.Context, d time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.now = b.now.Add(d)
	return true
}

func (b *recordingCluster) clock() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.now
}

func newRecordingCluster(t *testing.T) *recordingCluster {
	b := &recordingCluster{mesh: proxy.New(1), down: map[string]bool{}, paused: map[string]bool{}, affected: map[string]bool{}}
	t.Cleanup(b.mesh.Close)
	return b
}

func (b *recordingCluster) note(format string, args ...any) {
	b.log = append(b.log, fmt.Sprintf(format, args...))
}

func (b *recordingCluster) set(m map[string]bool, key string, on bool, format string, args ...any) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if on {
		m[key] = true
	} else {
		delete(m, key)
	}
	b.note(format, args...)
	return nil
}

func (b *recordingCluster) Nodes() []string                  { return []string{"n1", "n2", "n3"} }
func (b *recordingCluster) Target(node string) client.Target { return client.Target{Node: node} }
func (b *recordingCluster) Leader(ctx context.Context) string {
	b.sleep(ctx, b.response)
	return "n2"
}
func (b *recordingCluster) Ready(_ context.Context, node string) error {
	if !b.Running(node) {
		return fmt.Errorf("down")
	}
	return nil
}
func (b *recordingCluster) Running(node string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.down[node]
}
func (b *recordingCluster) Kill(node string) error { return b.set(b.down, node, true, "kill %s", node) }
func (b *recordingCluster) Stop(_ context.Context, node string) error {
	return b.set(b.down, node, true, "stop %s", node)
}
func (b *recordingCluster) Start(node string) error {
	return b.set(b.down, node, false, "start %s", node)
}
func (b *recordingCluster) Pause(node string, on bool) error {
	return b.set(b.paused, node, on, "pause %s %v", node, on)
}
func (b *recordingCluster) Isolate(node string, on bool) error {
	return b.set(b.affected, "link "+node, on, "isolate %s %v", node, on)
}
func (b *recordingCluster) Mesh() *proxy.Mesh          { return b.mesh }
func (b *recordingCluster) Collect(string, bool) error { return nil }
func (b *recordingCluster) Close() error               { return nil }
func (b *recordingCluster) HasDisks() error            { return nil }
func (b *recordingCluster) PowerLoss(nodes []string, _ float64, _ dice.Dice) error {
	for _, n := range nodes {
		_ = b.set(b.down, n, true, "power loss %s", n)
	}
	return nil
}
func (b *recordingCluster) HangSyncs(node string, on bool) error {
	return b.set(b.affected, "hang "+node, on, "hang %s %v", node, on)
}
func (b *recordingCluster) HangAt(node, file string) <-chan struct{} {
	_ = b.set(b.affected, "hang "+node, true, "hang %s at %s", node, file)
	reached := make(chan struct{})
	close(reached)
	return reached
}
func (b *recordingCluster) BreakSyncs(node string, on bool) error {
	return b.set(b.affected, "break "+node, on, "break %s %v", node, on)
}
func (b *recordingCluster) LeaveFree(node string, n int64) error {
	return b.set(b.affected, "full "+node, n >= 0, "free %s %d", node, n)
}

// RotPayloads builds a file with payloads of many lengths, and calls the function choose to pick the bits
// to flip. It records the length of each payload that a flip hits.
func (b *recordingCluster) RotPayloads(node string, choose func([]byte) []fusefs.Flip) (int, error) {
	var file []byte
	var lengths []int // for each byte of the file, the length of the payload that the byte belongs to
	for n := range 300 {
		file = append(file, history.Wire(fmt.Sprint("m~", n))...)
		lengths = append(lengths, slices.Repeat([]int{n}, len(file)-len(lengths))...)
	}
	flips := choose(file)
	for _, f := range flips {
		_ = b.set(b.affected, "", false, "rot %s %d", node, lengths[f.Offset])
	}
	return len(flips), nil
}
func (b *recordingCluster) SetClock(node string, d time.Duration) error {
	return b.set(b.affected, "clock "+node, d != 0, "clock %s %v", node, d)
}
func (b *recordingCluster) FlipBit(node string, path *regexp.Regexp, _ dice.Dice) (string, error) {
	return "a file", b.set(b.down, node, true, "flip %s %v", node, path)
}
func (b *recordingCluster) Wipe(node string) error { return b.set(b.down, node, true, "wipe %s", node) }
func (b *recordingCluster) Save(node string) error { return b.set(b.down, node, true, "save %s", node) }
func (b *recordingCluster) PutBack(node string) error {
	return b.set(b.down, node, true, "put back %s", node)
}
func (b *recordingCluster) Clone(node string) (func(context.Context) error, func() error, error) {
	return func(context.Context) error { return errors.New("it has given up") }, func() error { return b.set(b.affected, "clone "+node, false, "end the clone of %s", node) },
		b.set(b.affected, "clone "+node, true, "clone %s", node)
}
func (b *recordingCluster) Add() (string, error) { return "n4", nil }
func (b *recordingCluster) Retire(_ context.Context, node string, _ bool) (bool, error) {
	return true, b.set(b.down, node, true, "retire %s", node)
}
func (b *recordingCluster) Transfer(_ context.Context, node string) (string, error) {
	return "200", b.set(b.affected, "", false, "transfer %s", node)
}
func (b *recordingCluster) HasVersions() error          { return nil }
func (b *recordingCluster) SwitchVersion(string) string { return "to the other version" }
func (b *recordingCluster) Move(node string) error      { return b.set(b.down, node, true, "move %s", node) }

// bare is a cluster that implements none of the optional interfaces.
type bare struct{ deploy.Cluster }

// injectOnce injects and heals one fault. It returns the calls that the cluster received before
// the healing, and all calls.
func injectOnce(t *testing.T, b *recordingCluster, name string, seed uint64) (injected, all []string) {
	t.Helper()
	found, err := Find([]string{name}, b)
	if err != nil {
		t.Fatal(err)
	}
	rec, err := history.Create(filepath.Join(t.TempDir(), "h"), history.Header{})
	if err != nil {
		t.Fatal(err)
	}
	defer rec.Close()
	p := &Plan{Faults: found, Every: time.Millisecond, Seed: seed, Cluster: b, Rec: rec, Log: func(string, ...any) {
		b.mu.Lock()
		defer b.mu.Unlock()
		injected = slices.Clone(b.log) // The plan calls Log after it injects the fault and before it heals it.
	}}
	var maintenance sync.Mutex
	p.once(context.Background(), found[0], &env{
		cluster: b, initialMembers: b.Nodes(), dice: dice.New(seed, name), maintenance: &maintenance,
		quiet: func() func() { return func() {} }, sleep: b.sleep, now: b.clock,
	}, 0)
	b.mu.Lock()
	defer b.mu.Unlock()
	return injected, slices.Clone(b.log)
}

func TestEveryFaultHealsItself(t *testing.T) {
	for _, name := range Names() {
		for seed := range uint64(5) {
			b := newRecordingCluster(t)
			_, all := injectOnce(t, b, name, seed+1)
			if len(b.down)+len(b.paused)+len(b.affected) > 0 {
				t.Errorf("%s leaves down %v, paused %v, affected %v after %q", name, b.down, b.paused, b.affected, all)
			}
		}
	}
}

func TestSameSeedInjectsSameFaults(t *testing.T) {
	for _, name := range Names() {
		_, one := injectOnce(t, newRecordingCluster(t), name, 42)
		_, two := injectOnce(t, newRecordingCluster(t), name, 42)
		if !slices.Equal(one, two) {
			t.Errorf("%s: %q, then %q", name, one, two)
		}
	}
}

func TestFaultTargets(t *testing.T) {
	for name, want := range map[string]string{
		"kill-leader":   "kill n2",
		"pause-leader":  "pause n2 true",
		"stop-leader":   "stop n2",
		"kill-all":      "kill n1 kill n2 kill n3",
		"power-all":     "power loss n1 power loss n2 power loss n3",
		"bitflip-log":   "flip",
		"disk-full":     "free n",
		"clock":         "clock n",
		"hung-fsync":    "hang n",
		"power-one":     "power loss n",
		"wipe":          "wipe n",
		"new-address":   "move n",
		"rolling":       "stop n",
		"kill-majority": "kill n",
		"join":          "start n4",
		"leave":         "retire n",
		"transfer":      "transfer n",
		"upgrade":       "stop n",
		"pause-late":    "pause n2 true",
		"hung-idle":     "hang n2 true",
		"kill-full":     "hang n1 at log/wal-meta.db",
		"old-copy":      "save n",
		"clone":         "save n",
	} {
		injected, _ := injectOnce(t, newRecordingCluster(t), name, 3)
		if got := strings.Join(injected, " "); !strings.HasPrefix(got, want) {
			t.Errorf("%s did %q, want %q", name, got, want)
		}
	}
}

func TestPowerHungRestartsTheHungMajorityFirst(t *testing.T) {
	for seed := range uint64(5) {
		injected, all := injectOnce(t, newRecordingCluster(t), "power-hung", seed)
		follower := strings.Fields(injected[0])[1]
		want := []string{"hang " + follower + " true", "hang n2 true", "power loss n1", "power loss n2", "power loss n3"}
		if follower == "n2" || !slices.Equal(injected[:len(want)], want) {
			t.Errorf("it did %q, want %q for a follower", injected, want)
		}
		if first := all[len(injected):][:2]; !slices.Equal(first, []string{"start " + follower, "start n2"}) {
			t.Errorf("after %q it began with %q", injected, first)
		}
	}
}

// The hung-idle fault blocks fsync on an idle leader. The fault must use the clock to measure how long the
// leader takes to step down. If it counted its polls instead, slow responses would lengthen its timeout.
// The test run could then end before the fault reports a leader that never steps down.
func TestHungIdleMeasuresElapsedTime(t *testing.T) {
	b := newRecordingCluster(t)
	b.response = time.Second
	affected, err := hungIdle(t.Context(), &env{cluster: b, quiet: func() func() { return func() {} }, sleep: b.sleep, now: b.clock})
	if took := b.now.Sub(time.Time{}); err != nil || affected.broken == "" || took > idleTime+stepDownTimeout+3*b.response {
		t.Errorf("after %v of simulated time: verdict %q, error %v", took, affected.broken, err)
	}
}

func TestRotDamagesEachPayloadOnOneNodeOnly(t *testing.T) {
	owners, nodes := map[string]string{}, map[string]bool{}
	for seed := range uint64(20) {
		_, all := injectOnce(t, newRecordingCluster(t), PayloadRot, seed)
		for _, line := range all {
			node, payload, _ := strings.Cut(strings.TrimPrefix(line, "rot "), " ")
			if other, ok := owners[payload]; ok && other != node {
				t.Fatalf("payload %s was damaged on %s and on %s", payload, other, node)
			}
			owners[payload], nodes[node] = node, true
		}
	}
	if len(nodes) != 3 {
		t.Errorf("payloads were damaged only on %v", nodes)
	}
}

func TestNoEligibleTarget(t *testing.T) {
	b := newRecordingCluster(t)
	for _, n := range b.Nodes() {
		b.down[n] = true
	}
	for _, name := range []string{"kill", "pause-leader", "new-address", "hung-fsync"} {
		if _, all := injectOnce(t, b, name, 1); len(all) > 0 {
			t.Errorf("%s did %q to a cluster that is down", name, all)
		}
	}
}

func TestFindReportsMissingCapability(t *testing.T) {
	b := newRecordingCluster(t)
	if _, err := Find([]string{"kill", "no-such-fault"}, b); err == nil || !strings.Contains(err.Error(), "no-such-fault") {
		t.Errorf("error is %v", err)
	}
	for _, f := range all {
		_, err := Find([]string{f.Name}, bare{b})
		if (err == nil) != (f.needs == nothing) {
			t.Errorf("%s in a bare cluster: %v", f.Name, err)
		}
	}
	if !NeedsDisks([]string{"kill", "power-all"}) || NeedsDisks([]string{"kill"}) {
		t.Error("faults of the disk are not told from others")
	}
}

func TestRunEndsWithItsContextAndHeals(t *testing.T) {
	b := newRecordingCluster(t)
	found, err := Find([]string{"kill", "pause", "hung-fsync"}, b)
	if err != nil {
		t.Fatal(err)
	}
	rec, err := history.Create(filepath.Join(t.TempDir(), "h"), history.Header{})
	if err != nil {
		t.Fatal(err)
	}
	defer rec.Close()
	ctx, cancel := context.WithCancel(context.Background())
	var first sync.Once
	p := &Plan{Faults: found, Every: 5 * time.Millisecond, Seed: 1, Cluster: b, Rec: rec, Log: func(string, ...any) {
		first.Do(cancel) // End the run during the first fault.
	}}
	p.Run(ctx)
	if len(b.down)+len(b.paused)+len(b.affected) > 0 {
		t.Errorf("left down %v, paused %v, affected %v", b.down, b.paused, b.affected)
	}
}

func TestHealUndoesEverything(t *testing.T) {
	b := newRecordingCluster(t)
	for _, n := range b.Nodes() {
		_ = b.Kill(n)
		_ = b.Pause(n, true)
		_ = b.HangSyncs(n, true)
		_ = b.BreakSyncs(n, true)
		_ = b.LeaveFree(n, 0)
		_ = b.SetClock(n, time.Second)
		_ = b.Isolate(n, true)
	}
	if err := Heal(b); err != nil {
		t.Fatal(err)
	}
	if len(b.down)+len(b.paused)+len(b.affected) > 0 {
		t.Errorf("left down %v, paused %v, affected %v", b.down, b.paused, b.affected)
	}
}

func TestFilePatterns(t *testing.T) {
	for path, want := range map[string]string{
		"log/00000000000000000001-0000000000000000.wal": "log",
		"log/wal-meta.db":              "log",
		"votes.db":                     "vote",
		"snapshots/2-100-17/state.bin": "snapshot",
		"snapshots/2-100-17/meta.json": "snapshot",
		"node.json":                    "",
		"lock":                         "",
	} {
		for kind, pattern := range files {
			if got := pattern.MatchString(path); got != (kind == want || kind == "any") {
				t.Errorf("%s as %s: %v", path, kind, got)
			}
		}
	}
}
