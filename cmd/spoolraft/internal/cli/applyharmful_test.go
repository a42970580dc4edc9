package cli

import (
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestApplyRefusesHarmfulSettingsBeforeItChangesAnything(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for name, tt := range map[string]struct{ text, why string }{
		"jobs":       {"deadLetterQueue: unique", "only the last dead letter"},
		"t.topic":    {"subscriptions: {dead: {deadLetterQueue: unique}}", "only the last dead letter"},
		"s.schedule": {"cron: '@yearly'\ntopic: json\npayload: text", "make that a JSON object"},
		"u.topic":    {"subscriptions: {dead: {filter: {$tenant: [a b]}}}", "No message has the tenant"},
	} {
		files := queueFiles{"dead": "", "unique": "deadLetterQueue: dead\ncoalesce: throttle", name: tt.text}
		files["json.topic"] = "subscriptions: {dead: {filterOn: payload, filter: {n: [1]}}}"
		s.exits(exit.Usage, tt.why, "", "apply", files.write(t))
		s.exits(exit.Refused, "queue_not_found", "", "queue get dead")
	}
}
