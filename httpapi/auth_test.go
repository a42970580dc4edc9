package httpapi

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const testKeys = `
# who may do what
all-key name=everything
send-key scopes=send
recv-key scopes=receive   name=worker # the night shift
read-key scopes=read
admin-key scopes=admin
both-key scopes=send,receive
old-key blocked scopes=send name=old
`

func parseTestKeys(t testing.TB) *Keys {
	t.Helper()
	keys, err := ParseKeys(strings.NewReader(testKeys))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestParseKeysRefuses(t *testing.T) {
	tests := []struct{ name, file, want string }{
		{"nothing", "", "no API keys"},
		{"comments only", "# a\n\n  # b\n", "no API keys"},
		{"unknown word", "k1\nk2 admin", "line 2: word 2"},
		{"later word", "k1 blocked scopes=send nam=x", "line 1: word 4"},
		{"unknown scope", "k1 scopes=send,write", "line 1: scopes="},
		{"empty scopes", "k1 scopes=", "line 1: scopes="},
		{"empty name", "k1 name=", "line 1: name="},
		{"long name", "k1 name=" + strings.Repeat("n", 65), "line 1: name="},
		{"key twice", "k1\n\nk1 blocked", "line 3: this key"},
		{"scopes twice", "k1 scopes=send scopes=read", "line 1: word 3"},
		{"blocked twice", "k1 blocked blocked", "line 1: word 3"},
		{"blocked with a value", "k1 blocked=no", "line 1: word 2"},
		{"long key", strings.Repeat("k", 257), "line 1: a key"},
		{"key with other letters", "k\u00e9y", "line 1: a key"},
		{"control character", "k\x01", "line 1: a key"},
		{"short digest", "sha256:00", "line 1: sha256:"},
		{"odd digest", "sha256:" + strings.Repeat("x", 64), "line 1: sha256:"},
		{"odd spool", "k1 spools=a,,b", "line 1: spools="},
		{"key and its digest", "k1\nsha256:6AB9f1eb8f7d3388f4f9d586f66e99fd54080df2c446f0e58668b09c08a16dd0", "line 2: this key"},
		{"options that were wrapped", "sha256:" + someDigest + "\nscopes=send name=shop", "line 2: the line begins with an option"},
		{"blocked that was wrapped", "k1\nblocked", "line 2: the line begins with an option"},
		{"Blocked that was wrapped", "k1\n\tBlocked", "line 2: the line begins with an option"},
		{"digest that was wrapped", "sha256:" + someDigest[:40] + "\n" + someDigest[40:], "line 1: sha256:"},
		{"no line end between two files", "k1sha256:" + someDigest + " scopes=send", "line 1: the first word does not look like a key"},
		{"quotes", `"k1"`, "line 1: the first word does not look like a key"},
		{"quotes in a list", `"k1",`, "line 1: the first word does not look like a key"},
		{"a bracket", "[\n", "line 1: the first word does not look like a key"},
		{"a section", "[keys]\nk1", "line 1: the first word does not look like a key"},
		{"a rule", "k1\n---\n", "line 2: the first word does not look like a key"},
		{"a colon", "k1: scopes=send", "line 1: the first word does not look like a key"},
		{"options behind a comma", "k1,scopes=send", "line 1: the first word does not look like a key"},
		{"blocked behind a semicolon", "k1;blocked", "line 1: the first word does not look like a key"},
		{"options behind a name", "k1 name=ops,scopes=send", "line 1: name= is followed"},
		{"a row of a spreadsheet", "k1,send,shop", "line 1: the first word does not look like a key"},
		{"empty columns", "k1,,,", "line 1: the first word does not look like a key"},
		{"a row in quotes", `"k1 scopes=send,read name=shop"`, "line 1: the first word does not look like a key"},
		{"rich text", `{\rtf1\ansi\ansicpg1252`, "line 1: the first word does not look like a key"},
		{"a page", "<p>k1</p>", "line 1: the first word does not look like a key"},
		{"a variable", "SPOOLER_KEY=k1", "line 1: the first word does not look like a key"},
		{"a colon behind a digest's name", "sha256:\n" + someDigest, "line 1: the first word does not look like a key"},
		{"a bare digest", "ops\n" + someDigest + " scopes=send", "line 2: 64 hexadecimal digits"},
		{"endless line", "k1\n" + strings.Repeat("x", 1<<17), "line 2: the line is too long"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := ParseKeys(strings.NewReader(test.file))
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Fatalf("error %v, want %q", err, test.want)
			}
			if strings.Contains(err.Error(), "k1") {
				t.Fatalf("the error quotes a key: %v", err)
			}
		})
	}
}

// someDigest is of the key "ops".
const someDigest = "a92c36e66a25ee99ff862faa8e87987be6c7cd13c3ee661c400a45b0f1e3b132"

// TestParseKeysAccepts has what users choose as keys, and how editors save them.
func TestParseKeysAccepts(t *testing.T) {
	for file, key := range map[string]string{
		strings.Repeat("k", 256):                   "",
		"!~@#:/+= name=a.b/c\n#k\n":                "!~@#:/+=",
		"ops scopes=send\r\n":                      "ops",
		"shop:3f9c2a71":                            "",
		"\r\n\tops\tscopes=send\tname=ops\r\n":     "ops",
		"SHA256:" + strings.ToUpper(someDigest):    "ops",
		"blocked-shop":                             "",
		"scopes":                                   "",
		"keys/of=the\"shop":                        "",
		"Zm9vYmFya2V5Zm9vYmFya2V5Zm9vYmFya2V5PQ==": "",
		"p4$$'w0rd!;":                              "",
	} {
		keys, err := ParseKeys(strings.NewReader(file))
		if err != nil {
			t.Errorf("%q: %v", file, err)
			continue
		}
		if key == "" {
			key = file
		}
		if set := *keys.now.Load(); len(set) != 1 || set[sha256.Sum256([]byte(key))] == nil {
			t.Errorf("%q gives another key than %q", file, key)
		}
	}
}

