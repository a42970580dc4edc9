package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func refusal(status int, kind string) reply {
	r := reply{status: status, body: fmt.Sprintf(`{"kind":%q,"message":"The server says so."}`, kind)}
	if status == 503 {
		r.header = map[string]string{"Retry-After": "1", "Retry-After-Ms": "1"}
	}
	return r
}

func noQueueReply(name string) reply {
	return reply{status: 404, body: fmt.Sprintf(`{"kind":"queue_not_found","message":"The server says so.","details":{"queue":%q}}`, name)}
}

// TestExitCodes checks the exit code for each HTTP status and each kind of failure.
func TestExitCodes(t *testing.T) {
	tests := []struct {
		name     string
		args     string
		replies  []reply
		code     int
		requests int
		stderr   string // a substring of standard error
	}{
		{"sent", "send q x", []reply{sentAs(201)}, exit.Done, 1, ""},
		{"bad request", "send q x", []reply{refusal(400, "dedup_disabled")}, exit.Refused, 1, "The server says so. (dedup_disabled)"},
		{"no key", "send q x", []reply{{status: 401, body: `{"message":"The key is unknown."}`}}, exit.Refused, 1, "The key is unknown"},
		{"stale", "ack l", []reply{refusal(410, "stale_token")}, exit.Refused, 1, "stale_token"},
		{"rate limited", "recv q", []reply{refusal(429, "rate_limited")}, exit.Refused, 1, "rate_limited"},
		{"full", "send q x", []reply{refusal(507, "spool_full")}, exit.Refused, 1, "spool_full"},
		{"no leader, no retry", "send q x --retry-for 0", []reply{refusal(503, "")}, exit.Refused, 1, "The server says so"},
		{"unconfirmed, no key", "send q x", []reply{refusal(500, "operation_unconfirmed")}, exit.Unknown, 1, "may store it twice"},
		{"bad gateway", "send q x", []reply{{status: 502, body: "<html>oops</html>"}}, exit.Unknown, 1, "502 Bad Gateway. That error comes from a proxy"},
		{"lost, no key", "send q x", []reply{{drop: true}}, exit.Unknown, 1, "The message may be stored"},
		{"foreign success", "send q x", []reply{{status: 200, body: "hello"}}, exit.Unknown, 1, "did not come from spoolraft"},
		{"redirect", "send q x", []reply{{status: 307, header: map[string]string{"Location": "/"}}}, exit.Unknown, 1, "307"},
		{"nothing received", "recv q", []reply{{status: 204}}, exit.Nothing, 1, ""},
		{"lost receive", "recv q", []reply{{drop: true}, leased("x")}, exit.Done, 2, "retrying"},
		{"unconfirmed ack", "ack l", []reply{refusal(500, "operation_unconfirmed")}, exit.Unknown, 1, "Repeat the command"},
		{"ack after receive refused", "recv q --ack", []reply{leased("x"), refusal(410, "stale_token")}, exit.Unknown, 2, "was printed, but may be delivered again"},
		{"second receive refused", "recv q --count 2", []reply{leased("x"), refusal(429, "rate_limited")}, exit.Unknown, 2, "messages received: 1"},
		{"lost receive, then refused", "recv q", []reply{{drop: true}, refusal(402, "account_suspended")}, exit.Unknown, 3, "may have leased messages"},
		{"job, and no scope to poll it", "queue purge q", []reply{{status: 201, body: jobJSON("discard", "running", 0)}, refusal(403, "missing_scope")}, exit.Unknown, 2, "continues in the cluster"},
		{"job that drains its queue", "queue move q --to r", []reply{{status: 201, body: jobJSON("move", "running", 0)}, noQueueReply("q")}, exit.Unknown, 2, "has since been removed"},
		{"stopped job", "queue purge q", []reply{{status: 201, body: jobJSON("discard", "stopped", 7)}}, exit.Unknown, 1, "stopped after 7"},
		{"job without a target", "queue move q --to r", []reply{{status: 201, body: jobJSON("move", "target_gone", 7)}}, exit.Unknown, 1, "after 7 messages"},
		{"queue exists", "queue create q", []reply{refusal(409, "queue_exists")}, exit.Refused, 1, "spoolraft queue update q"},
		{"key instead of an ID", "find order-25", []reply{refusal(400, "")}, exit.Refused, 1, `--dedup-key "order-25"`},
		{"API key instead of a deduplication key", "send q x --key order-9", []reply{sentAs(201)}, exit.Done, 1, "use --dedup-key"},
		{"lost read", "stats", []reply{{drop: true}}, exit.Failed, -1, "lost"},
		{"failed read", "queue get q", []reply{refusal(500, "operation_unconfirmed")}, exit.Failed, 1, ""},
		{"unreadable read", "queue get q", []reply{{status: 200, body: "[]"}}, exit.Failed, 1, "did not come from spoolraft"},
		{"bad fault", "faults add 418", []reply{refusal(400, "")}, exit.Refused, 1, "The server says so"},
		{"no faults here", "faults add drop", []reply{refusal(404, "")}, exit.Refused, 1, "started without --faults"},
		{"no faults to list", "faults list", []reply{refusal(404, "")}, exit.Refused, 1, "started without --faults"},
		{"no such fault", "faults clear 1 2", []reply{{status: 204}, refusal(404, "rule_not_found")}, exit.Unknown, 2, "rule_not_found"},
		{"program without a time limit", "faults check q --sent - --attempt-timeout 20s", []reply{waitedOut(30_000), {status: 204}, {status: 200, body: `{"items":[]}`}}, exit.Failed, 3, "waited 30s for a response, longer than --attempt-timeout (20s)"},
		{"mistyped queue", "send Jbos x", []reply{noQueueReply("Jbos"), {status: 200, body: `{"items":[],"next":"a"}`}, {status: 200, body: `{"items":[` + queueJSON + `]}`}}, exit.Refused, 3, "Did you mean jobs?"},
		{"another queue", "send emails x", []reply{noQueueReply("emails"), {status: 200, body: `{"items":[` + queueJSON + `]}`}}, exit.Refused, 2, "(queue_not_found)\n"},
		{"mistyped queue, and no scope to list them", "send jbos x", []reply{noQueueReply("jbos"), refusal(403, "missing_scope")}, exit.Refused, 2, "(queue_not_found)\n"},
		{"lost fault", "faults add drop", []reply{{drop: true}}, exit.Unknown, 1, "lost"},
		{"lost create", "queue create q", []reply{{drop: true}}, exit.Unknown, 1, "lost"},

		{"keyed, unconfirmed, then stored", "send q x --dedup-key k", []reply{refusal(500, "operation_unconfirmed"), sentAs(200)}, exit.Done, 2, "sending again with the same key"},
		{"keyed, lost, then stored", "send q x --dedup-hash 00112233445566778899aabbccddeeff", []reply{{drop: true}, sentAs(201)}, exit.Done, 2, "sending again"},
		{"keyed, no leader, then stored", "send q x --dedup-key k", []reply{refusal(503, ""), sentAs(201)}, exit.Done, 2, "sending again"},
		{"keyed, in flight, then stored", "send q x --dedup-key k", []reply{refusal(409, "dedup_in_flight"), sentAs(200)}, exit.Done, 2, "dedup_in_flight"},
		{"keyed, refused", "send q x --dedup-key k", []reply{refusal(404, "queue_not_found")}, exit.Refused, 1, "queue_not_found"},
		{"keyed, unconfirmed, then refused", "send q x --dedup-key k", []reply{refusal(500, "operation_unconfirmed"), refusal(507, "spool_full")}, exit.Unknown, 2, "Gave up after 2 attempts"},
		{"keyed, time over", "send q x --dedup-key k --retry-for 1", []reply{{status: 503, header: map[string]string{"Retry-After": "60"}, body: `{"message":"The server says so."}`}}, exit.Refused, 1, "The server says so"},
		{"keyed, no retry", "send q x --dedup-key k --retry-for 0", []reply{refusal(500, "operation_unconfirmed")}, exit.Unknown, 1, "same key"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, requests := run(t, "", strings.Fields(tt.args), tt.replies...)
			if got.code != tt.code {
				t.Errorf("exit code %d, want %d; stderr %q", got.code, tt.code, got.stderr)
			}
			if tt.requests >= 0 && len(requests) != tt.requests {
				t.Errorf("%d requests, want %d", len(requests), tt.requests)
			}
			if !strings.Contains(got.stderr, tt.stderr) {
				t.Errorf("stderr %q lacks %q", got.stderr, tt.stderr)
			}
			if strings.Contains(got.stderr, "secret") {
				t.Errorf("stderr %q tells the key", got.stderr)
			}
		})
	}
}

