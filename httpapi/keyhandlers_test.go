package httpapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func idOf(key string) string {
	digest := sha256.Sum256([]byte(key))
	return hex.EncodeToString(digest[:])
}

func withKeys(t *testing.T) func(*Config) {
	return func(c *Config) { c.AnyKey, c.Keys = false, parseTestKeys(t) }
}

var asAdmin = []string{"Authorization", "Bearer admin-key"}

// TestManagedKeys creates, changes and revokes a key at one node, and uses it at another.
func TestManagedKeys(t *testing.T) {
	b := newLocalBroker()
	one, two := newTestServer(t, b, withKeys(t)), newTestServer(t, b, withKeys(t))
	wantStatus(t, do(one, "PUT", testQueue, "{}", asAdmin...), 201)
	mine := []string{"Authorization", "Bearer srk_mine"}
	path := "/v1/keys/" + idOf("srk_mine")
	wantProblem(t, do(two, "POST", testQueue+"/send", "x", mine...), 401, "unauthenticated")
	if got := fields(t, do(one, "PUT", path, `{"name": "shop", "scopes": ["receive", "send"], "spools": ["default"]}`, asAdmin...)); got["name"] != "shop" || got["id"] != idOf("srk_mine") {
		t.Errorf("made %v", got)
	}
	wantStatus(t, do(two, "POST", testQueue+"/send", "x", mine...), 201)
	wantProblem(t, do(two, "GET", testQueue, "", mine...), 403, "")
	wantProblem(t, do(two, "POST", "/v1/spools/other/queues/q/send", "x", mine...), 403, "")
	await.Until(t, "its use is noted", func() bool {
		return strings.Contains(do(one, "GET", "/v1/keys", "", asAdmin...).Body.String(), `"lastUsedAt":"`)
	})

	wantStatus(t, do(one, "PUT", path, `{"name": "shop", "scopes": ["read"]}`, asAdmin...), 200)
	wantStatus(t, do(two, "GET", testQueue, "", mine...), 200)
	wantProblem(t, do(two, "POST", testQueue+"/send", "x", mine...), 403, "")
	var list page[keyJSON]
	if err := json.Unmarshal(do(one, "GET", "/v1/keys", "", asAdmin...).Body.Bytes(), &list); err != nil || len(list.Items) != 1 {
		t.Fatalf("%+v, %v", list, err)
	}
	if k := list.Items[0]; k.Name != "shop" || k.Spools != nil || len(k.Scopes) != 1 || k.CreatedAt == "" || k.LastUsedAt == "" {
		t.Errorf("listed as %+v", k)
	}

	wantStatus(t, do(one, "DELETE", path, "", asAdmin...), 204)
	wantProblem(t, do(two, "GET", testQueue, "", mine...), 401, "unauthenticated")
	wantProblem(t, do(one, "DELETE", path, "", asAdmin...), 404, "key_not_found")
}

// TestKeyChangesDuringLongPoll checks that a long poll gets no message after its API key has lost the
// permission to receive.
func TestKeyChangesDuringLongPoll(t *testing.T) {
	for name, test := range map[string]struct {
		method, body string
		status       int
	}{
		"revoked":       {"DELETE", "", 401},
		"narrowed":      {"PUT", `{"name": "shop", "scopes": ["send"]}`, 403},
		"another spool": {"PUT", `{"name": "shop", "scopes": ["receive"], "spools": ["other"]}`, 403},
		"limited":       {"PUT", `{"name": "shop", "scopes": ["receive"], "queues": ["other"]}`, 503},
	} {
		t.Run(name, func(t *testing.T) {
			b := newLocalBroker()
			s := newTestServer(t, b, withKeys(t))
			wantStatus(t, do(s, "PUT", testQueue, "{}", asAdmin...), 201)
			wantStatus(t, do(s, "PUT", "/v1/spools/other", "{}", asAdmin...), 201)
			path := "/v1/keys/" + idOf("srk_mine")
			wantStatus(t, do(s, "PUT", path, `{"name": "shop", "scopes": ["receive"]}`, asAdmin...), 201)
			addr, _ := listen(t, s)
			got := start(t.Context(), "POST", "http://"+addr+testQueue+"/recv", "", "Authorization", "Bearer srk_mine")
			<-b.waiting
			if w := do(s, test.method, path, test.body, asAdmin...); w.Code >= 300 {
				t.Fatalf("%d %s", w.Code, w.Body)
			}
			b.apply(fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "orders", Payload: "secret"})
			if a := <-got; a.status != test.status || strings.Contains(a.body, "secret") {
				t.Errorf("%d %s %v, want %d", a.status, a.body, a.err, test.status)
			}
			if r := b.apply(fsm.Command{Op: fsm.OpReceive, Spool: "default", Queue: "orders"}); r.Payload != "secret" {
				t.Errorf("the message is not there for others: %+v", r)
			}
		})
	}
}

func TestAnIdleLongPollEndsWithItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLocalBroker()
		s, path, status := newTestServer(t, b, withKeys(t)), "/v1/keys/"+idOf("srk_mine"), make(chan int, 1)
		wantStatus(t, do(s, "PUT", testQueue, "{}", asAdmin...), 201)
		wantStatus(t, do(s, "PUT", path, `{"name": "shop", "scopes": ["receive"]}`, asAdmin...), 201)
		go func() {
			status <- do(s, "POST", testQueue+"/recv?waitSeconds=20", "", "Authorization", "Bearer srk_mine").Code
		}()
		<-b.waiting
		wantStatus(t, do(s, "DELETE", path, "", asAdmin...), 204)
		synctest.Wait()
		if waited, got := len(status) == 0, <-status; waited || got != 401 {
			t.Errorf("the poll got %d; it kept waiting after the revocation: %v", got, waited)
		}
	})
}

// withAdminKey configures a key file that contains only admin-key.
func withAdminKey(t *testing.T) func(*Config) {
	keys, err := ParseKeys(strings.NewReader("admin-key\n"))
	if err != nil {
		t.Fatal(err)
	}
	return func(c *Config) { c.AnyKey, c.Keys = false, keys }
}

// TestKeysOfFileAndCluster checks an API key that is both in a node's key file and stored in the cluster.
// The key may do only what both allow.
func TestKeysOfFileAndCluster(t *testing.T) {
	b := newLocalBroker()
	one, two := newTestServer(t, b, withAdminKey(t)), newTestServer(t, b, withKeys(t))
	wantStatus(t, do(one, "PUT", testQueue, "{}", asAdmin...), 201)
	both := []string{"Authorization", "Bearer both-key"} // The file lets this key send and receive.
	path := "/v1/keys/" + idOf("both-key")
	wantStatus(t, do(one, "PUT", path, `{"name": "both", "scopes": ["send", "read"], "spools": ["default"]}`, asAdmin...), 201)
	wantStatus(t, do(two, "POST", testQueue+"/send", "x", both...), 201)
	wantProblem(t, do(two, "POST", testQueue+"/recv", "", both...), 403, "")
	wantProblem(t, do(two, "GET", testQueue, "", both...), 403, "")
	wantProblem(t, do(two, "POST", "/v1/spools/other/queues/q/send", "x", both...), 403, "")

	wantStatus(t, do(one, "DELETE", path, "", asAdmin...), 204)
	wantProblem(t, do(two, "POST", testQueue+"/send", "x", both...), 401, "unauthenticated")
	wantProblem(t, do(two, "DELETE", path, "", asAdmin...), 404, "key_not_found")
	if list := do(one, "GET", "/v1/keys", "", asAdmin...).Body.String(); strings.Contains(list, "both") {
		t.Errorf("a revoked key is listed: %s", list)
	}
	wantStatus(t, do(two, "PUT", path, `{"name": "both", "scopes": ["send"]}`, asAdmin...), 201)
	wantStatus(t, do(one, "POST", testQueue+"/send", "x", both...), 201)
}

// TestRevokedKeysAreEvicted checks that a new key can take the place of a revoked one when the limit on
// stored keys is reached. A revoked key that is in a key file must stay, because it would otherwise become
// valid again.
func TestRevokedKeysAreEvicted(t *testing.T) {
	b := newLocalBroker()
	one, two := newTestServer(t, b, withAdminKey(t)), newTestServer(t, b, withKeys(t))
	make := func(key string) *httptest.ResponseRecorder {
		return do(one, "PUT", "/v1/keys/"+idOf(key), `{"name": "`+idOf(key)+`", "scopes": ["read"]}`, asAdmin...)
	}
	wantStatus(t, make("both-key"), 201)
	wantStatus(t, do(one, "DELETE", "/v1/keys/"+idOf("both-key"), "", asAdmin...), 204)
	refused := func() {
		t.Helper()
		wantProblem(t, do(two, "GET", "/v1/spools/default/queues", "", "Authorization", "Bearer both-key"), 401, "unauthenticated")
	}
	refused()
	await.Until(t, "it is known to be in a file", func() bool {
		a, _ := b.Read(t.Context(), apikey.ListQuery)
		return strings.Contains(a.Documents[0].Document, `"inFile":true`)
	})
	fill := func(scopes string) {
		for i := range fsm.MaxDocuments - 1 {
			b.apply(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: idOf(fmt.Sprint(i)), Payload: `{"name":"filler","scopes":[` + scopes + `]}`})
		}
	}
	fill("")
	wantStatus(t, make("another"), 201)
	refused()
	fill(`"read"`)
	wantProblem(t, make("one too many"), 403, "key_limit")
	refused()
}

