package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestKeys starts with one key in a file and uses it to create keys in the cluster. Each key is
// used at a different node from the one that created it.
func TestKeys(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "keys")
	create := func(env []string, args ...string) string {
		t.Helper()
		r := runCLI(t, env, append([]string{"key", "create"}, args...)...)
		if r.code != 0 || !strings.HasPrefix(r.stdout, "srk_") || strings.Count(r.stdout, "\n") != 1 {
			t.Fatalf("key create %v: %+v", args, r)
		}
		return strings.TrimSpace(r.stdout)
	}
	ops := create(nil, "ops", "--scopes", "admin", "--file", file)
	members := newCluster(t, "--insecure-any-key=false", "--keys", file)
	as := func(m *member, key string) []string {
		return []string{"SPOOLER_API=http://" + m.http, "SPOOLER_KEY=" + key}
	}
	must := func(env []string, args ...string) string {
		t.Helper()
		r := runCLI(t, env, args...)
		if r.code != 0 {
			t.Fatalf("%v: %+v", args, r)
		}
		return r.stdout
	}
	refused := func(env []string, args ...string) {
		t.Helper()
		if r := runCLI(t, env, args...); r.code != 4 {
			t.Errorf("%v: %+v, want it refused", args, r)
		}
	}
	must(as(members[0], ops), "queue", "create", "orders", "--dedup-window", "1h")
	shop := create(as(members[0], ops), "shop", "--scopes", "send", "--spools", "default")
	must(as(members[1], shop), "send", "orders", "a lamp", "--dedup-key", "lamp")
	refused(as(members[2], shop), "recv", "orders")
	refused(as(members[2], shop), "key", "list")
	refused(as(members[2], shop), "send", "orders", "a lamp", "--spool", "other")
	listed := regexp.MustCompile(`(?m)^[0-9a-f]{12}  shop +send +default +\S+ +\d{4}-`)
	await.UntilState(t, "the key is listed with its last use", func() (bool, string) {
		list := must(as(members[2], ops), "key", "list")
		return listed.MatchString(list), list
	})
	must(as(members[2], ops), "key", "revoke", "shop")
	await.UntilState(t, "the key is refused", func() (bool, string) {
		r := runCLI(t, as(members[1], shop), "send", "orders", "a lamp", "--dedup-key", "lamp")
		return r.code == 4, r.stderr
	})

	t.Log("the file is read again when it changes")
	late := create(nil, "late", "--scopes", "send", "--file", file)
	await.UntilState(t, "a new key of the file is taken", func() (bool, string) {
		r := runCLI(t, as(members[0], late), "send", "orders", "a lamp", "--dedup-key", "lamp")
		return r.code == 0, r.stderr
	})
	text, err := os.ReadFile(file)
	if err != nil || strings.Contains(string(text), ops) {
		t.Fatalf("the file holds a key: %s %v", text, err)
	}

	t.Log("as an editor of Windows saves it, and then with a line that it wrapped")
	save := func(text string) {
		t.Helper()
		var file16 []byte
		for _, u := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
			file16 = append(file16, byte(u), byte(u>>8))
		}
		if err := os.WriteFile(file, file16, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(string(text) + "from-windows scopes=send name=win\n")
	await.UntilState(t, "the key from Windows is taken", func() (bool, string) {
		r := runCLI(t, as(members[0], "from-windows"), "send", "orders", "a lamp", "--dedup-key", "lamp")
		return r.code == 0, r.stderr
	})
	save(string(text) + "from-windows\nscopes=send name=win\n")
	await.UntilState(t, "the wrapped line is named", func() (bool, string) {
		log := members[0].proc.stderr.String()
		return strings.Contains(log, "line 4: the line begins with an option"), tail(log)
	})
	refused(as(members[0], "from-windows"), "queue", "list")
	refused(as(members[0], "scopes=send"), "queue", "list")
	must(as(members[0], late), "send", "orders", "a lamp", "--dedup-key", "lamp")
}
