package cli

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// The find command locates a message on a real node by its deduplication key, or by the key's hash. The
// peek and recv commands show the message's trace context. After the message fails and is moved to another
// queue, the messages command shows the queue in which it failed.
func TestFollowAMessage(t *testing.T) {
	api := faultyNode(t, readyNode(t))
	prints := func(pattern string, args ...string) []string {
		t.Helper()
		got := runAlone("", append(args, "--api", api, "--key", "k"))
		found := regexp.MustCompile(pattern).FindStringSubmatch(got.stdout)
		if got.code != 0 || found == nil {
			t.Fatalf("%q: %+v, want %s", args, got, pattern)
		}
		return found
	}
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	prints("orders", "queue", "create", "orders", "--dedup-window", "1h")
	prints("parked", "queue", "create", "parked")
	batch := `{"items": [{"payload": "a lamp", "dedupString": "für Müller", "traceparent": "` + trace + `"}]}`
	if got := runAlone(batch, []string{"send", "orders", "--batch", "--api", api, "--key", "k"}); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	prints(`orders +1-1 +visible`, "find", "--dedup-key", "für Müller")
	prints(`orders +1-1 +visible`, "find", "--dedup-hash", "740ef681d1d78173964ee3b37f33395d")
	prints(`Traceparent +`+trace, "peek", "orders")
	lease := prints(`"lease":"([^"]+)".*"traceparent":"`+trace, "recv", "orders", "--json")[1]
	prints("", "fail", lease)
	prints("done", "queue", "move", "orders", "--to", "parked", "--state", "failed")
	prints(`2-1 +visible .* by fail in orders`, "messages", "parked")
	prints(`"traceparent":"`+trace, "peek", "parked", "--json")
	prints(`Traceparent +`+trace, "recv", "parked")
}

func TestFindPrintsATimeline(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create dead")
	s.ok("queue create orders --dedup-window 1h --dead-letter-queue dead")
	s.ok("send orders lamp --dedup-key order-1")
	first := s.messages("recv orders")[0]
	s.ok("fail", first.Lease)
	s.await("dead", func(c client.Counts) bool { return c.Total == 1 })
	export := s.ok("peek dead --json")
	s.ok("queue redrive dead")
	last := s.messages("recv orders --ack")[0]
	if first.StableID == "" || last.StableID != first.StableID || last.FirstID != first.ID {
		t.Errorf("%+v came back as %+v", first, last)
	}
	if !strings.Contains(export, first.StableID) {
		t.Errorf("peek printed %s", export)
	}
	s.exits(exit.Done, "", export, "send dead --batch")

	timeline := regexp.MustCompile(`^\norders  2-1  dead-lettered at \S+ to dead 1-1\ndead    1-1  moved at \S+ to orders 2-2\norders  2-2  acked\n$`)
	if got := s.exits(exit.Done, "", "", "find --dedup-key order-1 --trail"); !timeline.MatchString(got.stderr) {
		t.Errorf("the timeline is %q", got.stderr)
	}
	s.prints("find 2-1 --trail", "HANDLE ENDED orders 2-1 gone", "- dead-lettered dead 1-1 gone", "- acked")

	s.ok("topic create paid")
	s.ok("topic subscribe paid orders")
	s.ok("publish paid x --dedup-key payment-1")
	s.exits(exit.Done, "copies still stored: 1", "", "find --dedup-key payment-1 --trail")
	s.ok("recv orders --ack")
	s.exits(exit.Failed, "no copy is stored", "", "find --dedup-key payment-1 --trail")
	s.exits(exit.Failed, "no copy was lost", "", "find --dedup-key payment-1 --trail")
	s.ok("publish paid x --dedup-key payment-3")
	s.ok("queue purge orders")
	s.exits(exit.Failed, "orders  2-4  discarded at", "", "find --dedup-key payment-3 --trail")
	s.exits(exit.Failed, "no such message", "", "find --dedup-key payment-2 --trail")
}

// Scripts act on the exit code and on every result, so moves and publishes count only with --trail.
func TestFindFollowsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create dead")
	s.ok("queue create orders --dedup-window 1h --dead-letter-queue dead")
	s.ok("send orders lamp --dedup-key order-1")
	s.ok("fail", s.messages("recv orders")[0].Lease)
	s.await("dead", func(c client.Counts) bool { return c.Total == 1 })
	s.ok("topic create paid")
	s.ok("topic subscribe paid orders")
	s.ok("publish paid x --dedup-key payment-1")

	lists := func(command string, want int) {
		t.Helper()
		var got client.Trail
		if err := json.Unmarshal([]byte(s.ok(command+" --json")), &got); err != nil || len(got.Items) != want {
			t.Errorf("%s lists %+v, %v; want %d items", command, got.Items, err, want)
		}
	}
	for _, moved := range []string{"find 2-1", "find --dedup-key order-1"} {
		lists(moved, 1)
		lists(moved+" --trail", 2)
		if got := s.exits(exit.Done, "add --trail", "", moved); strings.Contains(got.stdout, "dead") {
			t.Errorf("%s prints %s", moved, got.stdout)
		}
	}

	const published = "find --dedup-key payment-1"
	lists(published, 0)
	lists(published+" --trail", 1)
	s.exits(exit.Failed, "no such message", "", published)
	s.ok("recv orders --ack")
	s.exits(exit.Failed, "no such message", "", published)
}
