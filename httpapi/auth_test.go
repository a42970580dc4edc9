package httpapi

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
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

// TestScopes tries every operation with every key.
func TestScopes(t *testing.T) {
	s := newTestServer(t, &fakeBroker{err: fsm.ErrNotApplied}, func(c *Config) { c.AnyKey, c.Keys = false, parseTestKeys(t) })
	s.keys = apikey.NewStore(&fakeBroker{}, parseTestKeys(t), nil)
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
			if allowed := matrixPermits(t, op.name, scopes.String()); allowed == (w.Code == 403) {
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
