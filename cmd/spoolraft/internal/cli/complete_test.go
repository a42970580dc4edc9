package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// Shell completion gets the names with the typed prefix from the server.
func TestCompletion(t *testing.T) {
	queues := reply{status: 200, body: `{"items":[` + queueJSON + `]}`}
	spools := reply{status: 200, body: `{"items":[` + spoolJSON + `]}`}
	for _, tt := range []struct {
		args   string
		answer reply
		asked  string
		want   string
	}{
		{"recv j", queues, "GET /v1/spools/default/queues?limit=1000&match=%5Ej", "jobs\n:4\n"},
		{"stats other --spool team-a j", queues, "GET /v1/spools/team-a/queues?limit=1000&match=%5Ej", "jobs\n:4\n"},
		{"queue move jobs --to j", queues, "GET /v1/spools/default/queues?limit=1000&match=%5Ej", "jobs\n:4\n"},
		{"stats --spool t", spools, "GET /v1/spools?limit=1000&match=%5Et", "team-a\n:4\n"},
		{"spool get t", spools, "GET /v1/spools?limit=1000&match=%5Et", "team-a\n:4\n"},
		{"recv j", refusal(503, ""), "GET /v1/spools/default/queues?limit=1000&match=%5Ej", ":4\n"},
		{"send jobs x", queues, "", ":4\n"},
		{"queue update jobs --dead-letter-queue j", queues, "GET /v1/spools/default/queues?limit=1000&match=%5Ej", "jobs\n:4\n"},
		{"peek jobs --state p", queues, "", "pending\n:4\n"},
		{"queue purge jobs -s p", queues, "", ":4\n"},
		{"key create k --scopes send,re", queues, "", "send,receive\nsend,read\n:4\n"},
		{"faults add d", queues, "", "delay\ndrop\n:4\n"},
		{"faults test-consumer --case ki", queues, "", "kill\n:4\n"},
		{"bench c", queues, "", "cycle\n:4\n"},
	} {
		got, requests := run(t, "", append([]string{"__complete"}, strings.Fields(tt.args)...), tt.answer)
		asked := ""
		if len(requests) > 0 {
			asked = requests[0].line
		}
		if got.code != exit.Done || got.stdout != tt.want || asked != tt.asked {
			t.Errorf("%s: %+v after %q", tt.args, got, asked)
		}
	}
	if got := runAlone("", []string{"--help"}); !strings.Contains(got.stdout, "completion") {
		t.Error("the help does not name completion")
	}
}
