package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func secretFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestALeakedKeyIsRevokedAndNeverRepeated(t *testing.T) {
	for _, leaked := range []string{client.NewKey(), "hunter2"} {
		stored := reply{status: 200, body: fmt.Sprintf(`{"items": [{"id": "0000000", "name": "other"}, {"id": %q, "name": "shop"}]}`, client.KeyID(leaked))}
		for _, args := range [][]string{{leaked}, {"--secret-file", "-"}, {"--secret-file", secretFile(t, "\ufeff"+leaked+"\r\n")}} {
			for code, replies := range map[int][]reply{
				exit.Done:    {stored, {status: 204}},
				exit.Failed:  {{status: 200, body: `{"items": []}`}},
				exit.Refused: {stored, {status: 403, body: `{"message": "No."}`}},
			} {
				got, requests := run(t, leaked+"\n", append([]string{"key", "revoke"}, args...), replies...)
				seen := fmt.Sprint(got, requests)
				if got.code != code || strings.Contains(seen, leaked) || !strings.Contains(seen, client.KeyID(leaked)[:12]) {
					t.Errorf("%q: want the exit code %d, got %s", args, code, seen)
				}
			}
		}
	}
}

func TestAMistakenSecretIsNotRepeated(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	node := newServer(t, &fake{t: t})
	for _, line := range []string{
		"key revoke --secret-file", "context set a --api " + node + " --key-file", "work q --url-file", "work q --url " + node + " --header-file",
	} {
		for _, path := range []string{"hunter2", "", secretFile(t, "\n"), secretFile(t, "hunter2\nhunter2")} {
			got, _ := run(t, "", append(strings.Fields(line), path))
			if got.code != exit.Usage || strings.Contains(fmt.Sprint(got), "hunter2") {
				t.Errorf("%s %q: %+v", line, path, got)
			}
		}
	}
}

func TestAContextTakesItsKeyFromStandardInput(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	got := runAlone("hunter2\n", []string{"context", "set", "a", "--api", newServer(t, &fake{t: t}), "--key-file", "-"})
	all, err := readContexts()
	if got.code != exit.Done || err != nil || all.Contexts["a"].Key != "hunter2" {
		t.Errorf("%+v saved %+v (%v)", got, all, err)
	}
}

func TestWorkTakesItsURLAndHeadersFromFiles(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("send q x")
	seen := make(chan string, 1)
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		seen <- strings.Join([]string{r.URL.RawQuery, r.Header.Get("Authorization"), r.Header.Get("A"), r.Header.Get("B")}, ", ")
	}))
	defer service.Close()
	args := s.args("work q --header B:2", "--url-file", secretFile(t, service.URL+"?code=c\n"), "--header-file", secretFile(t, "Authorization: Bearer t\r\n\r\nA: 1"))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	code := make(chan int, 1)
	go func() { code <- Run(ctx, args, nil, io.Discard, io.Discard) }()
	select {
	case got := <-seen:
		if got != "code=c, Bearer t, 1, 2" {
			t.Errorf("the service got %q", got)
		}
		stop()
		<-code
	case got := <-code:
		t.Errorf("the worker ended with the exit code %d", got)
	}
}
