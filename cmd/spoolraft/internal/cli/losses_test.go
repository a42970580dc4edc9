package cli

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

var noLosses = reply{status: 200, body: `{"update":[],"delete":[]}`}

func TestALossIsNamedAndNeedsForce(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, line := range []string{
		"queue create dead", "queue create q --dedup-window 1h --dead-letter-queue dead", "send q lamp", "topic create t", "topic create keyless --dedup-window 0",
		"spool create other", "schedule put yearly --cron @yearly --queue q --spool other",
	} {
		s.ok(line)
	}
	for _, c := range []struct{ line, loss string }{
		{"queue update q --max-retries 3 --dedup-window 1h", ""},
		{"queue update dead --dedup-window 1h", ""},
		{"queue update q --dedup-window 2h", "forgets the deduplication keys of the last 1h"},
		{"queue update q --retention 4d", "expires the messages older than 4d (the queue holds 1 in all)"},
		{"queue update q --retention 5d", ""},
		{"queue update q --no-dead-letter-queue", "lets retention delete messages that would have moved to dead"},
		{"spool update default --max-retention 6d", "expires the messages older than 6d in every queue (the spool holds 1 in all)"},
		{"spool update default --max-retention 7d --max-queues 9", ""},
		{"spool update other --max-retention 1h", ""},
		{"spool delete other", "deletes all of its schedules (1)"},
		{"topic update t --require-match", ""},
		{"topic update t --dedup-window 1m", "forgets the deduplication keys of the last 5m"},
		{"topic delete t", "forgets the deduplication keys of the last 1m"},
		{"topic delete keyless", ""},
		{"queue delete q", "deletes all of its messages (1 now), and forgets the deduplication keys of the last 2h"},
	} {
		if c.loss == "" {
			s.ok(c.line)
			continue
		}
		before := s.configuration("default").text() + s.ok("spool list")
		s.exits(exit.Usage, c.loss, "", c.line)
		if s.configuration("default").text()+s.ok("spool list") != before {
			t.Errorf("%s was refused, but changed something", c.line)
		}
		s.ok(c.line, "--force")
	}
}

func TestAChannelsLossNeedsForce(t *testing.T) {
	preview := reply{status: 200, body: `{"update":["forgets some"],"delete":["forgets all"]}`}
	for line, loss := range map[string]string{"channel put hook": "forgets some", "channel delete hook": "forgets all"} {
		if got, requests := run(t, "{}", strings.Fields(line), preview); got.code != exit.Usage || !strings.Contains(got.stderr, loss) || len(requests) != 1 {
			t.Errorf("%s made %d requests: %+v", line, len(requests), got)
		}
	}
}

func TestAConnectorInUseNeedsForce(t *testing.T) {
	channels := reply{status: 200, body: `{"items":[{"name":"other","config":{}},{"name":"hook","config":{"deduplication":{"connector":"keys"}}}]}`}
	preview := reply{status: 200, body: `{"update":[],"delete":["forgets all"]}`}
	got, requests := run(t, "", strings.Fields("connector delete keys"), channels, preview)
	if got.code != exit.Usage || !strings.Contains(got.stderr, "forgets all in the channel hook") || len(requests) != 2 {
		t.Errorf("after %d requests: %+v", len(requests), got)
	}
}

func TestOnlyAnExplicitRequestRemovesAFilter(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("topic create t")
	for _, removal := range []string{"--filter {}", "--replace"} {
		s.ok(`topic subscribe t q --filter {"type":["paid"]}`)
		if _, err := s.api.Subscribe(t.Context(), "t", "q", client.SubscribeOptions{}); !errors.Is(err, client.Refused) {
			t.Errorf("a client without a filter gets %v", err)
		}
		s.ok("topic subscribe t q " + removal)
		if _, err := s.api.Subscribe(t.Context(), "t", "q", client.SubscribeOptions{}); err != nil {
			t.Errorf("the filter has outlasted %s: %v", removal, err)
		}
	}
}

func TestPruningAScheduleNeedsForceUnlessItIsRenamed(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.applies(queueFiles{"jobs": "", "old.schedule": yearly}, "", exit.Done)
	s.applies(queueFiles{"jobs": "", "new.schedule": yearly}, "--prune", exit.Done)
	s.ok("schedule put customer --cron @yearly --queue jobs")
	s.refuses(queueFiles{"jobs": "", "new.schedule": yearly}, "--prune", "delete schedule customer\n  needs --force")
	s.refuses(queueFiles{"jobs": ""}, "--prune", "delete schedule new\n  needs --force")
	s.applies(queueFiles{"jobs": ""}, "--prune --force", exit.Done)
}

