//go:build docker

package compose

import (
	"bytes"
	"crypto/rand"
	"flag"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var backupMiB = flag.Int("backup-mib", 160, "size of the backup that TestRestoreInImage restores")

// inContainer holds the options for every container: no network, and a memory limit below the
// size of the backup.
var inContainer = []string{"--network", "none", "--memory", "128m", "--memory-swap", "128m", "--env", "SPOOLER_KEY=any"}

// TestRestoreInImage backs up a node, and then verifies and restores the backup. Each step runs in a
// container of the Docker image, with the image's default user and directories, and with less memory than
// the size of the backup.
func TestRestoreInImage(t *testing.T) {
	p := &project{t: t, began: time.Now(), name: "spoolraft-test-" + strings.ToLower(rand.Text()[:8]), root: "../.."}
	image, source, target := p.name+":test", p.name+"-source", p.name+"-target"
	p.mustRun("make", "image", "IMAGE="+image)
	t.Cleanup(func() {
		p.mustRun("docker", "volume", "rm", "--force", source, target)
		p.mustRun("docker", "rmi", "--force", image)
	})

	const messageBytes = 64 << 10
	line := []byte(filler.Text(messageBytes) + "\n")
	lines := make([]io.Reader, *backupMiB<<20/messageBytes)
	for i := range lines {
		lines[i] = bytes.NewReader(line)
	}
	old := p.serveOn(source)
	p.cli(old, nil, "queue", "create", "q")
	for some := range slices.Chunk(lines, 256) { // Send in small chunks, because "spoolraft send" runs in the node's container and shares its memory limit.
		p.cli(old, io.MultiReader(some...), "send", "q", "--lines")
	}
	p.log("%s", p.cli(old, nil, "backup", "/data/backup"))
	p.mustRun("docker", "stop", old)

	tool := func(args ...string) string {
		t.Helper()
		volumes := []string{"--volume", source + ":/source:ro", "--volume", target + ":/data", image}
		return p.mustRun("docker", slices.Concat([]string{"run", "--rm"}, inContainer, volumes, args)...)
	}
	p.log("%s", tool("backup", "verify", "/source/backup"))
	p.log("%s", tool("restore", "/source/backup", "--node-id", "n1", "--data", "/data"))
	p.log("%s", tool("debug", "log", "/data", "--replay")) // The replay verifies every payload.

	restored := p.serveOn(target)
	if got := p.cli(restored, nil, "queue", "get", "q", "--json"); !strings.Contains(strings.Join(strings.Fields(got), ""), `"total":`+strconv.Itoa(len(lines))) {
		t.Errorf("the restored queue should have %d messages: %s", len(lines), got)
	}
	if got := p.cli(restored, nil, "recv", "q", "--ack", "--raw"); got != string(line[:messageBytes]) {
		t.Errorf("the first payload has %d bytes: %.40q", len(got), got)
	}
	p.mustRun("docker", "stop", restored)
	const logBytes = 33 << 20 // the size of one preallocated segment of the Raft log
	taken := p.volumeBytes(restored)
	p.log("the restored node takes %d MiB for %d MiB of payloads", taken>>20, *backupMiB)
	if taken > int64(*backupMiB)<<20*12/10+logBytes {
		t.Error("that is more than 1.2 times the payloads, plus the log")
	}
}

// serveOn starts a one-node cluster on a volume, and returns its container once it is healthy.
func (p *project) serveOn(volume string) string {
	p.t.Helper()
	container := p.mustRun("docker", slices.Concat([]string{"run", "--detach", "--volume", volume + ":/data"}, inContainer,
		[]string{p.name + ":test", "serve", "--node-id", "n1", "--memory", "64MiB", "--insecure-any-key",
			"--http", "127.0.0.1:8080", "--peer", "127.0.0.1:7000", "--gossip", "127.0.0.1:7946"})...)
	p.t.Cleanup(func() {
		if p.t.Failed() {
			p.t.Log(p.mustRun("docker", "logs", "--tail=50", container))
		}
		p.mustRun("docker", "rm", "--force", container)
	})
	p.cli(container, nil, "cluster", "status", "--wait", waitTimeout.String())
	return container
}

// cli runs a command inside a node's container and returns its standard output.
func (p *project) cli(container string, stdin io.Reader, args ...string) string {
	p.t.Helper()
	var stderr bytes.Buffer
	cmd := testtool.Command(p.t, testtool.Docker, append([]string{"exec", "--interactive", "--env", "GOMEMLIMIT=32MiB", container, "/spoolraft"}, args...)...)
	cmd.Stdin, cmd.Stderr = stdin, &stderr
	out, err := cmd.Output()
	if err != nil {
		p.t.Fatalf("spoolraft %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// volumeBytes returns the size of an archive of a container's data directory.
func (p *project) volumeBytes(container string) int64 {
	p.t.Helper()
	var size byteCounter
	cmd := testtool.Command(p.t, testtool.Docker, "cp", container+":/data", "-")
	cmd.Stdout = &size
	if err := cmd.Run(); err != nil {
		p.t.Fatalf("docker cp: %v", err)
	}
	return int64(size)
}

type byteCounter int64

func (n *byteCounter) Write(b []byte) (int, error) {
	*n += byteCounter(len(b))
	return len(b), nil
}
