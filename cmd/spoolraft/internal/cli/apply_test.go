package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// queueFiles maps file names, without the extension .yaml, to their contents.
type queueFiles map[string]string

func (files queueFiles) write(t testing.TB) string {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// applies runs apply on some files, and checks the exit code and that either output contains each of want.
func (s shell) applies(files queueFiles, flags string, code int, want ...string) {
	s.t.Helper()
	got := s.exits(code, "", "", "apply "+flags, files.write(s.t))
	for _, text := range want {
		if !strings.Contains(got.stdout+got.stderr, text) {
			s.t.Errorf("apply %s lacks %q:\n%s%s", flags, text, got.stdout, got.stderr)
		}
	}
}

// refuses checks that apply rejects some files and changes nothing.
func (s shell) refuses(files queueFiles, flags string, want ...string) {
	s.t.Helper()
	before := s.configuration("default").text()
	s.applies(files, flags, exit.Usage, want...)
	if after := s.configuration("default").text(); after != before {
		s.t.Errorf("a refused run changed\n%s\nto\n%s", before, after)
	}
}

const yearly = "cron: '@yearly'\nqueue: jobs\n"

func TestApplyPrintsItsPlan(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.applies(queueFiles{
		"jobs": "maxRetries: 3", "legacy": "", "old.schedule": yearly,
		"orders.topic": "subscriptions: {legacy: , jobs: {filter: {type: [paid]}}}",
	}, "", exit.Done)
	s.ok("send legacy x")
	files := queueFiles{
		"jobs": "deadLetterQueue: lost", "lost": "", "new.schedule": yearly + `payload: "\e[2J\u009b"`,
		"orders.topic": `subscriptions: {jobs: {filter: {n: [{numeric: [">", 12345678901234567891]}]}}}`,
	}
	const plan = `create queue lost
update queue jobs
  deadLetterExpired: false -> true
  deadLetterQueue: null -> "lost"
  maxRetries: 3 -> 10
update subscription orders/jobs
  filter: {"type":["paid"]} -> {"n":[{"numeric":[">",12345678901234567891]}]}
delete schedule old
  needs --force: deletes its definition and its unsent ticks, even if an application has declared it
create schedule new
  cron: "@yearly"
  missed: "latest"
  payload: "\u001b[2J\u009b"
  queue: "jobs"
  timeZone: "UTC"
delete subscription orders/legacy
delete queue legacy
  needs --force: deletes all of its messages (1 now)
`
	s.applies(files, "--prune --force --dry-run", exit.Done, plan)
	s.applies(files, "--prune --force --check", exit.Failed, plan)
	s.refuses(files, "--prune", plan, "add --force")
	s.applies(files, "--json", exit.Done, `{"setting":"maxRetries","old":3,"new":10}`, `"withoutFile":[{"kind":"schedule","name":"old"},`, `"applied":4}`)
	s.applies(files, "--check", exit.Failed, "keep subscription orders/legacy")
	s.holds("legacy", "x")
	s.applies(files, "--prune --force", exit.Done)
	s.applies(files, "--check", exit.Done, "nothing to do")
}

func TestApplySetsAndResetsEverySetting(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create plain")
	s.applies(queueFiles{"q": `{leaseTimeoutSeconds: 0, maxRetries: 1, dedupWindowSeconds: 2, retentionSeconds: 60, tenantConcurrency: 3,
  recvRateLimit: {intervalMicros: 4, burst: 5}, retryBackoff: {initialSeconds: 6, maxSeconds: 7}, unlimitedRetries: true,
  deadLetterQueue: plain, deadLetterExpired: true}`}, "", exit.Done)
	s.prints("queue get q --json", `{"leaseTimeoutSeconds":0,"maxRetries":1,"dedupWindowSeconds":2,"retentionSeconds":60,"effectiveRetentionSeconds":60,`+
		`"recvRateLimit":{"intervalMicros":4,"burst":5},"retryBackoff":{"initialSeconds":6,"maxSeconds":7},"deadLetterQueue":"plain",`+
		`"unlimitedRetries":true,"deadLetterExpired":true,"tenantConcurrency":3}`)
	s.applies(queueFiles{"q": ""}, "--force", exit.Done)
	if queues := s.configuration("default").Queues; queues["q"] != queues["plain"] {
		t.Errorf("an empty file did not restore the defaults: %+v", queues)
	}

	s.applies(queueFiles{"q": "retentionSeconds: 60"}, "--force", exit.Done)
	s.ok("spool update default --force --max-retention 1h")
	s.applies(queueFiles{"q": "", "plain": "", "new": ""}, "", exit.Done, "retentionSeconds: 60 -> 0")
	s.applies(queueFiles{"q": "", "plain": "", "new": ""}, "--check", exit.Done)
}

func TestApplyKeepsADeclinedExpiry(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	const declined = "{deadLetterQueue: dead, deadLetterExpired: false}"
	s.applies(queueFiles{"dead": "", "born": declined, "later": ""}, "", exit.Done)
	s.applies(queueFiles{"dead": "", "born": declined, "later": declined}, "", exit.Done)
	s.applies(queueFiles{"dead": "", "born": declined, "later": declined}, "--check", exit.Done)
}

func TestApplyDestroysNothingUnasked(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.applies(queueFiles{"jobs": "", "keyed": "dedupWindowSeconds: 60", "saved": "{deadLetterQueue: jobs, retentionSeconds: 60}",
		"failing": "{deadLetterQueue: jobs, deadLetterExpired: false, retentionSeconds: 60}", "t.topic": "", "old.schedule": yearly}, "", exit.Done)
	s.refuses(queueFiles{"keyed": "dedupWindowSeconds: 61"}, "", "keys of the last 1m")
	s.refuses(queueFiles{"t.topic": "dedupWindowSeconds: 61"}, "", "keys of the last 5m")
	s.refuses(queueFiles{"jobs": "retentionSeconds: 3600"}, "", "messages older than 1h")
	s.refuses(queueFiles{"saved": "{deadLetterQueue: jobs, deadLetterExpired: false, retentionSeconds: 60}"}, "", "would have moved to jobs")
	s.refuses(queueFiles{"failing": "retentionSeconds: 60"}, "", "would have moved to jobs")
	s.refuses(queueFiles{"jobs": ""}, "--prune", "delete topic t\n  needs --force")
	s.refuses(queueFiles{}, "--prune --force", "has no queue files")
	s.refuses(queueFiles{"new.schedule": yearly}, "--force", "the same schedule runs as old")

	s.ok("queue pause jobs")
	s.ok("schedule pause old")
	s.refuses(queueFiles{"jobs": "", "new.schedule": yearly}, "--prune --force", "is paused as old")
	s.applies(queueFiles{"jobs": "{paused: false, dedupWindowSeconds: 60, maxRetries: 9999}", "old.schedule": yearly + "payload: x"}, "", exit.Done, "jobs stays paused")
	s.prints("queue get jobs --json", `"paused":true`, "9999")
	s.prints("schedule get old --json", `"state":"paused"`, `"payload":"x"`)

	s.ok("send keyed last")
	s.ok("queue delete keyed --drain")
	s.refuses(queueFiles{"keyed": ""}, "--force", "keyed.yaml:1: the queue is being deleted")
	s.applies(queueFiles{"jobs": ""}, "--prune --force", exit.Done)
	s.holds("keyed", "last")
}

func TestApplyChecksEverythingFirst(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.applies(queueFiles{"jobs": "", "a.schedule": yearly, "b.schedule": yearly + "payload: b", "t.topic": "subscriptions: {jobs: }"}, "", exit.Done)
	s.ok("spool update default --force --max-retention 1h --max-queues 3")
	full := "subscriptions:\n"
	for i := range 100 {
		full += fmt.Sprintf("  q%d:\n", i)
	}
	for want, files := range map[string]queueFiles{
		"b.yaml:2: The body has the unknown field":    {"a": "maxRetries: -1", "b": "\nretries: 1"},
		"a.yaml:2: the queue typo has no file":        {"a": "\ndeadLetterQueue: typo"},
		"a.yaml:2: the queue jobs has no file, so":    {"a": "\ndeadLetterQueue: jobs"},
		"t.topic.yaml:2: the queue typo":              {"t.topic": "subscriptions:\n  typo:"},
		"t.topic.yaml:3: the queue typo":              {"jobs": "", "t.topic": "subscriptions:\n  jobs:\n    deadLetterQueue: typo"},
		"t.topic.yaml:101: the topic would have":      {"t.topic": full},
		"s.schedule.yaml:2: the topic jobs":           {"jobs": "", "s.schedule": "everySeconds: 1\ntopic: jobs"},
		"s.schedule.yaml:2: the queue typo":           {"s.schedule": "everySeconds: 1\nqueue: typo"},
		"b.yaml:2: the spool allows a retention":      {"a": "", "b": "\nretentionSeconds: 3601"},
		"jobs.yaml:1: the spool allows a retention":   {"a": "", "jobs": "retentionSeconds: 3601"},
		"c.yaml:1: the spool would have 4 queues":     {"a": "", "b": "", "c": ""},
		"jobs.yaml:2: coalesce cannot change":         {"a": "", "jobs": "deadLetterQueue: a\ncoalesce: throttle"},
		"a.yaml:1: new queues cannot be each other's": {"a": "deadLetterQueue: b", "b": "deadLetterQueue: a"},
		"a.schedule.yaml:1: schedules would trade":    {"jobs": "", "b.schedule": yearly, "a.schedule": yearly + "payload: b"},
	} {
		s.refuses(files, "--prune --force", want)
	}
	s.applies(queueFiles{"a.schedule": yearly + "payload: b", "b.schedule": yearly + "payload: c"}, "", exit.Done, "\"c\"\nupdate schedule a")
}

func TestApplyNeedsAnAdminKey(t *testing.T) {
	got, requests := run(t, "", []string{"apply", t.TempDir(), "--check"}, reply{status: 200, body: `{"scopes":["read"]}`})
	if got.code != exit.Usage || !strings.Contains(got.stderr, "read and admin") || len(requests) != 1 {
		t.Errorf("%+v after %d requests", got, len(requests))
	}
}

func TestAKeyThatPeeksOnlyPlans(t *testing.T) {
	key := reply{status: 200, body: `{"scopes":["read"],"extraScopes":["peek"]}`}
	empty := reply{status: 200, body: `{"items":[]}`}
	dir := queueFiles{"jobs": "", "s.schedule": yearly}.write(t)
	got, _ := run(t, "", []string{"apply", dir, "--dry-run"}, key, empty, empty, empty, empty, empty)
	if got.code != exit.Done || !strings.Contains(got.stdout, "create schedule s") {
		t.Errorf("the dry run ended with %+v", got)
	}
	got, requests := run(t, "", []string{"apply", dir}, key)
	if got.code != exit.Usage || !strings.Contains(got.stderr, "only for --dry-run") || len(requests) != 1 {
		t.Errorf("%+v after %d requests", got, len(requests))
	}
}

func TestApplyWarnsOfWhatItCannotKnow(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	filters := func(a, b int) string {
		return fmt.Sprintf("subscriptions: {jobs: {filter: {n: [%d]}}, other: {filter: {n: [%d]}}}", a, b)
	}
	s.applies(queueFiles{"jobs": "", "other": "", "a.schedule": yearly, "b.schedule": yearly, "t.topic": filters(1, 2)}, "", exit.Done)
	s.applies(queueFiles{"a.schedule": yearly, "t.topic": filters(2, 1)}, "", exit.Usage, "a also runs as b", "may reach neither")
	s.applies(queueFiles{"a.schedule": yearly, "t.topic": filters(2, 1)}, "--force", exit.Done)
	edited := queueFiles{"jobs": "", "c.schedule": yearly + "missed: skip", "t.topic": ""}
	s.applies(edited, "--dry-run", exit.Done, "a keeps running beside the new c")
	s.ok("schedule pause b")
	s.applies(edited, "--dry-run --prune", exit.Done, "c starts unpaused", "will reject every publish")

	dir := queueFiles{"jobs": ""}.write(t)
	if err := os.Rename(edited.write(t), filepath.Join(dir, "schedules")); err != nil {
		t.Fatal(err)
	}
	s.exits(exit.Usage, "subdirectories are not read", "", "apply --prune --force", dir)
	outer := queueFiles{"jobs": ""}.write(t)
	if err := errors.Join(os.Mkdir(filepath.Join(outer, "teams"), 0o700), os.Rename(dir, filepath.Join(outer, "teams", "shop"))); err != nil {
		t.Fatal(err)
	}
	s.exits(exit.Usage, "subdirectories are not read", "", "apply --prune --force", outer)
}

func TestApplyRefusesAnyPruneBesideFilesInADirectSubdirectory(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	dir := queueFiles{"jobs": ""}.write(t)
	if err := os.Rename(queueFiles{"retired": ""}.write(t), filepath.Join(dir, "archive")); err != nil {
		t.Fatal(err)
	}
	s.ok("apply", dir)
	for _, flag := range []string{"--force", "--dry-run", "--check"} { // None of these plans would delete anything.
		s.exits(exit.Usage, "subdirectories are not read", "", "apply --prune "+flag, dir)
	}
}

func TestApplyPrunesBesideNestedFilesOfWhatItDoesNotDelete(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.applies(queueFiles{"jobs": "", "unused": ""}, "", exit.Done)
	dir := queueFiles{"jobs": ""}.write(t)
	archive := filepath.Join(dir, "archive")
	if err := errors.Join(os.Mkdir(archive, 0o700), os.Rename(queueFiles{"retired": ""}.write(t), filepath.Join(archive, "2026"))); err != nil {
		t.Fatal(err)
	}
	s.ok("apply --prune --force", dir)
	s.ok("apply --check", dir)
}

func TestApplyPrunesBesideACycleOfLinks(t *testing.T) {
	t.Parallel()
	dir := queueFiles{"jobs": ""}.write(t)
	links := filepath.Join(dir, "links")
	if err := errors.Join(os.Mkdir(links, 0o700), os.Symlink(".", filepath.Join(links, "a")), os.Symlink(".", filepath.Join(links, "b"))); err != nil {
		t.Fatal(err)
	}
	newShell(t).ok("apply --prune", dir)
}

func TestApplyChecksItsPartOfASharedSpool(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	ours := queueFiles{"jobs": "", "t.topic": "subscriptions: {jobs: }"}
	s.applies(ours, "", exit.Done)
	s.applies(queueFiles{"theirs": "", "t.topic": "subscriptions: {theirs: }", "u.topic": "", "s.schedule": yearly}, "", exit.Done)
	s.applies(ours, "--check", exit.Failed)
	s.applies(ours, "--check --shared --json", exit.Done, `"withoutFile":[]`)
	s.refuses(ours, "--shared --prune --force")
	s.ok("queue update jobs --max-retries 1")
	s.applies(ours, "--check --shared", exit.Failed, "maxRetries: 1 -> 10")
}

func TestApplyNeedsTheScopeSendForASchedule(t *testing.T) {
	empty := reply{status: 200, body: `{"items":[]}`}
	got, _ := run(t, "", []string{"apply", queueFiles{"jobs": "", "s.schedule": yearly}.write(t)},
		reply{status: 200, body: `{"scopes":["read","admin"]}`}, empty, empty, empty, empty)
	if got.code != exit.Usage || !strings.Contains(got.stderr, "s.schedule.yaml:1: the API key cannot") {
		t.Errorf("got %+v", got)
	}
}

func TestApplyReadsWindowsFilesAndConfigMaps(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	clean := queueFiles{"jobs": "maxRetries: 3\n", "t.topic": "subscriptions:\n  jobs:\n", "s.schedule": yearly + "payload: |\n  two\n  lines\n"}
	windows, configMap, links := queueFiles{}, t.TempDir(), map[string]string{"..data": clean.write(t)}
	for name, text := range clean {
		windows[name], links[name+".yaml"] = "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"), "..data/"+name+".yaml"
	}
	for name, target := range links {
		if err := os.Symlink(target, filepath.Join(configMap, name)); err != nil {
			t.Fatal(err)
		}
	}
	want := s.exits(exit.Failed, "", "", "apply --check", clean.write(t))
	for _, dir := range []string{windows.write(t), configMap} {
		if got := s.exits(exit.Failed, "", "", "apply --check", dir); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
