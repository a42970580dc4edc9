package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// onFullDisk mounts a file system of half a megabyte at dir and runs the program. It returns the
// result, and the names of the files that the program left in dir.
func onFullDisk(t *testing.T, env []string, dir string, args ...string) (r ran, left string) {
	t.Helper()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	const script = `mount -t tmpfs -o size=512k tmpfs "$0" || exit; "$@"; code=$?; find "$0" -mindepth 1 >&3; exit $code`
	cmd := exec.CommandContext(t.Context(), testtool.Need(t, testtool.Unshare), append([]string{"--user", "--map-root-user", "--mount", "sh", "-c", script, dir, binary}, args...)...)
	names, err := os.Create(dir + ".left")
	if err != nil {
		t.Fatal(err)
	}
	defer names.Close()
	var stderr strings.Builder
	cmd.Env, cmd.Stderr, cmd.ExtraFiles = append(cleanEnv(), env...), &stderr, []*os.File{names}
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(names.Name())
	if err != nil {
		t.Fatal(err)
	}
	return ran{code: cmd.ProcessState.ExitCode(), stderr: stderr.String()}, string(data)
}

// savedCluster starts a node, stores a deduplication key and 600 KiB of payloads, and backs the node up.
func savedCluster(t *testing.T) (env []string, file string) {
	t.Helper()
	env = exports(devStarted(t, nil))
	for _, args := range [][]string{
		{"queue", "create", "jobs", "--dedup-window", "1h"},
		{"key", "create", "web-shop", "--scopes", "send", "--spools", "default"},
		{"send", "jobs", "hello", "--dedup-key", "k"},
		{"send", "jobs", filler.Pad("x", 100<<10)}, {"send", "jobs", filler.Pad("y", 100<<10)}, {"send", "jobs", filler.Pad("z", 100<<10)},
		{"send", "jobs", filler.Pad("x", 100<<10)}, {"send", "jobs", filler.Pad("y", 100<<10)}, {"send", "jobs", filler.Pad("z", 100<<10)},
	} {
		if r := runCLI(t, env, args...); r.code != 0 {
			t.Fatalf("%s: %+v", args[0], r)
		}
	}
	file = filepath.Join(t.TempDir(), "cluster.backup")
	if r := runCLI(t, env, "backup", file); r.code != 0 || !strings.Contains(r.stdout, "1 queues, 7 messages, 1 remembered keys") {
		t.Fatalf("backup: %+v", r)
	}
	return env, file
}

func TestBackupAndRestore(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	env, file := savedCluster(t)
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info.Mode(), err)
	}
	var line struct{ Messages int }
	if r := runCLI(t, env, "backup", "verify", file, "--json"); r.code != 0 || json.Unmarshal([]byte(r.stdout), &line) != nil || line.Messages != 7 {
		t.Errorf("verify: %+v", r)
	}

	dir := filepath.Join(t.TempDir(), "n1")
	if r := runCLI(t, nil, "restore", file, "--node-id", "n1", "--data", dir); r.code != 1 || !strings.Contains(r.stderr, "  web-shop  send of") {
		t.Errorf("restore without a choice about the keys: %+v", r)
	}
	if r := runCLI(t, nil, "restore", file, "--node-id", "n1", "--data", dir, "--with-keys"); r.code != 0 ||
		!strings.Contains(r.stdout, "  web-shop  send of the spools default\n") || !strings.Contains(r.stdout, "spoolraft serve --node-id n1 --data "+dir) {
		t.Fatalf("restore: %+v", r)
	}
	m := newMember(t, "n1")
	m.data = dir
	m.start()
	await.Until(t, "the node looks for another cluster", func() bool { return strings.Contains(m.proc.stderr.String(), "checks that no other cluster") })
	if a, err := m.call(http.MethodGet, "/v1/spools/default/queues/jobs", ""); err != nil || a.status != http.StatusOK {
		t.Errorf("a request during the look: %+v, %v", a, err)
	}
	m.awaitReady()
	restored := []string{"SPOOLER_API=http://" + m.http + "/v1", "SPOOLER_KEY=any"}
	if r := runCLI(t, restored, "key", "list"); !strings.Contains(r.stdout, "web-shop") {
		t.Errorf("the keys: %+v", r)
	}
	if r := runCLI(t, restored, "send", "jobs", "hello", "--dedup-key", "k"); r.code != 0 || !strings.Contains(r.stdout, "1-1") || !strings.Contains(r.stdout, "already there") {
		t.Errorf("a key from before the backup: %+v", r)
	}
	for _, force := range []string{"--force=false", "--force"} {
		if r := runCLI(t, nil, "restore", file, "--node-id", "n1", "--data", dir, force); r.code != 1 || !strings.Contains(r.stderr, "nothing was restored") {
			t.Errorf("restore under a node that runs, %s: %+v", force, r)
		}
	}
	if r := runCLI(t, restored, "key", "revoke", "web-shop"); r.code != 0 {
		t.Errorf("revoke: %+v", r)
	}
	if code := m.proc.signal(syscall.SIGTERM); code != 0 {
		t.Errorf("the node ended with code %d", code)
	}
	if r := runCLI(t, nil, "restore", file, "--node-id", "n1", "--data", dir, "--force"); r.code != 0 ||
		!strings.Contains(r.stdout, "stay revoked") || !strings.Contains(r.stdout, "The previous contents of "+dir+" are now in ") {
		t.Errorf("restore with force: %+v", r)
	}
}

