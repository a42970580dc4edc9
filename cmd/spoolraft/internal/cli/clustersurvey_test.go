package cli

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/parts"
)

func TestStatusSpeaksForTheCluster(t *testing.T) {
	serve := func(status int, body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	untrusted := httptest.NewUnstartedServer(nil)
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	var (
		healthy  = serve(200, three.body)
		empty    = serve(200, `{"seenBy":"n4","warnings":["restore it, or run cluster bootstrap"]}`)
		cutOff   = serve(200, `{"clusterId":"c1","seenBy":"n3"}`)
		rejected = serve(200, `{"clusterId":"c1","seenBy":"n3","warnings":["certificate problem: n1 rejects n3"]}`)
		keyless  = serve(401, `{"kind":"unauthorized","message":"The key is unknown."}`)
		down     = parts.RefusingURL(t)
	)
	check := func(a, b string, code int, want string, flags ...string) {
		t.Helper()
		for _, addresses := range []string{a + "," + b, b + "," + a} {
			got := runAlone("", append([]string{"cluster", "status", "--key", "secret", "--api", addresses}, flags...))
			text := got.stdout + got.stderr
			misleads := strings.Contains(text, "bootstrap") || strings.Contains(text, "recovery") || strings.Contains(text, "Start the server")
			if got.code != code || !strings.Contains(text, want) || misleads {
				t.Errorf("got %+v, want exit code %d and %q", got, code, want)
			}
		}
	}
	for _, other := range []string{empty, cutOff, rejected, keyless, down, untrusted.URL} {
		check(other, healthy, exit.Done, " leads, 3 of 3")
		check(other, healthy, exit.Done, "votersWell", "--json")
	}
	check(empty, healthy, exit.Done, "n4 at "+empty+" is running, but has not joined")
	check(untrusted.URL, healthy, exit.Done, "rejects the API certificate at "+untrusted.URL)
	for _, other := range []string{empty, cutOff, down} {
		check(other, untrusted.URL, exit.Failed, "certificate")
		check(other, rejected, exit.Failed, "certificate problem: n1 rejects n3")
	}
}
