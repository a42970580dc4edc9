package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/apply"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func (s shell) plan(files queueFiles, flags string) (plan apply.Plan) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.ok("apply --dry-run --json "+flags, files.write(s.t))), &plan); err != nil {
		s.t.Fatal(err)
	}
	return plan
}

// Each case changes one file in both directions.
func TestApplyStatesTheEffectOfEverySetting(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	const withTarget = "deadLetterQueue: jobs\n"
	subscribed := func(options string) string { return "subscriptions: {jobs: {" + options + "}}" }
	base := queueFiles{"jobs": "", "other": "", "third": ""}
	covered := map[string]bool{}
	for i, c := range []struct{ file, before, after, there, back string }{
		{"q", "", "leaseTimeoutSeconds: 5", "more than 5s without renewing", "wait for up to 5m"},
		{"q", "", "leaseTimeoutSeconds: 0", "no longer time out", "more than 5m without renewing"},
		{"q", "", "maxRetries: 0", "attempt number 1 fails", "up to 11 times"},
		{"q", "", "unlimitedRetries: true", "until it succeeds or expires", "attempt number 11 fails"},
		{"q", "", "retryBackoff: {initialSeconds: 2, maxSeconds: 60}", "2s before its first retry, and for up to 1m", "retried at once"},
		{"q", "", withTarget, "including the stored ones, move to jobs", "block their groups"},
		{"q", withTarget, "deadLetterQueue: other", "earlier dead letters stay in jobs", "move to jobs"},
		{"q", withTarget + "deadLetterExpired: false", withTarget + "deadLetterExpired: true", "jobs also get", "jobs no longer get"},
		{"q", "", "dedupWindowSeconds: 60", "repeated within 1m", "every send with a deduplication key is rejected"},
		{"q", "dedupWindowSeconds: 5", "dedupWindowSeconds: 60", "earlier send is stored again", "recognized for 5s"},
		{"q:fifo", "dedupWindowSeconds: 5", "", "every send of an SQS client is rejected", "repeated within 5s"},
		{"q", "", "retentionSeconds: 60", "only 1m to ack", "no longer expire"},
		{"q", "retentionSeconds: 120", "retentionSeconds: 60", "only 1m to ack", "waited for up to 2m"},
		{"q", "", "resultRetentionSeconds: 60", "quotas for 1m", "no longer store results"},
		{"q", "resultRetentionSeconds: 120", "resultRetentionSeconds: 60", "a result for 1m", "a result for 2m"},
		{"q", "", "recvRateLimit: {intervalMicros: 500000, burst: 3}", "every 500ms after a burst of 3", "as fast as"},
		{"q", "", "tenantConcurrency: 1", "without a tenant count as one tenant", "occupy every consumer"},
		{"q", "", "paused: true", "consumers get nothing", "stays paused"},
		{"t.topic", "", "dedupWindowSeconds: 0", "every publish with a deduplication key is rejected", "repeated within 5m"},
		{"t:fifo.topic", "", "dedupWindowSeconds: 0", "every publish of an SNS client is rejected", "repeated within 5m"},
		{"t.topic", "", "requireMatch: true", "rejected with no_subscription", "nobody gets its message"},
		{"t.topic", "", subscribed(""), "jobs get every event", "jobs get no more events"},
		{"t.topic", subscribed(""), "subscriptions: {other: }", "while jobs is subscribed too, an event can reach both queues", "while other is"},
		{"t.topic", "subscriptions: {jobs: , other: }", "subscriptions: {third: }", "while jobs or other is subscribed too", "while third is"},
		{"t.topic", subscribed(""), subscribed("filter: {a: [b]}"), "whose attributes match", "every event"},
		{"t.topic", subscribed("filter: {a: [b]}"), subscribed("filter: {a: [b]}, filterOn: payload"), "whose payloads match", "nobody gets"},
		{"t.topic", subscribed(""), subscribed("snsEnvelope: true"), "get SNS notifications", "get the raw payloads"},
		{"t.topic", subscribed(""), subscribed("unordered: true"), "in any order", "one at a time"},
		{"t.topic", subscribed(""), subscribed("deadLetterQueue: other"), "copies go to other", "copies are lost"},
		{"s.schedule", yearly, yearly + "timeZone: Asia/Tokyo", "at the new times", "at the new times"},
		{"s.schedule", yearly, "cron: '@yearly'\nqueue: other", "queue jobs gets no more", "queue jobs gets a message"},
		{"s.schedule", yearly, yearly + "missed: all", "up to the newest 1,000", "only the latest"},
		{"s.schedule", yearly, yearly + "priority: 1", "the changed message", "the changed message"},
	} {
		spool := fmt.Sprint("case", i)
		flags := "--prune --force --spool " + spool
		with := func(text string) queueFiles {
			files := maps.Clone(base)
			files[c.file] = text
			return files
		}
		s.ok("spool create " + spool)
		s.applies(with(c.before), flags, exit.Done)
		s.applies(with(c.after), flags, exit.Done, c.there)
		s.applies(with(c.before), flags+" --dry-run", exit.Done, c.back)
		for setting := range fsm.AllFields.Settings() {
			covered[setting.Name] = covered[setting.Name] || c.file == "q" && strings.Contains(c.after, setting.Name)
		}
	}
	s.applies(queueFiles{"jobs": "", "q": withTarget + "coalesce: debounce"}, "--dry-run", exit.Done, "replaces the waiting message")
	covered["coalesce"] = true
	for setting, isCovered := range covered {
		if !isCovered {
			t.Errorf("no case has the setting %s", setting)
		}
	}
}