// An invalid command line prints one line on standard error, exits with code 2, and sends no
// request.
func TestUsage(t *testing.T) {
	tests := []struct{ name, args, stderr string }{
		{"unknown command", "sned q x", `unknown command "sned" for "spoolraft" (did you mean send?)`},
		{"command of another queue", "produce q x", "did you mean send?"},
		{"command of a group", "purge q", "did you mean queue purge?"},
		{"unknown queue command", "queue make q", `unknown command "make"`},
		{"unknown flag", "send q x --dedup k", "unknown flag: --dedup (did you mean --dedup-hash or --dedup-key?)"},
		{"separator without raw", "recv q --separator x", "for --raw"},
		{"follow and count", "recv q --follow --count 2", "not both"},
		{"lines and a batch", "send q --lines --batch", "not both"},
		{"lines and a payload", "send q x --lines", "standard input"},
		{"a delay for a batch", "send q --batch --delay 1", "in each item"},
		{"handles of many", "send q --lines --handle", "--json"},
		{"peek at none", "peek q --count 0", "at least 1"},
		{"peek at all and some", "peek q --all --count 2", "not both"},
		{"no such context", "stats --context nowhere", "context list"},
		{"two addresses", "stats --context a --api " + parts.RefusingURL(t), "not both"},
		{"no queue", "send", "spoolraft send QUEUE [PAYLOAD]"},
		{"too many", "ack a b", "spoolraft ack LEASE"},
		{"payload twice", "send q x --file f", "not both"},
		{"two keys", "send q x --dedup-key k --dedup-hash 00112233445566778899aabbccddeeff", "not both"},
		{"empty key", "send q x --dedup-key=", "--dedup-key must"},
		{"short hash", "send q x --dedup-hash 00", "32 hex digits"},
		{"bad delay", "send q x --delay 1.5s", "whole seconds"},
		{"negative delay", "send q x --delay -1s", "whole seconds"},
		{"long wait", "recv q --wait 61", "at most 60s"},
		{"no count", "recv q --count 0", "at least 1"},
		{"raw without ack", "recv q --raw", "--ack"},
		{"delete both ways", "queue delete q --force --drain", "--force"},
		{"update nothing", "queue update q", "nothing to change"},
		{"odd rate", "queue create q --recv-rate-limit 5", "MICROSECONDS:BURST"},
		{"discard nothing", "discard", "either a lease or --handle"},
		{"discard both", "discard l --handle h", "either a lease or --handle"},
		{"repeatable by handle", "discard --handle h --repeatable", "requires a lease"},
		{"attribute without a value", "send q x --attribute a", "NAME=VALUE"},
		{"attribute without a name", "send q x --attribute =b", "attribute"},
		{"attribute twice", "send q x --attribute a=1 --attribute a=2", "twice"},
		{"group that is not ASCII", "send q x --group für", "group"},
		{"a group for a batch", "send q --batch --group g", "in each item"},
		{"no lease length", "recv q --lease 0", "at least 1s"},
		{"no renewal", "renew l --lease 0", "at least 1s"},
		{"more of a group than in all", "recv q --per-group 2", "--count"},
		{"one key for many receives", "recv q --follow --receive-key k", "one request"},
		{"shrinking backoff", "queue create q --retry-backoff 5m:1s", "INITIAL:MAX"},
		{"dead letters both ways", "queue update q --dead-letter-queue d --no-dead-letter-queue", "no-dead-letter-queue"},
		{"no rate", "queue redrive q --per-second 0", "at least 1"},
		{"no fault", "faults add", "spoolraft faults add FAULT"},
		{"odd probability", "faults add drop --probability 2", "--probability must be"},
		{"no fault count", "faults add drop --count 0", "--count must be"},
		{"short delay", "faults add delay --delay 1us", "--delay must be"},
		{"no delay", "faults add delay", "needs --delay"},
		{"delayed drop", "faults add drop --delay 1s", "needs --delay"},
		{"no time to refuse for", "faults add refuse", "needs --for"},
		{"faults of a spool", "faults list --spool default", "unknown flag"},
		{"no directory", "debug log", "spoolraft debug log DIR"},
		{"odd range", "debug log d --from 5 --to 4", "--from is above --to"},
		{"odd api", "stats --api localhost:8080", "must look like"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, requests := run(t, "", strings.Fields(tt.args), sentAs(201))
			if got.code != exit.Usage || got.stdout != "" || len(requests) != 0 {
				t.Errorf("exit code %d, stdout %q, %d requests", got.code, got.stdout, len(requests))
			}
			if !strings.Contains(got.stderr, tt.stderr) || strings.Count(got.stderr, "\n") != 1 {
				t.Errorf("stderr %q, want one line with %q", got.stderr, tt.stderr)
			}
		})
	}
}

