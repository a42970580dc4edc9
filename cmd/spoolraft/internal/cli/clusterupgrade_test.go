package cli

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func TestFinishUpgradeNamesTheMemberAtTheLastAddress(t *testing.T) {
	serve := func(replies ...reply) string {
		server := httptest.NewServer(&fake{t: t, replies: replies})
		t.Cleanup(server.Close)
		return server.URL
	}
	pending := refusal(503, "upgrade_pending")
	addresses := serve(pending, twoOfThree) + "," + parts.RefusingURL(t)
	got := runAlone("", []string{"cluster", "finish-upgrade", "--key", "secret", "--api", addresses})
	if want := "n3 is not heard of for 1m1s"; got.code != exit.Failed || !strings.Contains(got.stderr, want) {
		t.Errorf("got %+v, want %q", got, want)
	}
}

func TestAnOldNodeCannotFinishAnUpgradeToANewerRelease(t *testing.T) {
	for other, want := range map[string]struct {
		code int
		text string
	}{"v1.0.0": {0, `"logVersion"`}, "0.10.0": {0, `"logVersion"`}, Version: {exit.Failed, "n2 is up, with version " + Version}} {
		status := clusterReply(true, 2, 2, nodeJSON(1, "leader", true), strings.Replace(nodeJSON(2, "voter", true), "v1.0.0", other, 1))
		server := httptest.NewServer(&fake{t: t, replies: []reply{{status: 200, body: fmt.Sprintf(`{"logVersion":%d}`, fsm.LastVersion-1)}, status}})
		t.Cleanup(server.Close)
		got := runAlone("", []string{"cluster", "finish-upgrade", "--json", "--key", "secret", "--api", server.URL})
		if got.code != want.code || !strings.Contains(got.stdout+got.stderr, want.text) {
			t.Errorf("beside %s: got %+v, want %+v", other, got, want)
		}
		if got.code == 0 && !strings.Contains(got.stderr, "older release answered") {
			t.Errorf("the success has no warning: %+v", got)
		}
	}
}