func TestChangingAScheduleKeepsWhatIsOmitted(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("schedule put s sales --cron @daily --time-zone Europe/Berlin --queue q --missed all --tenant acme --delay 1m --priority 3 --attribute a=b")
	s.prints("schedule put s --cron @yearly --queue q", "@yearly in Europe/Berlin", "Missed all", "Payload sales", "Tenant acme", "Priority 3", "a=b", "Delay 1m")
	s.prints("schedule put s --every 1h --topic t --group g --priority 0", "every 1h", "topic t", "Group g Tenant acme Attribute")
	s.prints("schedule put s --every 1h --topic t --replace", "Missed latest Target topic t Last tick")
}

func TestJobsSelectByReason(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create dead")
	s.ok("queue create q --dead-letter-queue dead")
	for _, reason := range []string{"stolen", "declined", "declined:stolen", "declined"} {
		s.ok("send q --group g", reason)
		s.ok("fail --reason", reason, s.lease("q"))
	}
	s.await("dead", func(c client.Counts) bool { return c.Total == 4 })
	s.prints("queue reasons dead", "MESSAGES REASON 2 declined 1 declined:stolen 1 stolen")
	s.prints("queue reasons dead --reason-contains STOLEN", "2 STOLEN")
	s.prints("messages dead --wide --with-reason declined:stolen", "1-3")
	s.exits(exit.Usage, "must not be empty", "", "queue purge dead --with-reason", "")
	s.exits(exit.Unknown, "Skipped 2 behind an earlier message of the same group, the first of them behind 1-1", "", "queue redrive dead --with-reason declined")
	s.prints("queue purge dead --reason-contains stolen", "done 2 2")
	s.prints("queue redrive dead --with-reason declined", "done 2 2")
}

func TestAnEmptyFilterOfAJobNeverMeansAll(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("send q lamp --tenant acme")
	if _, err := s.api.OpenJob(t.Context(), "q", client.Job{ID: "j", Action: client.DiscardAll}); err == nil || !strings.Contains(err.Error(), "AllTenants") {
		t.Errorf("a purge without a tenant got %v", err)
	}
	for _, filter := range []client.ReasonFilter{{Reason: new("")}, {ReasonContains: new(" ")}, {Reason: new("a"), ReasonContains: new("a")}} {
		_, err := s.api.OpenJob(t.Context(), "q", client.Job{ID: "j", Action: client.DiscardAll, AllTenants: true, ReasonFilter: filter})
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != http.StatusBadRequest {
			t.Errorf("a purge with %+v got %v", filter, err)
		}
	}
	s.prints("queue purge q", "done 1 1")
}

// A gateway may lack the route for losses, and respond by itself.
func TestAGuardWithoutAnAnswerRefuses(t *testing.T) {
	const noRoute = `{"message":"no route matched"}`
	for _, line := range []string{
		"queue update q --dedup-window 2h", "topic update t --dedup-window 2h", "topic delete t", "spool update s --max-retention 1h", "spool delete s",
		"channel put hook", "channel delete hook", "connector delete keys",
	} {
		for _, answer := range []reply{
			{status: 404, body: noRoute}, {status: 403, body: noRoute}, {status: 405}, {status: 502},
			{status: 200, body: "<h1>Sign in</h1>"}, {status: 200, body: `{}`}, {status: 200, body: `{"update":null,"delete":null}`},
		} {
			got, requests := run(t, "{}", strings.Fields(line), answer)
			if got.code == exit.Done || !strings.Contains(got.stderr, "nothing was changed: cannot tell") || !strings.Contains(got.stderr, "--force") {
				t.Errorf("%s after %+v: %+v", line, answer, got)
			}
			if slices.ContainsFunc(requests, isChange) {
				t.Errorf("%s after %+v made the requests %+v", line, answer, requests)
			}
		}
		if _, requests := run(t, "{}", strings.Fields(line+" --force"), reply{status: 404, body: noRoute}); len(requests) != 1 || !isChange(requests[0]) {
			t.Errorf("%s --force made the requests %+v", line, requests)
		}
	}
}

func isChange(r request) bool {
	return !strings.HasPrefix(r.line, "GET ") && !strings.HasSuffix(r.line, "/losses")
}