// No command may treat an empty value, such as an unset shell variable, as a request to act on everything.
func TestEmptyValuesAreRejected(t *testing.T) {
	f := &fake{t: t, replies: []reply{{status: 204}}}
	t.Setenv("SPOOLER_API", newServer(t, f))
	t.Setenv("SPOOLER_KEY", "k")
	t.Chdir(t.TempDir())
	tried := 0
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			walk(sub)
		}
		args := strings.Fields(c.CommandPath())[1:]
		for n := len(args); c.ValidateArgs(args[n:]) != nil && len(args) < n+2; {
			args = append(args, "x")
		}
		c.Flags().VisitAll(func(flag *pflag.Flag) {
			if slices.Contains(emptyFlags, flag.Name) {
				return
			}
			tried++
			if got := runAlone("", append(args, "--"+flag.Name+"=")); got.code != exit.Usage || len(f.requests()) > 0 {
				t.Fatalf("%v with an empty --%s: %+v after %d requests", args, flag.Name, got, len(f.requests()))
			}
		})
	}
	walk(newRoot())
	if got := runAlone("", []string{"stats", ""}); got.code != exit.Usage || tried < 300 {
		t.Errorf("tried %d flags, and an empty argument gave %+v", tried, got)
	}
}

func TestNoKey(t *testing.T) {
	t.Setenv("SPOOLER_KEY", "")
	if got := runAlone("", []string{"stats"}); got.code != exit.Usage || !strings.Contains(got.stderr, "SPOOLER_KEY") {
		t.Errorf("exit code %d, stderr %q", got.code, got.stderr)
	}
}

