package cli

import (
	"encoding/json"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestRunNow(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --retry-backoff 1h:1h")
	s.ok("send q failing")
	s.ok("nack " + s.messages("recv q")[0].Lease)
	s.ok("send q tomorrow --delay 24h")
	s.ok("send q later --delay 48h")

	s.prints("queue run-now q", "run-now delayed", "SKIPPED")
	if got := s.messages("recv q --count 3 --wait 0"); len(got) != 1 || *got[0].Payload != "failing" || got[0].Retries != 1 {
		t.Errorf("after the backoffs were ended, a receive gets %+v", got)
	}

	var page struct{ Items []struct{ Handle string } }
	if err := json.Unmarshal([]byte(s.ok("messages q --handle --json")), &page); err != nil {
		t.Fatal(err)
	}
	s.exits(exit.Refused, "leased", "", "run-now "+page.Items[0].Handle)
	s.ok("run-now " + page.Items[1].Handle)
	if got := s.messages("recv q --count 3 --wait 0"); len(got) != 1 || *got[0].Payload != "tomorrow" {
		t.Errorf("after one message was run, a receive gets %+v", got)
	}

	s.ok("queue run-now q --include-later")
	s.prints("recv q --wait 0", "later")
}