func TestApplyStatesAnEffectOfEveryChange(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for seed := range testtier.Cases(8, 200) {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		spool := fmt.Sprint("s", seed)
		s.ok("spool create " + spool)
		s.applies(generateFiles(r), "--spool "+spool, exit.Done)
		for _, step := range s.plan(generateFiles(r), "--prune --spool "+spool).Steps {
			onlyAccepts := step.Action == "create" && (step.Kind == "queue" || step.Kind == "topic")
			mayBeSuspended := len(step.Changes) == 1 && step.Changes[0].Setting == "maxRetries"
			if len(step.Effects) == 0 && !onlyAccepts && !mayBeSuspended {
				t.Errorf("seed %d: %+v has no effect", seed, step)
			}
		}
	}
}

func TestApplyNamesTheChannelsThatItBreaks(t *testing.T) {
	const channels = `{"items": [
		{"name": "hooks", "config": {"steps": [{"enqueue": {"queue": "jobs"}}]}},
		{"name": "outer", "config": {"steps": [{"channel_call": {"channel": "hooks"}}]}},
		{"name": "elsewhere", "config": {"steps": [{"enqueue": {"queue": "jobs", "spool": "b"}}, {"publish": {"topic": "jobs"}}]}}]}`
	empty := reply{status: 200, body: `{"items":[]}`}
	for key, want := range map[string][]string{
		`{"scopes":["read","admin"]}`:                      {"the channel hooks fails", "the channel outer fails"},
		`{"scopes":["read","admin"],"spools":["default"]}`: {"any channel that sends to it fails"},
	} {
		got, _ := run(t, "", []string{"apply", "--prune", "--dry-run", queueFiles{"new": ""}.write(t)},
			reply{status: 200, body: key}, reply{status: 200, body: `{"name":"default"}`},
			reply{status: 200, body: `{"items":[` + queueJSON + `]}`}, empty, empty, reply{status: 200, body: channels})
		for _, text := range want {
			if !strings.Contains(got.stdout, "queue jobs: "+text) || strings.Contains(got.stdout, "elsewhere") {
				t.Errorf("%s: %+v lacks %q", key, got, text)
			}
		}
	}
}
