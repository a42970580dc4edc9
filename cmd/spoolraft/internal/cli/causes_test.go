package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestQueueGetExplainsTheWait(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create orders")
	s.ok("send orders lamp --delay 1h")
	_, command, _ := strings.Cut(s.ok("queue get orders"), "\n  spoolraft ")
	s.prints("queue get orders", "Messages are delayed.")
	s.ok(strings.TrimSpace(command))
	s.prints("queue get orders", "No consumer is active.", "1 message is ready")
	s.prints("queue get orders --json", "no_consumer")
}

func TestPeekSearchesPayloads(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create orders")
	for _, payload := range []string{"order-7", "order-1042", "order-8"} {
		s.ok("send orders " + payload + " --delay 1h")
	}
	found := s.exits(exit.Done, "searched 2 messages; to continue, add --after ", "", "peek orders --contains ORDER-1042")
	if !strings.HasSuffix(found.stdout, "order-1042\n") {
		t.Errorf("peek printed %q", found.stdout)
	}
	_, after, _ := strings.Cut(found.stderr, "--after ")
	s.exits(exit.Nothing, "up to the end of the queue", "", "peek orders --contains order-1042 --after "+strings.TrimSpace(after))
	s.exits(exit.Usage, "needs a text", "", "peek orders --contains", "\xff")
}

func TestSpoolGetPrintsOnlyWhatItGot(t *testing.T) {
	for body, want := range map[string]string{
		`{"name":"shop","suspended":false,"queueCount":2,"stats":{"total":7,"dataBytes":28}}`: "Name shop State active Queues 2 Messages 7 Data bytes 28",
		`{"name":"shop","suspended":true,"queueCount":2}`:                                     "Name shop State suspended Queues 2",
	} {
		got, _ := run(t, "", []string{"spool", "get", "shop"}, reply{status: 200, body: body})
		if strings.Join(strings.Fields(got.stdout), " ") != want || !strings.Contains(got.stderr, "left out the quotas") {
			t.Errorf("%s gives %+v", body, got)
		}
	}
}