// TestKeysEndWithTheirSpool checks that a key does not apply to a later spool with the same
// name.
func TestKeysEndWithTheirSpool(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	remake := func() {
		t.Helper()
		wantStatus(t, do(s, "PUT", "/v1/spools/team", "{}", asAdmin...), 201)
		wantStatus(t, do(s, "PUT", "/v1/spools/team/queues/q", "{}", asAdmin...), 201)
	}
	remake()
	for key, spools := range map[string]string{"srk_one": `["team"]`, "srk_twice": `["team", "team"]`, "srk_two": `["team", "default"]`, "srk_other": `["default"]`} {
		wantStatus(t, do(s, "PUT", "/v1/keys/"+idOf(key), `{"name": "`+key+`", "scopes": ["read"], "spools": `+spools+`}`, asAdmin...), 201)
	}
	look := func(key, spool string) int {
		return do(s, "GET", "/v1/spools/"+spool+"/queues", "", "Authorization", "Bearer "+key).Code
	}
	if got := look("srk_one", "team"); got != 200 {
		t.Fatalf("the key of the spool gets %d", got)
	}
	wantStatus(t, do(s, "PUT", "/v1/spools/team/topics/t", "{}", asAdmin...), 201)
	wantStatus(t, do(s, "DELETE", "/v1/spools/team", "", asAdmin...), 409)
	wantStatus(t, do(s, "DELETE", "/v1/spools/team/queues/q?mode=force", "", asAdmin...), 202)
	wantStatus(t, do(s, "DELETE", "/v1/spools/team", "", asAdmin...), 409)
	if got := look("srk_one", "team"); got != 200 {
		t.Errorf("after a refused delete the key of the spool gets %d", got)
	}
	wantStatus(t, do(s, "DELETE", "/v1/spools/team/topics/t", "", asAdmin...), 204)
	wantStatus(t, do(s, "DELETE", "/v1/spools/team", "", asAdmin...), 204)
	remake()
	for _, want := range []struct {
		key, spool string
		status     int
	}{{"srk_one", "team", 401}, {"srk_twice", "team", 401}, {"srk_two", "team", 403}, {"srk_two", "default", 200}, {"srk_other", "default", 200}} {
		if got := look(want.key, want.spool); got != want.status {
			t.Errorf("%s of %s gets %d, want %d", want.key, want.spool, got, want.status)
		}
	}
}

// revokingBackup is a fake cluster whose backup writes one piece, calls revoke to revoke the client's API
// key, and then writes a second piece.
type revokingBackup struct {
	fakeCluster
	revoke func()
}

func (b *revokingBackup) Backup(context.Context) (io.WriterTo, error) { return b, nil }

func (b *revokingBackup) WriteTo(w io.Writer) (int64, error) {
	n, err := io.WriteString(w, "first")
	b.revoke()
	if err == nil {
		_, err = io.WriteString(w, "second")
	}
	return int64(n), err
}

func TestBackupEndsWithItsKey(t *testing.T) {
	b := &revokingBackup{}
	s := newTestServer(t, newLocalBroker(), withKeys(t), func(c *Config) { c.Cluster = b })
	path := "/v1/keys/" + idOf("srk_mine")
	wantStatus(t, do(s, "PUT", path, `{"name": "backup", "scopes": ["admin"]}`, asAdmin...), 201)
	b.revoke = func() { wantStatus(t, do(s, "DELETE", path, "", asAdmin...), 204) }
	if got := do(s, "GET", "/v1/cluster/backup", "", "Authorization", "Bearer srk_mine").Body.String(); got != "first" {
		t.Errorf("it got %q", got)
	}
}

