package cli

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestTenantCommands(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.prints("queue create q --tenant-concurrency 1", "Tenant limit 1 in flight")
	s.ok("queue create parked")
	s.exits(exit.Done, "", "z1\nz2\nz3\n", "send q --lines --tenant zeta")
	s.ok("send q a1 --tenant a'$x")
	s.ok("send q none")
	s.exits(exit.Usage, "tenant", "", "send q x --tenant é --group g")
	s.exits(exit.Usage, "set them in each item", "", "send q --batch --tenant a")

	if out := s.ok("queue tenants q"); !strings.HasPrefix(strings.Split(out, "\n")[1], "zeta") {
		t.Errorf("the largest backlog is not first:\n%s", out)
	}
	s.exits(exit.Done, "--by-name", "", "queue tenants q --limit 1")
	s.exits(exit.Done, `--after 'a'\''$x'`, "", "queue tenants q --by-name --limit 1")
	s.prints("recv q", "Tenant zeta")
	s.prints("queue tenants q --by-name --after b", "zeta 2 1 0 yes")
	s.prints("queue get q", "Tenants 2")

	s.exits(exit.Usage, "must not be empty", "", "queue purge q --tenant", "")
	s.exits(exit.Done, "any leased messages of the tenant stay in q", "", "queue move q --to parked --tenant zeta")
	s.holds("parked", "z2", "z3")
	s.prints("queue purge q --tenant zeta", "TENANT", "zeta")
	s.holds("q", "a1", "none")

	s.ok("send q second")
	s.exits(exit.Done, "at most 1 messages of each tenant", "", "recv q --count 3 --wait 0")
}

// An import derives a line's deduplication key from its content and from how often that content has
// occurred so far. The tenant must count as content. Otherwise two lines that differ only in their tenant
// would be told apart only by their order. If the first were removed from the file, the second would get
// its key and be dropped as a duplicate.
func TestImportKeysIncludeTheTenant(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --dedup-window 1h")
	for _, tenant := range []string{"a", "b", "b"} {
		s.exits(exit.Done, "", `{"payload": "x", "tenant": "`+tenant+`"}`, "send q --batch --dedup-key import")
	}
	if got := s.messages("peek q --count 9"); len(got) != 2 || got[0].Tenant != "a" || got[1].Tenant != "b" {
		t.Errorf("the queue holds %+v", got)
	}
}

func TestWorkPassesTenantAndTopic(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, line := range []string{"queue create q", "topic create t", "topic subscribe t q"} {
		s.ok(line)
	}
	id := strings.Fields(s.ok("publish t x --tenant $HOME"))[0]
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var out bytes.Buffer
	ended := make(chan int, 1)
	args := append(s.args("work q"), "--", "sh", "-c", `echo "$SPOOLER_TENANT $SPOOLER_TOPIC $SPOOLER_PUBLISH_ID"`)
	go func() { ended <- Run(ctx, args, nil, &out, io.Discard) }()
	s.await("q", func(c client.Counts) bool { return c.AckedTotal == 1 })
	stop()
	if code, want := <-ended, "$HOME t "+id+"\n"; code != exit.Done || out.String() != want {
		t.Errorf("exit code %d and output %q, want %q", code, &out, want)
	}
}

func TestTenantsImportTheSameLines(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"send q", "publish t"} {
		s := newShell(t)
		for _, line := range []string{"queue create q --dedup-window 1h", "topic create t --dedup-window 1h", "topic subscribe t q"} {
			s.ok(line)
		}
		for _, tenant := range []string{"a", "b", "c", "a", "b"} {
			s.exits(exit.Done, "", "x\ny\nx\n", command+" --lines --dedup-key monday --tenant "+tenant)
			if got := s.messages("peek q --all --tenant " + tenant); len(got) != 3 {
				t.Errorf("%s has stored %+v for %s", command, got, tenant)
			}
		}
	}
}

// An import must get the keys that it got from a released command line, or a repeat would store its lines again.
func TestTheKeysOfAnImportNeverChange(t *testing.T) {
	t.Parallel()
	const hashOfX = "2d711642b726b04401627ca9fbac32f5"
	s := newShell(t)
	s.ok("queue create q --dedup-window 1h")
	s.ok("send q first --dedup-key", "monday:"+hashOfX+":1")
	s.ok("send q second --dedup-key", "monday for a:"+hashOfX+":1")
	s.exits(exit.Done, "", "x\n", "send q --lines --dedup-key monday")
	s.exits(exit.Done, "", "x\n", "send q --lines --dedup-key monday --tenant a")
	s.holds("q", "first", "second")
}

func TestOneTenantIsExportedWithoutLeases(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --tenant-concurrency 1")
	for _, tenant := range []string{"a", "b&c"} {
		s.exits(exit.Done, "", strings.Repeat("x\n", maxPage+2), "send q --lines --tenant "+tenant)
	}
	s.ok("recv q --count 2")
	s.prints("messages q --tenant b&c --limit 1", "TENANT", "b&c", "pending")
	s.exits(exit.Usage, "must not be empty", "", "peek q --tenant", "")
	got := s.messages("peek q --all --tenant b&c")
	if len(got) != maxPage+2 || got[0].Tenant != "b&c" {
		t.Errorf("the export has %d messages", len(got))
	}
	s.prints("queue tenants q", "b&c 1001 1 0")
}
