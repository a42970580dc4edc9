package faulttest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyUnusualOutputReportsALoss(t *testing.T) {
	routine := printed{stdout: "retrying lamp after 503\n10:00:01 sent lamp as 1-1\ndone: 2/2, errors=0 in 0.1s\nunsent: []\n"}
	for output, want := range map[printed]string{
		{}:                                          "",
		{stdout: "done: 2/2, errors=0 in 1.1s"}:     "",
		{stdout: "done: 1/2, errors=0 in 9.1s"}:     "done: 1/2, errors=0 in 9.1s",
		{stdout: "done: 2/2, errors=1 in 9.1s"}:     "done: 2/2, errors=1 in 9.1s",
		{stdout: "done: 0/2, errors=2 in 9.1s"}:     "done: 0/2, errors=2 in 9.1s", // The lamp was stored after all.
		{stdout: "unsent: []"}:                      "",
		{stdout: "unsent: ['chair']"}:               "unsent: ['chair']",
		{stdout: "✗ chair"}:                         "✗ chair",
		{stdout: "██▌ ⠋ chair"}:                     "",
		{stdout: "sent chair", files: "chair"}:      "chair",
		{files: "ERROR in line 2"}:                  "ERROR in line 2",
		{files: `{"line": "chair"}`}:                `{"line": "chair"}`,
		{files: "lamp\nanother program runs"}:       "",
		{stdout: "sent chair", files: "sent chair"}: "",
		{stdout: "10:00:02 sent chair as None\n"}:   "",
		{stdout: "retrying chair after 507\n"}:      "",
		{stdout: "refused: chair\r\nsent lamp\n"}:   "refused: chair",
		{stdout: "2 not sent"}:                      "2 not sent",
		{stdout: "sent chair\n", stderr: "chair\n"}: "chair",
	} {
		output.dropRedirected()
		if got := output.reportOf([]string{"chair"}, routine, []string{"lamp", "chair"}); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func TestAnEchoIsNeverUnusual(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	echo := func(name string) printed {
		queue := (&Options{Seed: random.Uint32()}).queueName(name)
		return printed{stderr: fmt.Sprintf("sent lamp to %s with key %016x in %.1fms\n", queue, random.Uint64(), random.Float64())}
	}
	for range 1000 {
		if got := echo("full").reportOf(nil, echo(caseNone), nil); got != "" {
			t.Fatalf("%q counts as a report", got)
		}
	}
}

func TestOnlyNewTextInFilesCounts(t *testing.T) {
	dir := t.TempDir()
	write := func(files map[string]string) {
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	write(map[string]string{"results": "ok", "input": "lamp", "log": "old\n"})
	written := watchFiles(filepath.Dir(dir))
	write(map[string]string{"results": "failed", "log": "old\nadded", "refused": "chair", "data": "\x00chair"})
	if got := written(); got != "added\nchair\nfailed\n" {
		t.Errorf("got %q", got)
	}
}
