package cli

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/httpapi"
)

// working runs a worker until the test ends.
func (s shell) working(line string, command ...string) {
	ended := make(chan int, 1)
	go func() { ended <- Run(s.t.Context(), append(s.args(line), command...), nil, io.Discard, io.Discard) }()
	s.t.Cleanup(func() {
		_ = s.api.DeleteQueue(context.Background(), "q", "") // This ends the long poll at once.
		<-ended
	})
}

func (s shell) printsExactly(line, want string) {
	s.t.Helper()
	if got := s.ok(line); got != want {
		s.t.Errorf("%s printed %.60q, want %q", line, got, want)
	}
}

func TestACommandsOutputIsItsResult(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.prints("queue create q --result-retention 1h --dedup-window 1h", "Result retention 1h")
	s.working("work q", "--", "sh", "-c", `case $(cat) in
		bad) echo partial; echo no such customer >&2; exit 65;;
		full) head -c 1048576 /dev/zero;;
		huge) head -c 3000000 /dev/zero;;
		*) printf 'row\n\377';;
	esac`)
	s.printsExactly("send q first --wait --dedup-key k", "row\n\xff")
	s.printsExactly("send q bad --wait --dedup-key k", "row\n\xff")
	s.printsExactly("find --dedup-key k --wait", "row\n\xff")
	s.prints("find 1-1 --wait --json", `"resultBase64":"cm93Cv8="`)
	s.exits(exit.NoResult, "message 1-2 failed: exit status 65: no such customer", "", "send q bad --wait")
	s.exits(exit.NoResult, "larger than the limit of 1048576 bytes", "", "send q huge --wait")
	if got := s.ok("send q full --wait"); got != string(make([]byte, 1<<20)) {
		t.Errorf("the largest result has %d bytes", len(got))
	}
}

func TestAFailedCommandsOutputIsPrinted(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --result-retention 1h")
	s.ok("send q job")
	printed, stdout := io.Pipe()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	go func() {
		defer stdout.Close()
		ended <- Run(ctx, append(s.args("work q"), "--", "sh", "-c", "echo why; exit 65"), nil, stdout, io.Discard)
	}()
	time.AfterFunc(time.Minute, stop)
	if line, err := bufio.NewReader(printed).ReadString('\n'); line != "why\n" {
		t.Errorf("work printed %q: %v", line, err)
	}
	stop()
	<-ended
}

func TestAServicesResponseIsItsResult(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --result-retention 1h --max-retries 0")
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch payload, _ := io.ReadAll(r.Body); string(payload) {
		case "cut":
			w.Header().Set("Content-Length", "100")
		case "huge":
			_, _ = w.Write(make([]byte, 1<<20))
		}
		_, _ = io.WriteString(w, "31 rows")
	}))
	defer service.Close()
	s.working("work q --url " + service.URL)
	s.printsExactly("send q x --wait", "31 rows")
	s.exits(exit.NoResult, "larger than the limit", "", "send q huge --wait")
	s.exits(exit.NoResult, "incomplete", "", "send q cut --wait")
}

func TestAWaitSaysHowToResume(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --result-retention 1h")
	s.exits(exit.Usage, "needs --wait", "", "send q x --wait-timeout 1s")
	s.exits(exit.Usage, "one message", "x\n", "send q --lines --wait")
	stopped := s.exits(exit.Unknown, `--wait" resumes the wait`, "", "send q x --wait --wait-timeout 1s")
	_, advice, _ := strings.Cut(stopped.stderr, `("spoolraft `)
	advice, _, _ = strings.Cut(advice, `" resumes`)
	if err := s.api.AckWithResult(t.Context(), s.lease("q"), "done"); err != nil {
		t.Fatal(err)
	}
	s.printsExactly(advice, "done")
	s.printsExactly("find 1-1 --wait", "done")
	s.exits(exit.Refused, "message_not_found", "", "find 1-2 --wait")
	s.ok("queue create plain")
	s.exits(exit.Unknown, "message 2-1 is stored", "", "send plain x --wait")
}

func TestFindTellsEndingsApart(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create dead")
	s.ok("queue create q --result-retention 1h --dedup-window 1h --dead-letter-queue dead")
	s.ok("send q a --tenant acme --dedup-key a")
	first := s.messages("recv q")[0]
	if err := s.api.Report(t.Context(), first.Lease, "50%"); err != nil {
		t.Fatal(err)
	}
	s.prints("find 2-1", "pending", "State running", "Progress 50%")
	s.ok("ack " + first.Lease)
	s.prints("find --dedup-key a", "State succeeded Queue q Tenant acme Attempts 1 Created", "Finished")
	s.prints("find "+first.StableID, "ID 2-1 State succeeded")
	if text := s.ok("find 2-1"); strings.Contains(text, "gone") {
		t.Errorf("a kept job is listed as gone:\n%s", text)
	}
	s.prints("find 2-1 --json", `"statuses":[{`, `"state":"succeeded"`)
	s.exits(exit.Failed, "already ended", "", "cancel 2-1")

	s.ok("send q b")
	s.lease("q")
	s.prints("cancel 2-2", "State cancelled")
	s.prints("cancel 2-2 --json", `"state":"cancelled"`)
	s.prints("find 2-2", "State cancelled")

	s.ok("send q c")
	s.ok("fail --reason declined " + s.lease("q"))
	s.await("dead", func(c client.Counts) bool { return c.Total == 1 })
	s.prints("find 2-3 --trail", "State failed", "Reason declined Next ID 1-1")

	s.prints("queue get q", "Results 3 kept")
	s.exits(exit.Done, "also removes the tenant's kept", "", "queue purge q --tenant acme")
	s.prints("queue get q", "Results 2 kept")
	s.exits(exit.NoResult, "is gone", "", "find 2-1 --wait")
	s.exits(exit.Done, "the kept results stay", "", "queue purge q")
	s.prints("queue get q", "Results 2 kept")
}

func TestResultsWithNarrowKeys(t *testing.T) {
	t.Parallel()
	keys, err := httpapi.ParseKeys(strings.NewReader("k\nproducer scopes=send\nreader scopes=read\n"))
	if err != nil {
		t.Fatal(err)
	}
	api, err := httpapi.New(httpapi.Config{Broker: readyNode(t), Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api)
	defer server.Close()
	as := func(key, line string, code int) string {
		t.Helper()
		got := runAlone("", append(strings.Fields(line), "--api", server.URL, "--key", key))
		if got.code != code {
			t.Fatalf("%s: %+v", line, got)
		}
		return got.stdout
	}
	as("k", "queue create q --result-retention 1h", exit.Done)
	_, token, _ := strings.Cut(as("producer", "send q x", exit.Done), "result token")
	if found := as("reader", "find 1-1", exit.Done); !strings.Contains(found, "visible") {
		t.Errorf("the reader found %q", found)
	}
	as("producer", "cancel "+token, exit.Done)
	as("producer", "find --wait "+token, exit.NoResult)
}

func TestApplyChecksTheRetentionOfResults(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("spool update default --max-retention 1m")
	s.refuses(queueFiles{"q": "resultRetentionSeconds: 61"}, "", "at most 60 seconds")
	s.applies(queueFiles{"q": "resultRetentionSeconds: 60"}, "", exit.Done)
	s.prints("queue get q", "Result retention 1m")
	s.refuses(queueFiles{"q": "resultRetentionSeconds: 61"}, "", "at most 60 seconds")
}
