package cli

import (
	"context"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/typos"
)

// TestContexts checks which cluster and API key a command uses.
func TestContexts(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	t.Setenv("SPOOLER_API", "")
	t.Setenv("SPOOLER_KEY", "")
	test, production := &fake{t: t, replies: []reply{{status: 204}}}, &fake{t: t, replies: []reply{{status: 204}}}
	testAPI, productionAPI := newServer(t, test), newServer(t, production)
	must := func(line string) outcome {
		t.Helper()
		got := runAlone("", strings.Fields(line))
		if got.code != exit.Done {
			t.Fatalf("%s: %+v", line, got)
		}
		return got
	}
	must("context set test --api " + testAPI + " --key test-key --spool team-a")
	must("context set production --api " + productionAPI + " --key production-key")
	must("context use test")
	for _, tt := range []struct {
		args, api, key string // the command line, SPOOLER_API and SPOOLER_KEY
		to             *fake
		want           string // the expected request and its API key
	}{
		{"ack l", "", "", test, "POST /v1/spools/team-a/ack Bearer test-key"},
		{"ack l --spool b", "", "", test, "POST /v1/spools/b/ack Bearer test-key"},
		{"ack l", "", "other", test, "POST /v1/spools/team-a/ack Bearer other"},
		{"ack l --context production", testAPI, "other", production, "POST /v1/spools/default/ack Bearer production-key"},
		{"ack l", productionAPI, "other", production, "POST /v1/spools/default/ack Bearer other"},
		{"ack l --api " + productionAPI, "", "other", production, "POST /v1/spools/default/ack Bearer other"},
	} {
		t.Setenv("SPOOLER_API", tt.api)
		t.Setenv("SPOOLER_KEY", tt.key)
		must(tt.args)
		seen := tt.to.requests()
		if last := seen[len(seen)-1]; last.line+" "+last.header.Get("Authorization") != tt.want {
			t.Errorf("%+v: %s %s, want %s", tt, last.line, last.header.Get("Authorization"), tt.want)
		}
	}
	t.Setenv("SPOOLER_API", "")
	t.Setenv("SPOOLER_SPOOL", "inherited")
	for line, want := range map[string]string{
		"ack l": "inherited", "ack l --api " + testAPI: "inherited", "ack l --spool b": "b", "ack l --context test": "team-a",
	} {
		must(line)
		if seen := test.requests(); seen[len(seen)-1].line != "POST /v1/spools/"+want+"/ack" {
			t.Errorf("%s: %s, want the spool %s", line, seen[len(seen)-1].line, want)
		}
	}
	t.Setenv("SPOOLER_KEY", "")
	if got := runAlone("", []string{"ack", "l", "--api", productionAPI}); got.code != exit.Usage || !strings.Contains(got.stderr, "no API key") {
		t.Errorf("a context's key for another address: %+v", got)
	}
	for _, tt := range []struct{ api, spool, marked string }{
		{"", "", "test team-a " + testAPI},
		{testAPI, "", "test team-a " + testAPI},
		{strings.Replace(testAPI, "127.0.0.1", "LocalHost", 1), "", "test team-a " + testAPI},
		{"", "inherited", "- inherited " + testAPI},
		{productionAPI, "", "- default " + productionAPI},
	} {
		t.Setenv("SPOOLER_API", tt.api)
		t.Setenv("SPOOLER_SPOOL", tt.spool)
		list := strings.Join(strings.Fields(must("context list").stdout), " ")
		if strings.Count(list, "*") != 1 || !strings.Contains(list, "* "+tt.marked) || strings.Contains(list, "-key") {
			t.Errorf("%+v: the list is %s", tt, list)
		}
	}
	if got := must("context set production --api " + testAPI); !strings.Contains(got.stderr, "keeps its API key") {
		t.Errorf("a key went to a new address in silence: %+v", got)
	}
	for _, tt := range []struct {
		flags string
		want  savedContext
	}{
		{"--key rotated", savedContext{API: testAPI, Key: "rotated", Spool: "team-a"}},
		{"--spool b --api " + testAPI + "," + productionAPI, savedContext{API: testAPI + "," + productionAPI, Key: "rotated", Spool: "b"}},
		{"--replace --api " + testAPI, savedContext{API: testAPI}},
	} {
		must("context set test " + tt.flags)
		if all, err := readContexts(); err != nil || all.Contexts["test"] != tt.want {
			t.Errorf("after %s: %+v, %v", tt.flags, all, err)
		}
	}
	path, err := contextsPath()
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
		t.Errorf("the file with the keys is %v (%v)", info, err)
	}
	must("context delete test")
	if got := runAlone("", []string{"context", "use", "test"}); got.code != exit.Usage {
		t.Errorf("a context that is gone: %+v", got)
	}
}

