package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

var discardLog = slog.New(slog.DiscardHandler)

func TestQueueFiles(t *testing.T) {
	for _, test := range []struct{ name, text, fault string }{
		{"empty.yaml", "", ""},
		{"comment.yaml", "# the defaults\n", ""},
		{"orders.yaml", "leaseTimeoutSeconds: 30 # seconds\nrecvRateLimit: {intervalMicros: 10, burst: 2}\n", ""},
		{"notes.txt", "no queue", ""},
		{"a.b.yaml", "", "a.b.yaml: invalid queue name"},
		{"typo.yaml", "maxRetries: 3\n\nleaseTimeout: 30\n", "typo.yaml:3: "},
		{"bounds.yaml", "# x\nmaxRetries: -1\n", "bounds.yaml:2: "},
		{"text.yaml", "maxRetries: \"3\"\n", "text.yaml:1: "},
		{"twice.yaml", "maxRetries: 3\nmaxRetries: 4\n", "twice.yaml:2: "},
		{"again.yaml", "maxRetries: 3\n---\nmaxRetries: 4\n", "again.yaml:3: "},
		{"latin.yaml", "maxRetries: 3\n# f\xfcr\n", "latin.yaml, line 2, column 4: byte 0xFC"},
		{"thousand.yaml", "leaseTimeoutSeconds: 1.000\n", "thousand.yaml:1: 1.000 is ambiguous"},
		{"self.yaml", "deadLetterQueue: self\n", "self.yaml:1: deadLetterQueue must name another queue"},
		{"reindex.yaml", "coalesce: throttle\ndeadLetterQueue: dead\n", ""},
		{"alone.yaml", "maxRetries: 3\ncoalesce: throttle\n", "alone.yaml:2: "},
		{"compose.yml", "services: {}\n", "compose.yml:1: "},
		{"list.yaml", "- maxRetries\n", "list.yaml:1: expected settings"},
		{"broken.yaml", "maxRetries: 3\n  x: [\n", "broken.yaml:2: invalid YAML"},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, test.name), []byte(test.text), 0o600); err != nil {
				t.Fatal(err)
			}
			queues, err := readQueues(dir, discardLog)
			if test.fault != "" {
				if err == nil || !strings.HasPrefix(err.Error(), filepath.Join(dir, test.fault)) {
					t.Errorf("%v, want %s", err, test.fault)
				}
				return
			}
			if err != nil || (len(queues) == 1) != strings.HasSuffix(test.name, ".yaml") {
				t.Fatalf("%+v, %v", queues, err)
			}
			if test.name == "orders.yaml" {
				want := fsm.Patch{Set: fsm.FieldLeaseTimeout | fsm.FieldRecvRateLimit, To: fsm.Settings{LeaseTimeoutSeconds: 30, RecvRateLimit: fsm.RateLimit{IntervalMicros: 10, Burst: 2}}}
				if queues[0].Name != "orders" || queues[0].Settings != want {
					t.Errorf("%+v", queues[0])
				}
			}
		})
	}
	if _, err := readQueues(filepath.Join(t.TempDir(), "none"), discardLog); err == nil {
		t.Error("a directory that was named is missing, without a word")
	}
}

func queueDirectory(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestQueueFilesAreReadAsWritten(t *testing.T) {
	const clean = "maxRetries: 9\nleaseTimeoutSeconds: 600\n"
	var log strings.Builder
	queues, err := readQueues(queueDirectory(t, map[string]string{
		"short.yml": clean, "upper.YAML": clean, "notepad.yaml.txt": clean, ".hidden": "",
		"zeros.yaml":     "maxRetries: 09\nleaseTimeoutSeconds: 0600\n",
		"documents.yaml": "---\nmaxRetries: 9\n---\n---\nleaseTimeoutSeconds: 600\n",
		"joined.yaml":    "\ufeffmaxRetries: 9\r\n\ufeffleaseTimeoutSeconds: 600\r\n",
	}), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || len(queues) != 5 {
		t.Fatalf("got %+v and %v", queues, err)
	}
	for _, q := range queues {
		if q.Settings.To != (fsm.Settings{MaxRetries: 9, LeaseTimeoutSeconds: 600}) {
			t.Errorf("%s has %+v", q.Name, q.Settings.To)
		}
	}
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "notepad.yaml.txt") {
		t.Errorf("the log should name only the skipped file: %s", &log)
	}
}

func TestQueueFilesWithRetrySettings(t *testing.T) {
	const text = "retryBackoff:\n  initialSeconds: 010\n  maxSeconds: 300\ndeadLetterQueue: 007\nunlimitedRetries: true\n"
	queues, err := readQueues(queueDirectory(t, map[string]string{"q.yaml": text}), discardLog)
	if err != nil {
		t.Fatal(err)
	}
	want := fsm.Settings{RetryBackoff: fsm.Backoff{InitialSeconds: 10, MaxSeconds: 300}, DeadLetterQueue: "007", UnlimitedRetries: true}
	if got := queues[0].Settings; got.To != want {
		t.Errorf("read %+v", got)
	}
}