// A command fails over to the next node only if repeating the request cannot apply a change twice.
func TestSeveralNodes(t *testing.T) {
	t.Setenv("SPOOLER_KEY", "k")
	for _, tt := range []struct {
		args             string
		first            reply
		code, one, other int
	}{
		{"send q x", refusal(503, ""), exit.Done, 1, 1},
		{"send q x", sentAs(201), exit.Done, 1, 0},
		{"send q x", reply{drop: true}, exit.Unknown, 1, 0},
		{"send q x", refusal(507, "spool_full"), exit.Refused, 1, 0},
		{"send q x --dedup-key k --retry-for 0", reply{drop: true}, exit.Unknown, 1, 0},
		{"send q x --dedup-key k", reply{drop: true}, exit.Done, 1, 1},
	} {
		one, other := &fake{t: t, replies: []reply{tt.first}}, &fake{t: t, replies: []reply{sentAs(201)}}
		t.Setenv("SPOOLER_API", strings.Join([]string{parts.RefusingURL(t), newServer(t, one), newServer(t, other)}, ","))
		got := runAlone("", strings.Fields(tt.args))
		if got.code != tt.code || len(one.requests()) != tt.one || len(other.requests()) != tt.other {
			t.Errorf("%s, first %+v: exit code %d after %d and %d requests, stderr %q", tt.args, tt.first, got.code, len(one.requests()), len(other.requests()), got.stderr)
		}
	}
}

func TestUnreachable(t *testing.T) {
	api := parts.RefusingURL(t)
	got := runAlone("", []string{"send", "q", "x", "--key", "k", "--api", api})
	if got.code != exit.Failed || strings.Contains(got.stderr, "attempts") || !strings.Contains(got.stderr, "nothing happened") {
		t.Errorf("exit code %d, stderr %q", got.code, got.stderr)
	}
}

func TestPayloadFromFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "payload")
	if err := os.WriteFile(path, []byte("\x00from a file\xff"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, requests := run(t, "not this", []string{"send", "q", "--file", path}, sentAs(201))
	if got.code != exit.Done || requests[0].body != "\x00from a file\xff" {
		t.Errorf("exit code %d, sent %q", got.code, requests[0].body)
	}
	got, requests = run(t, "", []string{"send", "q", "--file", path + "x"}, sentAs(201))
	if got.code != exit.Failed || len(requests) != 0 || !strings.Contains(got.stderr, "nothing was sent") {
		t.Errorf("missing file: exit code %d, stderr %q", got.code, got.stderr)
	}
}

// A message that cannot be printed is released, not acknowledged.
func TestUnwritableOutput(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("this test needs Linux:", err)
	}
	defer full.Close()
	f := &fake{t: t, replies: []reply{leased("x"), refusal(403, "missing_scope")}}
	server := newServer(t, f)
	t.Setenv("SPOOLER_KEY", "k")
	var stderr strings.Builder
	code := Run(t.Context(), []string{"recv", "q", "--ack", "--api", server}, strings.NewReader(""), full, &stderr)
	if code != exit.Unknown || len(f.requests()) != 2 || !strings.Contains(stderr.String(), "could not release") {
		t.Errorf("exit code %d after %d requests, stderr %q", code, len(f.requests()), stderr.String())
	}
}

// Every command has a description and an example.
func TestHelp(t *testing.T) {
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		if c.Short == "" || c.Example == "" {
			t.Errorf("%s lacks a short text or an example", c.CommandPath())
		}
		for _, sub := range c.Commands() {
			if sub.Name() != "help" && sub.Name() != "completion" {
				walk(sub)
			}
		}
		if got := runAlone("", append(strings.Fields(c.CommandPath())[1:], "--help")); got.code != exit.Done || got.stdout == "" {
			t.Errorf("%s --help: exit code %d", c.CommandPath(), got.code)
		}
	}
	walk(newRoot())
}