func TestDamagedBackups(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	env, file := savedCluster(t)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	flipped := []byte(string(whole))
	flipped[len(flipped)/2] ^= 4
	for what, data := range map[string][]byte{"cut": whole[:len(whole)-10], "flipped": flipped, "empty": nil, "later": []byte("SPOOLSNP\x63\x00\x00\x00....")} {
		path, into := filepath.Join(t.TempDir(), what), filepath.Join(t.TempDir(), "n1")
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if r := runCLI(t, nil, "backup", "verify", path); r.code != 1 || !strings.Contains(r.stderr, "cannot be restored") {
			t.Errorf("verify %s: %+v", what, r)
		}
		if r := runCLI(t, nil, "restore", path, "--node-id", "n1", "--data", into); r.code != 1 {
			t.Errorf("restore %s: %+v", what, r)
		}
		if _, err := os.Stat(into); !os.IsNotExist(err) {
			t.Errorf("restore %s left something behind: %v", what, err)
		}
	}

	full := t.TempDir()
	r, left := onFullDisk(t, env, filepath.Join(full, "a"), "backup", filepath.Join(full, "a", "cluster.backup"))
	if r.code != 1 || !strings.Contains(r.stderr, "no space left") || left != "" {
		t.Errorf("backup on a full disk: %+v, left %q", r, left)
	}
	r, left = onFullDisk(t, nil, filepath.Join(full, "b"), "restore", file, "--node-id", "n1", "--data", filepath.Join(full, "b", "n1"), "--log-store", "bolt", "--with-keys")
	if r.code != 1 || !strings.Contains(r.stderr, "no space left") || left != "" {
		t.Errorf("restore on a full disk: %+v, left %q", r, left)
	}
}

