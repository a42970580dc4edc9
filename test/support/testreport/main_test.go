package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheReportOfARealRun(t *testing.T) {
	dir := t.TempDir()
	const head = "package p\nimport \"testing\"\n"
	for path, text := range map[string]string{
		"go.mod":           "module m\n",
		"broken/p_test.go": head + `func TestBroken(t *testing.T) { misspelled() }`,
		"good/p_test.go": head + `func TestPasses(t *testing.T) { t.Log("chatter") }
			func TestLater(t *testing.T) { t.Skip("needs TEST_TIER=all: takes long") }
			func TestOld(t *testing.T) { t.Skip("is excluded: It expects old words.") }
			func TestTool(t *testing.T) { t.Log("chatter"); t.Skip("helm is missing: install it") }`,
		"bad/p_test.go": head + `func TestFails(t *testing.T) { t.Error("a wrong sum") }
			func TestCrashes(t *testing.T) { t.Log("last words"); go panic("in the background"); select {} }`,
	} {
		path = filepath.Join(dir, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	events, _ := exec.Command("go", "-C", dir, "test", "-json", "-vet=off", "./...").Output() // Some of the tests fail.
	checkReport(t, events, false)
	checkReport(t, events, true)
}

func checkReport(t *testing.T, events []byte, verbose bool) {
	var out strings.Builder
	r := report{out: &out, verbose: verbose}
	if err := r.read(bytes.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"undefined: misspelled": true, "a wrong sum": true, "--- FAIL: TestFails": true, "last words": true, "panic: in the background": true,
		"ok  \tm/good": true, "FAIL\tm/bad": true, "1 passed, 1 failed, 3 skipped": true, "chatter": verbose,
	} {
		if strings.Contains(out.String(), text) != want {
			t.Errorf("want %q in the report: %t\n%s", text, want, &out)
		}
	}
	if got := r.skippedTests(); got != "helm is missing: install it\n    m/good TestTool\n" {
		t.Errorf("the skipped tests are %q", got)
	}
}
