package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
)

// TestSendMany imports lines and batches into a real node, in the formats that editors and
// programs produce.
func TestSendMany(t *testing.T) {
	member := readyNode(t)
	api := faultyNode(t, member)
	c, err := client.New(client.Config{Nodes: []string{api}, Key: "k"})
	if err != nil {
		t.Fatal(err)
	}
	numbers := make([]string, 2500)
	for i := range numbers {
		numbers[i] = fmt.Sprint("order-", i)
	}
	const batch = `{"items": [{"payload": "ä", "dedupString": "für Müller"}, {"payloadBase64": "eA==", "delaySeconds": 0, "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}]}`
	for n, tt := range []struct {
		flags, input, stdout string
		again                string // the expected output if the import is repeated
		stored               []string
	}{
		{"--lines --dedup-key k", "a\nb\n", "2 sent, 2 stored, 0 of them already there\n", "2 sent, 2 stored, 2 of them already there\n", []string{"a", "b"}},
		{"--lines", "\ufeffa\r\n\r\nb", "2 sent, 2 stored, 0 of them already there\n", "", []string{"a", "b"}},
		{"--lines", "\xff\xfea\x00\r\x00\n\x00\xe4\x00", "2 sent, 2 stored, 0 of them already there\n", "", []string{"a", "ä"}},
		{"--lines", "a\rb\r", "2 sent, 2 stored, 0 of them already there\n", "", []string{"a", "b"}},
		{"--lines", "50%\r100%\nb", "2 sent, 2 stored, 0 of them already there\n", "", []string{"50%\r100%", "b"}},
		{"--lines", "", "0 sent, 0 stored, 0 of them already there\n", "", nil},
		{"--lines", strings.Join(numbers, "\n"), "2500 sent, 2500 stored, 0 of them already there\n", "", numbers},
		{"--batch", "\ufeff" + batch, "2 sent, 2 stored, 0 of them already there\n", "2 sent, 2 stored, 1 of them already there\n", []string{"ä", "x"}},
	} {
		queue := fmt.Sprint("many-", n)
		if _, err := c.CreateQueue(t.Context(), queue, client.Settings{DedupWindowSeconds: new(3600)}); err != nil {
			t.Fatal(err)
		}
		args := append([]string{"send", queue, "--api", api, "--key", "k"}, strings.Fields(tt.flags)...)
		if got := runAlone(tt.input, args); got.code != exit.Done || got.stdout != tt.stdout {
			t.Errorf("%s of %.20q: %+v", tt.flags, tt.input, got)
		}
		stored, err := faulttest.Payloads(t.Context(), c, queue)
		if err != nil || strings.Join(stored, "\n") != strings.Join(tt.stored, "\n") {
			t.Errorf("%s of %.20q stored %.80q (%v)", tt.flags, tt.input, stored, err)
		}
		if tt.again != "" {
			if got := runAlone(tt.input, args); got.code != exit.Done || got.stdout != tt.again {
				t.Errorf("%s of %.20q again: %+v", tt.flags, tt.input, got)
			}
		}
	}

	// After a partial failure, the exit code must be exit.Unknown, because exit.Refused would mean that nothing
	// was stored.
	large := strings.Repeat("x", 2_000_000)
	for _, tt := range []struct {
		queue, input, stderr string
		code                 int
	}{
		{"nowhere", "a\nb\n", "queue_not_found", exit.Refused},
		{"many-0", large + "\n", "payload_too_large", exit.Refused},
		{"many-0", "a\n" + large + "\n", "1 of 2 messages are stored", exit.Unknown},
	} {
		if got := runAlone(tt.input, []string{"send", tt.queue, "--lines", "--api", api, "--key", "k"}); got.code != tt.code || !strings.Contains(got.stderr, tt.stderr) {
			t.Errorf("%s: %+v, want code %d and %q", tt.queue, got, tt.code, tt.stderr)
		}
	}
	for input, want := range map[string]string{
		"": "no items", `{"items": []}`: "no items", `{"items": [{"payload": "a", "key": "b"}]}`: `"key"`,
		`{"items": [{"payload": "a"}, {}]}`: "item 2", batch + batch: "has more text",
	} {
		if got := runAlone(input, []string{"send", "many-0", "--batch", "--api", api, "--key", "k"}); got.code != exit.Usage || !strings.Contains(got.stderr, want) {
			t.Errorf("%q: %+v, want %q", input, got, want)
		}
	}
}