// TestAKeyOfALaterVersion checks that a key with an unknown field is rejected, because that
// field may be a restriction. The document must also stay unchanged.
func TestAKeyOfALaterVersion(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b, withKeys(t))
	const document = `{"name":"guest","scopes":["admin","read"],"createdAtMs":1,"expiresAtMs":2}`
	b.apply(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: idOf("guest"), Payload: document})
	wantProblem(t, do(s, "GET", "/v1/spools", "", "Authorization", "Bearer guest"), 401, "unauthenticated")
	wantStatus(t, do(s, "GET", "/v1/keys", "", asAdmin...), 200)
	a := b.machine.Read(b.nowMs, fsm.Query{Kind: fsm.QueryDocument, Document: fsm.APIKeyDocument, Name: idOf("guest")})
	if len(a.Documents) != 1 || a.Documents[0].Document != document {
		t.Errorf("it is kept as %+v", a.Documents)
	}
}

// TestAKeyCanReadItsPermissions checks that GET /v1/key needs no scope.
func TestAKeyCanReadItsPermissions(t *testing.T) {
	keys, err := ParseKeys(strings.NewReader("one scopes=receive,send spools=team-a name=shop\nall\nold blocked\n"))
	if err != nil {
		t.Fatal(err)
	}
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.AnyKey, c.Keys = false, keys })
	ask := func(key string) *httptest.ResponseRecorder {
		return do(s, "GET", "/v1/key", "", "Authorization", "Bearer "+key)
	}
	for key, want := range map[string]string{
		"one": `{"name":"shop","scopes":["send","receive"],"spools":["team-a"]}`,
		"all": `{"scopes":["send","receive","read","admin"]}`,
	} {
		if w := ask(key); w.Code != 200 || strings.TrimSpace(w.Body.String()) != want {
			t.Errorf("%s may do %d %s", key, w.Code, w.Body)
		}
	}
	wantProblem(t, ask("old"), 403, "account_blocked")
	wantProblem(t, ask("nobody"), 401, "unauthenticated")
}

func TestInvalidKeyRequests(t *testing.T) {
	s := newTestServer(t, newLocalBroker(), withKeys(t))
	good := "/v1/keys/" + idOf("k")
	for _, body := range []string{
		"", "{", "[]", "{}", `{"name": "n"}`, `{"scopes": ["send"]}`, `{"name": "n", "scopes": []}`, `{"name": "n", "scopes": ["write"]}`,
		`{"name": "a b", "scopes": ["send"]}`, `{"name": "n", "scopes": "send"}`, `{"name": "n", "scopes": [1]}`,
		`{"name": "n", "scopes": ["send"], "spools": []}`, `{"name": "n", "scopes": ["send"], "spools": ["a b"]}`,
		`{"name": "n", "scopes": ["send"], "scopes": ["admin"]}`, `{"name": "n", "Scopes": ["send"]}`,
	} {
		wantProblem(t, do(s, "PUT", good, body, asAdmin...), 400, "")
	}
	for _, id := range []string{"x", strings.ToUpper(idOf("k")), idOf("k")[1:]} {
		wantProblem(t, do(s, "DELETE", "/v1/keys/"+id, "", asAdmin...), 400, "")
	}
}

// TestUnknownKeysWithoutALeader expects 503 for an unknown key while there is no leader, because only the
// leader can tell whether the key was just created.
func TestUnknownKeysWithoutALeader(t *testing.T) {
	s := newTestServer(t, &fakeBroker{err: fsm.ErrNotApplied}, withKeys(t))
	wantProblem(t, do(s, "GET", testQueue, "", "Authorization", "Bearer nobody"), 503, "")
	if p := problemOfKeys(apikey.ErrBusy); p.status != 503 {
		t.Errorf("too many lookups get status %d", p.status)
	}
}

// TestKeysOfSpools checks that a restricted key cannot use other spools or cluster-wide
// endpoints.
func TestKeysOfSpools(t *testing.T) {
	keys, err := ParseKeys(strings.NewReader("tenant spools=default,a\n"))
	if err != nil {
		t.Fatal(err)
	}
	s := newTestServer(t, newLocalBroker(), func(c *Config) { c.AnyKey, c.Keys = false, keys })
	tenant := []string{"Authorization", "Bearer tenant"}
	wantStatus(t, do(s, "PUT", testQueue, "{}", tenant...), 201)
	wantProblem(t, do(s, "GET", "/v1/spools/a/stats", "", tenant...), 404, "spool_not_found")
	wantProblem(t, do(s, "GET", "/v1/spools/b/stats", "", tenant...), 403, "")
	wantProblem(t, do(s, "PATCH", "/v1/spools/default", `{"maxMessages": 0}`, tenant...), 403, "")
	for _, path := range []string{"/v1/cluster", "/v1/keys"} {
		wantProblem(t, do(s, "GET", path, "", tenant...), 403, "")
	}
}
