package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// Revoking a key by name must never select another key whose id happens to begin with that name.
func TestRevokeDoesNotGuess(t *testing.T) {
	id := "db12af" + strings.Repeat("0", 58)
	list := reply{status: 200, body: `{"items":[{"id":"` + id + `","name":"web-shop","scopes":["send"]}]}`}
	for arg, revokes := range map[string]bool{"db": false, "db12a": false, "web": false, "db12af": true, id: true, "web-shop": true} {
		got, requests := run(t, "", []string{"key", "revoke", arg}, list, reply{status: 204})
		if revokes != (len(requests) == 2) || revokes != (got.code == exit.Done) || revokes == strings.Contains(got.stderr, "--keys file") {
			t.Errorf("key revoke %s made %d requests: %+v", arg, len(requests), got)
		}
	}
}

func TestRevokeNamesAnAmbiguousName(t *testing.T) {
	list := reply{status: 200, body: `{"items":[{"id":"1111111","name":"web-shop"},{"id":"2222222","name":"web-shop"}]}`}
	got, _ := run(t, "", []string{"key", "revoke", "web-shop"}, list)
	if got.code != exit.Failed || !strings.Contains(got.stderr, "2 keys match web-shop") {
		t.Errorf("%+v", got)
	}
}

func TestQueueGetShowsSQSAttributes(t *testing.T) {
	body := strings.TrimSuffix(queueJSON, "}") + `,"sqs":{"attributes":{"DelaySeconds":"30"},"tags":{"team":"billing"}}}`
	got, _ := run(t, "", []string{"queue", "get", "jobs"}, reply{status: 200, body: body})
	if text := strings.Join(strings.Fields(got.stdout), " "); !strings.Contains(text, "SQS attribute DelaySeconds=30 SQS tag team=billing") {
		t.Errorf("%+v", got)
	}
}

func TestAChangeOfPermissionsNamesTheUninformedNodes(t *testing.T) {
	list := reply{status: 200, body: `{"items":[{"id":"` + strings.Repeat("0", 64) + `","name":"web-shop","scopes":["send"]}]}`}
	for _, nodes := range []string{"", "n2, n3"} {
		done := reply{status: 204, header: map[string]string{"Spooler-Uninformed-Nodes": nodes}}
		for line, replies := range map[string][]reply{"key revoke web-shop": {list, done}, "channel delete hook": {noLosses, done}} {
			got, _ := run(t, "", strings.Fields(line), replies...)
			if warned := strings.Contains(got.stderr, "learned of the change: "+nodes); got.code != exit.Done || warned != (nodes != "") {
				t.Errorf("%s with the uninformed nodes %q: %+v", line, nodes, got)
			}
		}
	}
}
