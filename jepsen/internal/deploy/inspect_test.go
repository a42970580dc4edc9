package deploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// stubLog imitates the "debug log" command, and then exits. Instead of a log, it prints how often the stub
// server has started, which is the length of the file "flushed". The exit code is 1 if that file contains
// the damage marker "!". If the file is missing, the exit code is 2, as if the server did not have the
// command.
func stubLog(dir string) {
	text, err := os.ReadFile(filepath.Join(dir, "flushed"))
	if err != nil {
		os.Exit(2)
	}
	fmt.Printf("%d starts\n", len(text))
	if strings.Contains(string(text), "!") {
		os.Exit(1)
	}
	os.Exit(0)
}

func TestDigestsAreReadFromMetrics(t *testing.T) {
	p := startStubs(t, false)
	index, hash, ok := p.Digest(context.Background(), "n2")
	if !ok || index != 256 || hash != "ffffffff00000010" {
		t.Errorf("n2 tells %d %s (%v)", index, hash, ok)
	}
	if _, _, ok := p.Digest(context.Background(), "n1"); ok {
		t.Error("a node that tells no digest seems to tell one")
	}
	must(t, p.Pause("n2", true))
	if _, _, ok := p.Digest(context.Background(), "n2"); ok {
		t.Error("a paused node seems to tell a digest")
	}
}

func TestDumpLogs(t *testing.T) {
	for _, disks := range []bool{false, true} {
		p := startStubs(t, disks)
		must(t, p.node("n3").whileDown(func() error { return p.node("n3").writeFile("flushed", []byte("!"), 0) }))
		out := t.TempDir()
		file := func(node string) string { return filepath.Join(out, node, "log.jsonl") }
		must(t, p.DumpLogs(context.Background(), file))
		for _, node := range p.Nodes() {
			text, err := os.ReadFile(file(node))
			if err != nil || string(text) != "1 starts\n" || p.Running(node) {
				t.Errorf("of %s there is %q (%v), running is %v", node, text, err, p.Running(node))
			}
		}
		must(t, p.Wipe("n1"))
		if err := p.DumpLogs(context.Background(), file); !errors.Is(err, ErrNoLogs) {
			t.Errorf("a server without the command: %v", err)
		}
	}
}
