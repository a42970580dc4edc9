package cli

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestDebugTableNamesTheTopic(t *testing.T) {
	for _, op := range []fsm.Op{fsm.OpSend, fsm.OpAckAndSend, fsm.OpCreateTopic, fsm.OpSubscribe} {
		if got := details(describeCommand(&fsm.Command{Op: op, Topic: "orders"}, false)); !slices.Contains(got, "topic orders") {
			t.Errorf("the details of command %d are %q", op, got)
		}
	}
}
