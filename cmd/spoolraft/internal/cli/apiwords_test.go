package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

var (
	httpWords = regexp.MustCompile(`(?i:header|(the|next) field|query param|the setting|in the path|the body)|Spool(er|raft)-|PATCH|GET |/v1|\b[a-z]+[A-Z][a-z]+`)
	flagName  = regexp.MustCompile(`--[a-z][\w-]*`)
)

// Each command gets wrong values for each of its flags.
func TestErrorsNameFlagsAndNothingOfHTTP(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("topic create t --dedup-window 0")
	s.ok("topic subscribe t q")
	skipped := []string{"api", "key", "context", "timeout", "retry-for", "wait", "follow", "file", "lines", "batch", "suspend"}
	failures := 0
	for _, line := range []string{
		"queue create new", "queue update q", "queue list", "queue delete gone", "queue tenants q", "queue reasons q", "queue move q --to gone", "queue purge gone", "queue purge q",
		"queue get a/b", "queue stop q a/b", "topic create new", "topic update t", "topic subscribe t q", "topic list", "topic match t x", "spool create new", "spool list",
		"schedule put s --cron @daily --queue q", "schedule list", "send q x", "publish t x", "recv q --wait 0", "peek q", "messages q", "find", "find 0", "stats a/b", "stats",
		"ack 3-1", "nack 3-1", "renew 3-1", "inspect 3-1", "recover 3-1", "cancel q", "key create k --scopes send", "key create k\x7f --scopes send", "cluster transfer a/b",
		"faults add 507 --queue gone", "faults add nothing",
	} {
		command, _, _ := Tree().Find(strings.Fields(line))
		mistakes := []string{"--timeout=30"}
		command.Flags().VisitAll(func(f *pflag.Flag) {
			if !slices.Contains(skipped, f.Name) {
				mistakes = append(mistakes, "--"+f.Name+"=999999999", "--"+f.Name+"=-1", "--"+f.Name+"=a (\t", "--"+f.Name+"=true")
			}
		})
		for _, mistake := range mistakes {
			got := runAlone("", s.args(line, mistake))
			failures += min(got.code, 1)
			if word := httpWords.FindString(got.stderr); word != "" {
				t.Errorf("%s %q says %q: %s", line, mistake, word, got.stderr)
			}
			named := flagName.FindString(got.stderr)
			if isUnknown := named != "" && named != "--help" && command.Flags().Lookup(named[2:]) == nil; isUnknown && !strings.Contains(got.stderr, "Run spoolraft") {
				t.Errorf("%s %q names a flag that it lacks: %s", line, mistake, got.stderr)
			}
		}
	}
	if failures < 500 {
		t.Errorf("only %d commands failed", failures)
	}
}

func TestAliasesAndShortFlags(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue new q")
	s.ok("send q x -g g -t acme -a a=b")
	s.prints("queue ls -L 1", "q active")
	s.prints("peek q -s visible -n 2", "acme")
	s.prints("receive q -w 0 --ack --raw", "x")
	s.exits(2, "did you mean --force?", "", "queue purge q --yes")
	s.ok("queue rm q -f")
}
