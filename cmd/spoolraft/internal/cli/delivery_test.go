package cli

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// JSON output contains attributes and failure reasons unchanged. Other output escapes them, so that they
// cannot control a terminal or forge a table row.
func TestMetadataStaysText(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	const hostile, escaped = "für\x1b[2J\nLease\tforged, 100%", `für\x1b[2J\nLease\tforged, 100%`
	s.ok("queue create q")
	s.ok("send q x --group g --attribute a=b=c --attribute empty= --attribute", "note="+hostile)
	s.ok("nack --reason", hostile, s.lease("q"))

	s.prints("peek q", "Group g Attribute a=b=c Attribute empty= Attribute note="+escaped, "Reason "+escaped)
	s.prints("messages q --wide", "REASON", escaped)
	s.prints("find 1-1 --wide", "REASON", escaped)
	if out := s.ok("messages q"); strings.Contains(out, "REASON") {
		t.Errorf("the default columns changed: %s", out)
	}
	d := s.messages("recv q")[0]
	if d.Group != "g" || d.Reason != hostile || !maps.Equal(d.Attributes, map[string]string{"a": "b=c", "empty": "", "note": hostile}) {
		t.Errorf("received %+v", d)
	}
}

func TestAttributesTooLargeForAHeader(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	large := strings.Repeat("v", 3000)
	s.ok("queue create q")
	s.ok("send q x --attribute large=" + large)
	s.exits(exit.Usage, "lacks this message's attributes", s.ok("peek q --json"), "send q --batch")
	if d := s.messages("recv q")[0]; d.Attributes["large"] != large || d.AttributesOmitted {
		t.Errorf("received %+v", d)
	}
}

func TestLeaseLength(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("send q x")
	lasts := func(want time.Duration) {
		t.Helper()
		m := s.messages("peek q --state pending")[0]
		created, _ := time.Parse(time.RFC3339, m.CreatedAt)
		ends, _ := time.Parse(time.RFC3339, m.LeaseExpiresAt)
		if got := ends.Sub(created).Round(time.Hour); got != want {
			t.Errorf("the lease lasts %v, want %v", got, want)
		}
	}
	lease := s.lease("q --lease 9h")
	lasts(9 * time.Hour)
	s.ok("renew --lease 2h", lease)
	lasts(2 * time.Hour)
}

func TestBackoffAndNackDelay(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.prints("queue create q --retry-backoff 1h:2h --max-retries 0 --unlimited-retries", "Max retries unlimited", "Retry backoff 1h:2h")
	s.ok("send q x")
	s.ok("nack --delay 0", s.lease("q"))
	s.ok("nack", s.lease("q --wait 0"))
	s.prints("queue get q", "0 visible, 0 pending, 1 delayed, 0 failed", "Last receive")

	s.ok("queue create expired")
	s.prints("queue create kept --dead-letter-queue expired --dead-letter-expired", "On expiry dead-letter")
	if out := s.ok("queue update q --retry-backoff off --unlimited-retries=false --max-retries 1"); strings.Contains(out, "backoff") || strings.Contains(out, "unlimited") {
		t.Errorf("the settings were not removed: %s", out)
	}
	s.ok("send q y")
	s.ok("nack --delay 1h", s.lease("q"))
	s.prints("queue get q", "2 delayed")
}

func TestDeadLettersAndRedrive(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.exits(exit.Refused, "queue_not_found", "", "queue create q --dead-letter-queue dead")
	s.ok("queue create dead")
	s.prints("queue create q --dead-letter-queue dead", "Dead letters to dead")
	s.ok("send q x")
	s.ok("fail --reason broken", s.lease("q"))
	s.await("dead", func(c client.Counts) bool { return c.Visible == 1 })
	s.prints("peek dead", "Moved from q", "Original reason broken")
	s.prints("messages dead --wide", "broken")
	s.prints("queue get q", "Dead-lettered 1")

	s.ok("send dead stranger")
	got := s.exits(exit.Unknown, "moved 1 messages and skipped 1", "", "queue redrive dead --per-second 100")
	if !strings.Contains(got.stdout, "(origin)") || !strings.Contains(got.stdout, "SKIPPED") {
		t.Errorf("printed %s", got.stdout)
	}
	s.holds("q", "x")
	s.holds("dead", "stranger")
	if out := s.ok("queue update q --no-dead-letter-queue"); strings.Contains(out, "dead") {
		t.Errorf("the setting was not removed: %s", out)
	}
}

