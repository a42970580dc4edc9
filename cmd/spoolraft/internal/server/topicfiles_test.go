package server

import (
	"log/slog"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestTopicFilesAreReadAsWritten(t *testing.T) {
	files, err := readQueues(queueDirectory(t, map[string]string{
		"orders.Topic.yml": `
dedupWindowSeconds: 0600
subscriptions:
  007: {deadLetterQueue: 008}
  null: {snsEnvelope: true}
  billing:
    filter: &paid
      day: [2026-01-02]
      404: [no, "007", True, ~]
      order: {amount: [{numeric: [">=", 1.125]}, 12345678901234567890]}
    filterOn: payload
  audit: {filterOn: payload, filter: *paid}
---
requireMatch: true
`,
		"orders.yaml": "",
	}), discardLog)
	if err != nil || len(files) != 2 || files[0].Topic != nil || files[1].Name != "orders" {
		t.Fatalf("got %+v and %v, want the queue and then the topic", files, err)
	}
	paid := fsm.Subscription{
		Filter:          `{"day":["2026-01-02"],"404":["no","007",true,null],"order":{"amount":[{"numeric":[">=",1.125]},12345678901234567890]}}`,
		FilterOnPayload: true,
	}
	want := &queuefile.Topic{
		Settings: fsm.TopicPatch{DedupWindowSeconds: new(uint32(600)), RequireMatch: new(true)},
		Subscriptions: fsm.Subscribers{
			{Queue: "007", Subscription: fsm.Subscription{DeadLetterQueue: "008"}}, {Queue: "null", Subscription: fsm.Subscription{SNSEnvelope: true}},
			{Queue: "billing", Subscription: paid}, {Queue: "audit", Subscription: paid},
		},
	}
	if got := files[1].Topic; !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestADoubtfulFilterInAFileIsLogged(t *testing.T) {
	var log strings.Builder
	dir := queueDirectory(t, map[string]string{"t.topic.yaml": `subscriptions: {plain: , billing: {filter: {type: ["order.*"]}}}`})
	_, err := readQueues(dir, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "wildcard") {
		t.Errorf("got %v, and the log %s", err, &log)
	}
}

func TestMistakesInTopicFiles(t *testing.T) {
	const billing = "subscriptions:\n  billing:\n"
	for text, want := range map[string]string{
		"requireMatch: true\nmaxRetries: 3\n":                `:2: The body has the unknown field "maxRetries"`,
		"subscriptions: [billing]\n":                         `:1: subscriptions must have an indented line "QUEUE:"`,
		"subscriptions:\nbilling:\n":                         `:2: The body has the unknown field "billing"`,
		"subscriptions:\n  a.b:\n":                           ":2: invalid queue name",
		billing + "---\n" + billing:                          ":5: the queue billing is subscribed more than once",
		billing + "    filter:\n    type: [paid]\n":          `:2: subscription billing: The body has the unknown field "type"`,
		billing + "    filter: {type: paid}\n":               ":2: subscription billing: The field filter is invalid",
		billing + "    filter: {a: [x], a: [y]}\n":           ":2: subscription billing: The field filter is invalid",
		billing + "    deadLetterQueue: billing\n":           ":2: subscription billing: deadLetterQueue must name another",
		billing + "    filter: '{}'\n":                       ":2: subscription billing: The field filter must be a JSON object",
		billing + "    filter:\n      zip: [01234]\n":        `:4: "01234" is ambiguous`,
		billing + "    filter: {type: [\u201cpaid\u201d]}\n": ":3: \u201cpaid\u201d has a typographic quote",
		billing + "    filter: &a {type: *a}\n":              ":3: the value is larger than",
		billing + "    filter: {<<: {type: [paid]}}\n":       ":3: a name must be plain text",
	} {
		dir := queueDirectory(t, map[string]string{"t.topic.yaml": text})
		if _, err := readQueues(dir, discardLog); err == nil || !strings.HasPrefix(err.Error(), filepath.Join(dir, "t.topic.yaml")+want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	_, err := readQueues(queueDirectory(t, map[string]string{"t.topic.yaml": "", "t.TOPIC.yml": ""}), discardLog)
	if err == nil || !strings.Contains(err.Error(), "declare the same topic") {
		t.Errorf("two files for one topic: %v", err)
	}
}
