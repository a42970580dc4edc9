package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// bench rejects invalid arguments before it creates a queue.
func TestBenchRefuses(t *testing.T) {
	t.Setenv("SPOOLER_KEY", "")
	node := "--nodes=" + parts.RefusingURL(t)
	for _, test := range []struct {
		args []string
		want string
	}{
		{nil, "give one mode"},
		{[]string{"send", "cycle"}, "give one mode"},
		{[]string{"send"}, "spoolraft dev --nodes 3"},
		{[]string{"send", node}, "SPOOLER_KEY"},
		{[]string{"sing", node, "--key=k"}, "the mode must be"},
		{[]string{"send", strings.Replace(node, "http://", "", 1), "--key=k"}, "http://127.0.0.1:8080"},
		{[]string{"send", node, "--key=k", "--clients=0"}, "clients"},
		{[]string{"send", node, "--key=k", "--duration=0s"}, "durations"},
		{[]string{"send", node, "--key=k", "--new-queues=0"}, "--new-queues"},
		{[]string{"send", node, "--key=k", "--json-batch"}, "--json-batch"},
		{[]string{"send-batch", node, "--key=k", "--batch=1001"}, "batch"},
		{[]string{"wait", node, "--key=k", "--rate=0"}, "rate"},
	} {
		got := runAlone("", append([]string{"bench"}, test.args...))
		if got.code != exit.Usage || !strings.Contains(got.stderr, test.want) || got.stdout != "" {
			t.Errorf("%v: %+v", test.args, got)
		}
	}
}

// If the server is unreachable, bench exits with exit.Failed.
func TestBenchWithoutAServer(t *testing.T) {
	if got := runAlone("", []string{"bench", "send", "--nodes=" + parts.RefusingURL(t), "--key=k"}); got.code != exit.Failed {
		t.Errorf("%+v", got)
	}
}