func TestOrderedGroups(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.exits(exit.Done, "", "a1\na2\na3\n", "send q --lines --group a")
	s.ok("send q b1 --group b")
	heads := s.messages("recv q --count 4 --wait 0")
	if len(heads) != 2 || *heads[0].Payload != "a1" || *heads[1].Payload != "b1" {
		t.Fatalf("received %+v", heads)
	}
	s.ok("release", heads[0].Lease)
	s.ok("fail", heads[1].Lease)
	s.prints("queue get q", "Groups 2: 1 ready, 1 blocked by a failed message")
	s.prints("stats q --wide", "DEAD-LETTERED GROUPS READY-GROUPS FAILED-GROUPS", " 0 2 1 1 all")
	if run := s.messages("recv q --count 3 --per-group 3 --wait 0"); len(run) != 3 || *run[2].Payload != "a3" {
		t.Errorf("received %+v", run)
	}
}

func TestReceiveKeyAndRepeatableSettlements(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.exits(exit.Done, "", "a\nb\nc\n", "send q --lines")
	const receive = "recv q --count 2 --receive-key k1"
	first, again := s.messages(receive), s.messages(receive)
	if len(first) != 2 || len(again) != 2 || first[0].Lease != again[0].Lease || first[1].Lease != again[1].Lease {
		t.Fatalf("received %+v, then %+v", first, again)
	}
	s.ok("ack --repeatable", first[0].Lease)
	s.ok("ack --repeatable", first[0].Lease)
	s.exits(exit.Refused, "stale_token", "", "nack --repeatable", first[0].Lease)
	s.ok("ack", first[1].Lease)
	s.exits(exit.Refused, "stale_token", "", "ack", first[1].Lease)
	s.exits(exit.Refused, "receive_key_spent", "", receive)
	s.holds("q", "c")
}

// The node applies the first attempt of each receive and each ack, but drops the response. The CLI's
// retries must get the same results, so that it prints and acks every message once and returns none to the
// queue.
func TestLostResponses(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.exits(exit.Done, "", "a\nb\nc\nd\ne\n", "send q --lines")
	s.ok("faults add drop --operation receives --first-of-key 1")
	s.ok("faults add drop --operation settlements --first-of-key 1")
	if got := s.ok("recv q --ack --raw --count 2") + s.ok("recv q --ack --raw --count 2 --per-group 2"); got != "abcd" {
		t.Errorf("printed %q", got)
	}
	s.exits(exit.Done, "retrying", "", "ack --repeatable", s.lease("q"))
	if c := s.counts("q"); c.Total != 0 || c.AckedTotal != 5 || c.NackedTotal+c.ReleasedTotal != 0 {
		t.Errorf("%+v", c)
	}
	rules, err := s.api.Faults(t.Context())
	if err != nil || rules[0].HiddenSuccesses != 4 || rules[1].HiddenSuccesses != 5 {
		t.Errorf("%+v (%v)", rules, err)
	}
}

// failOne creates a queue with one failed message, and returns that message.
func (s shell) failOne(queue, retention string) client.MessageInfo {
	s.t.Helper()
	s.ok("queue create --retention", retention, queue)
	s.ok("send", queue, "x")
	s.ok("fail", s.lease(queue))
	return s.only(queue)
}

func (s shell) only(queue string) client.MessageInfo {
	s.t.Helper()
	page, err := s.api.Messages(s.t.Context(), queue, client.MessageList{Handles: true})
	if err != nil || len(page.Items) != 1 {
		s.t.Fatalf("%s holds %+v (%v)", queue, page.Items, err)
	}
	return page.Items[0]
}

func TestOneCommandRemovesARetentionFromAllQueues(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	want := map[string]int{"chosen": 3600}
	s.ok("queue create chosen --retention 1h")
	for i := range 120 { // They take more than one page.
		name := fmt.Sprint("old", i)
		if _, err := s.api.CreateQueue(t.Context(), name, client.Settings{RetentionSeconds: new(345_600)}); err != nil {
			t.Fatal(err)
		}
		want[name] = 0
	}
	s.exits(exit.Usage, "requires --retention 0", "", "queue update --all-with-retention 4d --retention 1m")
	s.exits(exit.Done, "from 120 of", "", "queue update --all-with-retention 4d --retention 0")
	for name, seconds := range want {
		if q, err := s.api.Queue(t.Context(), name); err != nil || q.Settings.RetentionSeconds != seconds {
			t.Errorf("%s has %+v: %v", name, q.Settings, err)
		}
	}
}

func TestEveryRecoveryRestartsTheRetention(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for n, command := range []string{"queue recover QUEUE", "recover HANDLE", "recover HANDLE --delay 1"} {
		queue := fmt.Sprint("q", n)
		before := s.failOne(queue, "30m")
		s.await(queue, func(c client.Counts) bool { return c.SampledAt.After(before.CreatedAt) })
		got := s.exits(exit.Done, "", "", strings.NewReplacer("QUEUE", queue, "HANDLE", before.Handle).Replace(command))
		after := s.only(queue)
		if after.State == "failed" || strings.Contains(got.stderr, "retention") || !after.ExpiresAt.After(before.ExpiresAt) {
			t.Errorf("%s: said %q, and %+v became %+v", command, got.stderr, before, after)
		}
	}
}
