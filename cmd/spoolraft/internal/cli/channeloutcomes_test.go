package cli

import (
	"strings"
	"testing"
)

func TestPastOutcomesStayOutOfStandardOutput(t *testing.T) {
	const state = `{"name":"pay","state":"loaded"`
	args := []string{"channel", "status", "pay"}
	unused, _ := run(t, "", args, reply{status: 200, body: state + `}`})
	recovered, _ := run(t, "", args, reply{status: 200, body: state + `,"outcomes":{"counts":{"channel_quarantined":2}}}`})
	if recovered.stdout != unused.stdout || !strings.Contains(recovered.stderr, "channel_quarantined") {
		t.Errorf("a recovered channel gives %+v, and an unused one %+v", recovered, unused)
	}
}