// The current context applies to the addresses that it lists, and to no others.
func TestAContextAppliesToItsOwnAddresses(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	for _, name := range []string{"SPOOLER_API", "SPOOLER_KEY", "SPOOLER_SPOOL"} {
		t.Setenv(name, "")
	}
	var last atomic.Value
	start := func() *httptest.Server {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				last.Store(strings.Split(r.URL.Path, "/")[3] + " " + r.Header.Get("Authorization"))
			}
			if r.Method == http.MethodPut { // bench creates its queue.
				w.WriteHeader(http.StatusCreated)
				_, _ = io.WriteString(w, queueJSON)
				return
			}
			w.WriteHeader(http.StatusNoContent)
		}))
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.StartTLS()
		t.Cleanup(server.Close)
		return server
	}
	first, second, foreign := start(), start(), start() // The three servers have the same certificate.
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: first.Certificate().Raw}))
	all := savedContexts{Current: "c", Contexts: map[string]savedContext{"c": {API: first.URL + "," + second.URL, Key: "saved", Spool: "team", CA: ca}}}
	if err := all.write(); err != nil {
		t.Fatal(err)
	}
	const bench = "send --clients 1 --warmup 0s --duration 1h "
	for line, want := range map[string]string{
		"ack l --api " + second.URL + "/v1":             "team Bearer saved",
		"ack l --key own --api " + second.URL:           "team Bearer own",
		"ack l --key own --api " + foreign.URL:          "",
		"ack l --api " + second.URL + "," + foreign.URL: "",
	} {
		last.Store("")
		if got := runAlone("", strings.Fields(line)); last.Load() != want {
			t.Errorf("%s: the server saw %q, want %q: %+v", line, last.Load(), want, got)
		}
	}
	for _, target := range []string{"--context c", "--nodes " + second.URL} {
		last.Store("")
		ctx, cancel := context.WithCancel(t.Context())
		c, ended := benchCommand(), make(chan error, 1)
		c.SetArgs(strings.Fields(bench + target))
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		go func() { ended <- c.ExecuteContext(ctx) }()
		await.Until(t, "bench sends a message or ends", func() bool { return last.Load() != "" || len(ended) > 0 })
		cancel()
		if err := <-ended; last.Load() != "team Bearer saved" {
			t.Errorf("bench %s: the server saw %q: %v", target, last.Load(), err)
		}
	}
}

func TestEveryNearMissOfAVariableStopsACommand(t *testing.T) {
	f := &fake{t: t, replies: []reply{{status: 204}}}
	right := map[string]string{"SPOOLER_API": newServer(t, f), "SPOOLER_KEY": "k", "SPOOLER_SPOOL": "s", "SPOOLER_BACKUP_EVERY": "1h"}
	for name := range right {
		for _, typed := range typos.Of(name) {
			t.Run(typed, func(t *testing.T) {
				for other, value := range right {
					t.Setenv(other, value)
				}
				t.Setenv(name, "")
				t.Setenv(typed, right[name])
				line := []string{"ack", "l"}
				if name == "SPOOLER_BACKUP_EVERY" {
					line = []string{"backup", "confirm"}
				}
				if got := runAlone("", line); got.code != exit.Usage || !strings.Contains(got.stderr, typed+" would be ignored: rename it to "+name) {
					t.Errorf("%+v", got)
				}
			})
		}
	}
	if seen := f.requests(); len(seen) > 0 {
		t.Errorf("the server got %+v", seen)
	}
	t.Setenv("SPOOLRAFT_KEY", "the program's own variable")
	if got := runAlone("", []string{"ack", "l", "--key", "k", "--api", right["SPOOLER_API"]}); got.code != exit.Done {
		t.Errorf("%+v", got)
	}
}