// TestReloadKeys: after a mistake the keys are as they were, and what was a key stays one.
func TestReloadKeys(t *testing.T) {
	const long, digits, other = "a-key-nobody-guesses\n", someDigest + "\n", "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" + "\n"
	keys := new(Keys)
	for _, step := range []struct {
		text      string
		lenient   bool
		ok, doubt bool
		keys      int
	}{
		{long, false, true, false, 1},
		{long + "what now", false, false, false, 1},
		{long + "scopes=send\n", false, false, false, 1},
		{long + digits, false, false, false, 1},
		{long + digits, true, true, true, 2},
		{long + digits + "sha256:" + someDigest, false, true, true, 3},
		{long + digits + other, false, false, false, 3},
		{long + "scopes=send\n-----\n", true, true, true, 1},
		{long + "(key-with-punctuation name=ops,scopes=send\nshop,key,that,looks,like,columns", true, true, true, 3},
		{long + "(key-with-punctuation", false, true, true, 2},
		{"# a comment that an editor\nwrapped\n", false, true, true, 1},
	} {
		doubt, err := keys.Reload(strings.NewReader(step.text), step.lenient)
		if (err == nil) != step.ok || (doubt != "") != step.doubt || len(*keys.now.Load()) != step.keys || strings.Contains(doubt, someDigest) {
			t.Errorf("%q: %v, %q, %d keys", step.text, err, doubt, len(*keys.now.Load()))
		}
	}
}

func TestAuthorization(t *testing.T) {
	s := newTestServer(t, &fakeBroker{}, func(c *Config) { c.AnyKey, c.Keys = false, parseTestKeys(t) })
	tests := []struct {
		name   string
		values []string
		status int
	}{
		{"a key", []string{"Bearer all-key"}, 201},
		{"scheme in another case", []string{"bEARER all-key"}, 201},
		{"more spaces", []string{"Bearer   all-key"}, 201},
		{"no header", nil, 401},
		{"no API keys", []string{"Bearer"}, 401},
		{"empty key", []string{"Bearer  "}, 401},
		{"no scheme", []string{"all-key"}, 401},
		{"another scheme", []string{"Basic all-key"}, 401},
		{"unknown key", []string{"Bearer all-keys"}, 401},
		{"key in another case", []string{"Bearer ALL-KEY"}, 401},
		{"two keys in one", []string{"Bearer all-key all-key"}, 401},
		{"two headers", []string{"Bearer all-key", "Bearer all-key"}, 401},
		{"a comment's word", []string{"Bearer #"}, 401},
		{"other letters", []string{"Bearer \xff\xfe"}, 401},
		{"blocked", []string{"Bearer old-key"}, 403},
		{"without the scope", []string{"Bearer read-key"}, 403},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var h header
			for _, v := range test.values {
				h = append(h, "Authorization", v)
			}
			if h == nil {
				h = header{"Authorization", ""}
			}
			w := do(s, "POST", testQueue+"/send", "x", h...)
			if test.status == 201 {
				wantStatus(t, w, 201)
				return
			}
			challenge := w.Header().Get("WWW-Authenticate")
			kind := map[int]string{401: "unauthenticated"}[test.status]
			if test.name == "blocked" {
				kind = "account_blocked"
			}
			wantProblem(t, w, test.status, kind)
			if (test.status == 401) != (challenge == "Bearer") {
				t.Errorf("WWW-Authenticate %q", challenge)
			}
		})
	}
}

// TestScopes tries every call with every key.
func TestScopes(t *testing.T) {
	s := newTestServer(t, &fakeBroker{err: fsm.ErrNotApplied}, func(c *Config) { c.AnyKey, c.Keys = false, parseTestKeys(t) })
	s.managed.broker = &fakeBroker{}
	keys := map[string]Scope{"all-key": AllScopes, "send-key": ScopeSend, "recv-key": ScopeReceive, "read-key": ScopeRead,
		"admin-key": ScopeAdmin, "both-key": ScopeSend | ScopeReceive}
	for i := range operations {
		op := &operations[i]
		if op.public {
			continue
		}
		target := example(op)
		for key, scopes := range keys {
			w := do(s, op.method, target, "", "Authorization", "Bearer "+key)
			if allowed := op.scope&^scopes == 0 || op.spools && scopes&ScopeAdmin != 0 || op.name == "job_get" && scopes&ScopeReceive != 0; allowed == (w.Code == 403) {
				t.Errorf("%s with %s: %d", op.name, key, w.Code)
			}
		}
		wantProblem(t, do(s, op.method, target, "", "Authorization", "Bearer old-key"), 403, "account_blocked")
		wantProblem(t, do(s, op.method, target, "", "Authorization", "Bearer nobody"), 401, "unauthenticated")
	}
	w := do(s, "POST", "/v1/spools/default/ack-and-send", "", "Authorization", "Bearer send-key")
	if got := wantProblem(t, w, 403, ""); !strings.Contains(got.Message, "the scope receive, which") {
		t.Errorf("the message does not name what is lacking: %s", got.Message)
	}
}

func TestAnyKey(t *testing.T) {
	s := newTestServer(t, &fakeBroker{})
	wantStatus(t, do(s, "POST", testQueue+"/send", "", "Authorization", "Bearer whatever"), 201)
	wantProblem(t, do(s, "POST", testQueue+"/send", "", "Authorization", ""), 401, "unauthenticated")
}
