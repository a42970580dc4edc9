package cli

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestTopicCommands(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create all")
	s.ok("queue create large")
	s.prints("topic create orders --dedup-window 1h", "Dedup window 1h", "Require match no")
	s.exits(exit.Refused, "run: spoolraft topic update orders", "", "topic create orders")
	s.exits(exit.Refused, "has no subscription", "", "publish orders early")
	s.ok("topic subscribe orders all")
	const filter = `{"total":[{"numeric":[">=",100]}]}`
	s.prints("topic subscribe orders large --filter-on payload --filter "+filter, "large active 0 0 0 plain payload "+filter)

	// None of these mistakes may replace the filter.
	s.exits(exit.Usage, "must be a JSON object", "", "topic subscribe orders large --filter {total:[1]}")
	s.exits(exit.Usage, "must be a JSON object", "", "topic subscribe orders large --filter null")
	s.exits(exit.Usage, "must not be empty", "", "topic subscribe orders large --filter", "")
	s.exits(exit.Usage, "requires --filter", "", "topic subscribe orders large --filter-on payload")
	s.exits(exit.Refused, "numerc", "", `topic subscribe orders large --filter {"total":[{"numerc":1}]}`)

	s.prints(`publish orders {"total":100} --dedup-key a`, "published to 2 queues")
	s.prints(`publish orders {"total":100} --dedup-key a`, "already there")
	s.exits(exit.Refused, "unreadable_payload", "", `publish orders {"total":NaN} --dedup-key b`)
	if out := s.ok("publish orders {} --json --dedup-key b"); !strings.Contains(out, `"copies":1`) {
		t.Errorf("the corrected publish printed %q", out)
	}
	s.exits(exit.Usage, "unknown flag: --handle", "", "publish orders x --handle")
	s.holds("all", `{"total":100}`, "{}")
	s.holds("large", `{"total":100}`)
	s.prints("topic get orders", "Published 2, of which 0 reached no queue", "large active 1 1 0")
	s.prints("topic list", "orders 2 1h no 2 0")
	if got := runAlone("", []string{"__complete", "publish", "--api", s.url, "--key", "k", "or"}); got.stdout != "orders\n:4\n" {
		t.Errorf("completion returned %+v", got)
	}

	s.ok("topic unsubscribe orders all")
	s.prints("topic update orders --require-match", "Require match yes")
	s.exits(exit.Refused, "no_subscription", "", "publish orders {}")
	s.ok("topic delete orders --force")
	s.exits(exit.Refused, "topic_not_found", "", "topic get orders")
}

func TestPublishRetriesAndImports(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, line := range []string{"queue create q", "queue create other", "topic create t", "topic subscribe t q"} {
		s.ok(line)
	}
	s.prints("faults add drop --operation publish --topic t --count 2", "topic:t")
	s.exits(exit.Unknown, "Use --dedup-key", "", "publish t unkeyed --retry-for 0")
	s.exits(exit.Done, "sending again: ", "", "publish t retried")
	s.ok("faults add drop --operation publish --topic t --count 1")
	s.exits(exit.Done, "sending again with the same key", "", "publish t keyed --dedup-key k")
	s.exits(exit.Done, "", "a\n", "publish t --lines --dedup-key import")
	s.exits(exit.Done, "", "b\na\n", "publish t --lines --dedup-key import")
	s.holds("q", "unkeyed", "retried", "keyed", "a", "b")

	first := s.messages("peek q")[0]
	if first.Topic != "t" || first.PublishID == "" {
		t.Errorf("peek printed %+v", first)
	}
	s.prints("peek q", "Topic t Publish ID "+first.PublishID)
	s.exits(exit.Done, "", s.ok("peek q --json"), "send other --batch")
	s.holds("other", "unkeyed")
}

func TestFilterTextKeepsEscapedBackslashes(t *testing.T) {
	if got, want := filterText([]byte(`{"a": ["\u003c\\u003c"]}`)), `{"a":["<\\u003c"]}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestBenchPublishes(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, mode := range []string{"send", "send-batch"} {
		got := runAlone("", []string{"bench", mode, "--publish", "--new-queues=2", "--nodes", s.url, "--key=k", "--clients=1", "--batch=3", "--rate=20", "--warmup=0s", "--duration=100ms"})
		if got.code != exit.Done || !strings.Contains(got.stdout, "copies/s") {
			t.Errorf("%s: %+v", mode, got)
		}
	}
	if page, err := s.api.Queues(t.Context(), client.List{}); err != nil || len(page.Items) > 0 {
		t.Errorf("bench left queues behind: %+v, %v", page, err)
	}
	if page, err := s.api.Topics(t.Context(), client.List{}); err != nil || len(page.Items) > 0 {
		t.Errorf("bench left topics behind: %+v, %v", page, err)
	}
}

func TestSubscribingAgainKeepsWhatIsOmitted(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, line := range []string{
		"queue create q", "queue create dead", "topic create t", "topic subscribe t q", "topic subscribe t q",
		`topic subscribe t q --filter {"a":[12345678901234567891]} --filter-on payload --sns-envelope --unordered`,
	} {
		s.ok(line)
	}
	s.prints("topic subscribe t q --dead-letter-queue dead", `sns,unordered payload {"a":[12345678901234567891]}`)
	s.prints("topic subscribe t q --unordered=false", "sns payload", "q dead")
	s.prints("topic subscribe t q --replace", "plain -")
}
