package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// shell runs CLI commands against a real node that has fault injection enabled.
type shell struct {
	t   *testing.T
	url string
	api *client.Client
}

func newShell(t *testing.T) shell {
	t.Helper()
	url := faultyNode(t, readyNode(t))
	api, err := client.New(client.Config{Nodes: []string{url}, Key: "k"})
	if err != nil {
		t.Fatal(err)
	}
	return shell{t, url, api}
}

// args splits a command line at spaces, and appends further arguments as they are.
func (s shell) args(line string, further ...string) []string {
	return append(append(strings.Fields(line), further...), "--api", s.url, "--key", "k")
}

// exits runs the command in line. It fails the test unless the command exits with the given code and its
// standard error contains the text stderr.
func (s shell) exits(code int, stderr, stdin, line string, further ...string) outcome {
	s.t.Helper()
	got := runAlone(stdin, s.args(line, further...))
	if got.code != code || !strings.Contains(got.stderr, stderr) {
		s.t.Fatalf("%s: exit code %d and %q, want %d and %q", line, got.code, got.stderr, code, stderr)
	}
	return got
}

// ok runs a command that must succeed, and returns its output.
func (s shell) ok(line string, further ...string) string {
	s.t.Helper()
	return s.exits(exit.Done, "", "", line, further...).stdout
}

// prints runs a command whose output must contain each of want, ignoring the width of columns.
func (s shell) prints(line string, want ...string) {
	s.t.Helper()
	got := strings.Join(strings.Fields(s.ok(line)), " ")
	for _, text := range want {
		if !strings.Contains(got, text) {
			s.t.Errorf("%s printed %q, which lacks %q", line, got, text)
		}
	}
}

// messages runs recv or peek with --json.
func (s shell) messages(line string) (all []deliveryJSON) {
	s.t.Helper()
	for text := range strings.Lines(s.ok(line + " --json")) {
		var d deliveryJSON
		if err := json.Unmarshal([]byte(text), &d); err != nil {
			s.t.Fatal(err)
		}
		all = append(all, d)
	}
	return all
}

func (s shell) lease(queue string) string {
	s.t.Helper()
	return s.messages("recv " + queue)[0].Lease
}

// holds checks that a queue contains exactly the wanted payloads, in order.
func (s shell) holds(queue string, want ...string) {
	s.t.Helper()
	got, err := faulttest.Payloads(s.t.Context(), s.api, queue)
	if err != nil || fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		s.t.Errorf("%s holds %.40q (%v), want %.40q", queue, got, err, want)
	}
}

func (s shell) counts(queue string) client.Counts {
	s.t.Helper()
	q, err := s.api.QueueCounts(s.t.Context(), queue)
	if err != nil {
		s.t.Fatal(err)
	}
	return q.Stats
}

func (s shell) await(queue string, reached func(client.Counts) bool) {
	s.t.Helper()
	await.UntilState(s.t, "the counts of "+queue, func() (bool, string) {
		counts := s.counts(queue)
		return reached(counts), fmt.Sprintf("%+v", counts)
	})
}