// If a file is edited and imported again, the second import stores only the lines that the edit added,
// wherever the other lines have moved. A further copy of an existing line counts as an added line.
func TestEditedImport(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for queue, tt := range map[string]struct{ second, want string }{
		"same":     {"a b a c", "a b a c"},
		"deleted":  {"b a c d", "a b a c d"},
		"inserted": {"d a b a c", "a b a c d"},
		"replaced": {"a d a c", "a b a c d"},
		"sorted":   {"a a b c", "a b a c"},
		"repeated": {"a a b a c", "a b a c a"},
	} {
		s.ok("queue create --dedup-window 1h", queue)
		s.exits(exit.Done, "", "a\nb\na\nc\n", "send --lines --dedup-key k", queue)
		s.exits(exit.Done, "", strings.ReplaceAll(tt.second, " ", "\n"), "send --lines --dedup-key k", queue)
		s.holds(queue, strings.Fields(tt.want)...)
	}
}

// If a line is not valid UTF-8, the error suggests --raw. Repeating the import with --raw does not store
// the earlier lines again.
func TestImportRepeatedWithRaw(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --dedup-window 1h")
	const input = "\ufeffa\r\nb\r\nM\xfcller\r\n"
	s.exits(exit.Unknown, "--raw", input, "send q --lines --dedup-key k")
	s.exits(exit.Done, "", input, "send q --lines --dedup-key k --raw")
	s.holds("q", "a", "b", "M\xfcller\r")
}

func TestImportSaysWhatWasNotSent(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	large, many := strings.Repeat("x", 2_000_000), strings.Repeat("y\n", batchItems+500)
	s.ok("queue create plain")
	s.exits(exit.Unknown, "line 3: not stored", "a\n\n"+large+"\n"+many, "send plain --lines")
	if c := s.counts("plain"); c.Total != batchItems+501 {
		t.Errorf("%d messages are stored", c.Total)
	}

	// After a line of a group fails, no later line of that group may be stored.
	s.ok("queue create grouped --dedup-window 1h")
	const grouped = "send grouped --lines --group g --dedup-key k"
	s.exits(exit.Unknown, "nothing after line", "a\n"+large+"\n"+many, grouped)
	s.holds("grouped", "a")
	s.exits(exit.Done, "", "a\nb\ny\n", grouped)
	s.holds("grouped", "a", "b", "y")
}

func TestBadFilesSendNothing(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --dedup-window 1h")
	const good = "{\"items\": [{\"payload\": \"a\"},\n"
	for _, tt := range []struct{ flag, content, cause string }{
		{"--lines", "a\nM\xfcller\n", "Windows-1252"},
		{"--lines", "a\r\nb\x00\r\x00\n\x00", "NUL"},
		{"--batch", good + "{\"payload\": \"M\xfcller\"}]}", "Windows-1252"},
		{"--batch", good + `{"payload": "b", "dedupString": ""}]}`, "dedup"},
		{"--batch", good + `{"payload": "b", "delaySeconds": -1}]}`, "delaySeconds"},
		{"--batch", good + `{"payload": "b", "payload": "c"}]}`, "payload"},
		{"--batch", good + `{"payload": "b", "group": "a b"}]}`, "group"},
		{"--batch", good + `{"payload": "b", "attributes": {"n": 1}}]}`, "attribute"},
		{"--batch", good + `{"payload": "b"}]}}, {"payload": "c"}`, "more text"},
		{"--batch", good + `{"payload": "b"},]}`, "trailing comma"},
		{"--batch", good + `{"payload": "b"}], }`, "trailing comma"},
		{"--batch", good + `{"payload": "b"}`, "truncated"},
	} {
		path := filepath.Join(t.TempDir(), "input")
		if err := os.WriteFile(path, []byte(tt.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := s.exits(exit.Usage, tt.cause, "", "send q --file", path, tt.flag); !strings.Contains(got.stderr, "input, line 2") {
			t.Errorf("%q: no position in %q", tt.content, got.stderr)
		}
	}
	s.holds("q")
	s.exits(exit.Done, "only whitespace: 1", "a\n \t\n", "send q --lines")
	s.exits(exit.Done, "", " \n\xfc\r\n", "send q --lines --raw")
	s.holds("q", "a", " ", "\xfc\r")
}

func TestExportCanBeImported(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create from")
	s.ok("queue create to --dedup-window 1h")
	want := []string{"two\nlines", "\x00\xff", "", "same", "same"}
	for _, payload := range want {
		s.ok("send from --group g --attribute a=b", payload)
	}
	s.ok("nack --reason once", s.lease("from"))
	for _, export := range []string{"peek from --json --count 5", "recv from --json --count 5 --ack"} {
		s.exits(exit.Done, "", s.ok(export), "send to --batch --dedup-key copy")
		s.holds("to", want...)
	}
	s.prints("peek to", "Group g Attribute a=b")
}
