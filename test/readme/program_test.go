package readme

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

func TestTheProgramProcessesAMessageAfterTheTour(t *testing.T) {
	install := exec.Command("make", "-s", "-C", "../..", "python-env")
	install.Env = testtool.Env(t, testtool.Python)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	page, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "```python\n")
	program, rest, _ := strings.Cut(rest, "```")
	if strings.Contains(rest, "```console") {
		t.Fatal("a console block follows the program, so this test would not run the README in order")
	}
	program = runTour(t).Replace(program)
	if strings.Contains(program, "127.0.0.1:808") {
		t.Fatal("the program uses a port that the test has not replaced with a free one")
	}
	runUntil(t, program, "shipping a chair\n")

	// A second run stores nothing, so a worker with one slot begins with a later message.
	sendAnother := strings.NewReplacer("def handle", "client.send('orders', {'item': 'next'})\ndef handle", "concurrency=8", "concurrency=1")
	runUntil(t, sendAnother.Replace(program), "shipping next\n")
}

// runUntil runs a Python program until it has printed its first line, and then interrupts it.
func runUntil(t *testing.T, program, firstLine string) {
	t.Helper()
	python := exec.CommandContext(t.Context(), "../../out/python/venv/bin/python", "-B", "-c", program)
	python.Env, python.Stderr = append(os.Environ(), "PYTHONPATH=../../clients/python/src"), os.Stderr
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	python.Stdout = input
	process := parts.Launch(t, python)
	input.Close()
	if line, err := bufio.NewReader(output).ReadString('\n'); line != firstLine {
		t.Fatalf("the program printed %q: %v", line, err)
	}
	if code := process.Stop(t, syscall.SIGINT); code != 0 {
		t.Errorf("the program exited with %d at Ctrl-C", code)
	}
}