func TestBackupsInADirectory(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	env := exports(devStarted(t, nil))
	dir := t.TempDir()
	count := func() int {
		names, err := filepath.Glob(filepath.Join(dir, "spoolraft-*.backup"))
		if err != nil {
			t.Fatal(err)
		}
		return len(names)
	}
	part, err := os.Create(filepath.Join(dir, "spoolraft.part"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = part.Write(make([]byte, 1<<20)); err == nil {
		err = syscall.Flock(int(part.Fd()), syscall.LOCK_EX)
	}
	if r := runCLI(t, env, "backup", dir); err != nil || r.code != 1 || !strings.Contains(r.stderr, "another backup is being written") {
		t.Errorf("beside another backup: %v, %+v", err, r)
	}
	part.Close() // This leaves the partial file unlocked, as a killed backup would. The next backup replaces it.
	for _, want := range []int{1, 2, 2} {
		if r := runCLI(t, env, "backup", dir, "--keep", "2"); r.code != 0 || count() != want {
			t.Fatalf("%d backups, want %d: %+v", count(), want, r)
		}
		made, _ := filepath.Glob(filepath.Join(dir, "spoolraft-*.backup")) // The pattern is valid.
		if r := runCLI(t, nil, "backup", "verify", made[0]); r.code != 0 {
			t.Errorf("verify: %+v", r)
		}
	}
	p := launch(t, env, "backup", dir, "--every", "1")
	await.UntilState(t, "the schedule goes on", func() (bool, string) { return count() >= 4, p.stderr.String() })
	if code := p.signal(syscall.SIGTERM); code != 0 {
		t.Errorf("the schedule ended with code %d", code)
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*.part")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if r := runCLI(t, env, "backup", filepath.Join(dir, "a-file"), "--keep", "2"); r.code != 2 {
		t.Errorf("--keep with a file: %+v", r)
	}
}

// One listener stands in for Kafka, Redis, the server of an http step, the collector of traces and the production nodes.
func TestAnIsolatedCopyTouchesNothing(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	var calls atomic.Int64
	outside := httptest.NewUnstartedServer(http.NotFoundHandler())
	outside.Config.ConnState = func(net.Conn, http.ConnState) { calls.Add(1) }
	outside.Start()
	defer outside.Close()
	at := outside.Listener.Addr().String()

	m := fsm.New()
	put := func(kind fsm.DocumentKind, name, text string) fsm.Command {
		return fsm.Command{Op: fsm.OpPutDocument, Kind: kind, Name: name, Payload: strings.ReplaceAll(text, "OUTSIDE", at)}
	}
	m.Apply(1, fsm.Batch{Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, false),
		put(fsm.ConnectorDocument, "keys", `{"type":"cache","backend":"redis","url":"redis://OUTSIDE"}`),
		put(fsm.ChannelDocument, "web", `{"deduplication":{"header":"Key","window_secs":60,"connector":"keys"},"steps":[{"http":{"url":"http://OUTSIDE"}}]}`),
		put(fsm.ChannelDocument, "records", `{"steps":[{"enqueue":{"queue":"q"}}],"ingress":{"kafka":{"brokers":["OUTSIDE"],"topic":"t","group":"g"}}}`),
	}})
	var backup bytes.Buffer
	file, drill := filepath.Join(t.TempDir(), "backup"), newMember(t, "n1")
	if err := errors.Join(snapshot.Write(&backup, m.Image()), os.WriteFile(file, backup.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	if r := runCLI(t, nil, "restore", file, "--isolated", "--node-id", drill.id, "--data", drill.data); r.code != 0 {
		t.Fatalf("restore: %+v", r)
	}
	drill.env = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + outside.URL, "OTEL_TRACES_SAMPLER=always_on"}
	drill.start("--join", at, "--expect", "3")
	drill.awaitReady()
	env := []string{"SPOOLER_API=http://" + drill.http, "SPOOLER_KEY=any"}
	await.UntilState(t, "both channels say why they do not run as configured", func() (bool, string) {
		r := runCLI(t, env, "channel", "list")
		return strings.Count(r.stdout, "isolated copy") == 2, r.stdout
	})
	delivery, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+drill.http+"/v1/channels/web/deliver", nil)
	delivery.Header = http.Header{"Authorization": {"Bearer any"}, "Key": {"1"}}
	response, err := http.DefaultClient.Do(delivery)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	drill.proc.signal(syscall.SIGTERM) // A node exports its last spans when it stops.
	if response.StatusCode < 500 || calls.Load() > 0 {
		t.Errorf("a delivery got %d, and the outside saw %d events", response.StatusCode, calls.Load())
	}
}

// The node's data and another file fill the disk to its last byte.
func TestRestoreOnAFullDisk(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	_, file := savedCluster(t)
	m := newMember(t, "n1")
	if r := runCLI(t, nil, "restore", file, "--node-id", m.id, "--data", m.data, "--with-keys"); r.code != 0 {
		t.Fatalf("restore: %+v", r)
	}
	m.start()
	m.awaitReady()
	m.proc.signal(syscall.SIGTERM)
	const script = `mount -t tmpfs -o size=64m tmpfs "$1" && cp -R --sparse=never "$2"/. "$1" || exit
		cat /dev/zero > "$1/other"
		export SPOOLRAFT_DATA=$1 SPOOLRAFT_NODE_ID=n1
		! "$0" restore "$3" --force && "$0" cluster reset && ! "$0" cluster prune && "$0" cluster prune --force && "$0" restore "$3" --force --with-keys`
	out, err := exec.CommandContext(t.Context(), testtool.Need(t, testtool.Unshare), "--user", "--map-root-user", "--mount",
		"sh", "-c", script, binary, t.TempDir(), m.data, file).CombinedOutput()
	for _, want := range []string{"prune --force --data", "the former cluster", "Restored from"} {
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%v, want %q in:\n%s", err, want, out)
		}
	}
}
