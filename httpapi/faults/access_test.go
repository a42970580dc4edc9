package faults

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi"
)

// guarded is an injector in front of an API with several keys.
type guarded struct {
	t    *testing.T
	log  strings.Builder
	call func(key, method, path, body string, want int) string
}

func newGuarded(t *testing.T) *guarded {
	keys, err := httpapi.ParseKeys(strings.NewReader("boss name=boss\nshop spools=default name=shop\nbank spools=bank name=bank\nsender scopes=send name=sender\nlimited queues=orders\n"))
	if err != nil {
		t.Fatal(err)
	}
	g := &guarded{t: t}
	front := New(slog.New(slog.DiscardHandler)).Wrap(newAPI(t, &broker{}, func(c *httpapi.Config) {
		c.AnyKey, c.Keys, c.Logger = false, keys, slog.New(slog.NewJSONHandler(&g.log, nil))
	}))
	g.call = func(key, method, path, body string, want int) string {
		t.Helper()
		r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+key)
		if front.ServeHTTP(w, r); w.Code != want {
			t.Fatalf("%s: %s %s %s got %d %s, want %d", key, method, path, body, w.Code, w.Body, want)
		}
		return w.Body.String()
	}
	return g
}

func (g *guarded) wantRules(key string, want ...string) {
	g.t.Helper()
	var state stateJSON
	err := json.Unmarshal([]byte(g.call(key, "GET", rulesPath, "", 200)), &state)
	if err != nil || !slices.EqualFunc(state.Items, want, func(r ruleJSON, id string) bool { return r.ID == id }) {
		g.t.Errorf("%s sees %+v (%v), want the rules %v", key, state.Items, err, want)
	}
}

func TestAKeyOfOneSpoolCannotAffectAnother(t *testing.T) {
	g := newGuarded(t)
	for n, foreign := range []string{
		`{"fault":"503","spool":"bank"}`,
		`{"fault":"503"}`,
		`{"fault":"503","spool":"default","operation":"deliver"}`, // The operation belongs to no spool.
		`{"fault":"refuse","forMs":1,"spool":"default"}`,
	} {
		g.call("shop", "POST", rulesPath, foreign, 403)
		g.call("boss", "POST", rulesPath, foreign, 201)
		g.call("shop", "DELETE", fmt.Sprint(rulesPath, "/", n+1), "", 403)
		g.call("shop", "POST", fmt.Sprint(rulesPath, "/", n+1, "/end"), "", 403)
	}
	g.call("shop", "POST", rulesPath, `{"fault":"503","spool":"default"}`, 201)
	g.wantRules("shop", "5")
	g.wantRules("bank", "1")
	g.call("shop", "DELETE", rulesPath, "", 204)
	g.call("bank", "DELETE", rulesPath+"/1", "", 204)
	g.wantRules("boss", "2", "3", "4")
}

func TestALimitedKeyCannotAddARule(t *testing.T) {
	newGuarded(t).call("limited", "POST", rulesPath, `{"fault":"503"}`, 403)
}

func TestChangesOfRulesAreAudited(t *testing.T) {
	g := newGuarded(t)
	g.call("boss", "POST", rulesPath, `{"fault":"503","spool":"bank","queue":"orders"}`, 201)
	g.call("boss", "GET", rulesPath, "", 200)
	g.call("boss", "POST", rulesPath, `{}`, 400)
	g.call("nobody", "DELETE", rulesPath, "", 401)
	g.call("sender", "DELETE", rulesPath, "", 403)
	g.call("shop", "POST", rulesPath, `{"fault":"503","spool":"bank"}`, 403)
	g.call("bank", "DELETE", rulesPath+"/1", "", 204)
	g.call("boss", "DELETE", rulesPath, "", 204)
	const remote = `"remote":"192.0.2.1:1234"`
	want := []string{
		`"operation":"fault_add","status":201,"outcome":"ok",` + remote + `,"key":"boss","spool":"bank","queue":"orders","document":"1"}`,
		`"operation":"faults_clear","status":401,"outcome":"unauthenticated",` + remote + `,"refusedKey":"unknown"}`,
		`"operation":"faults_clear","status":403,"outcome":"forbidden",` + remote + `,"key":"sender"}`,
		`"operation":"fault_add","status":403,"outcome":"forbidden",` + remote + `,"key":"shop","spool":"bank"}`,
		`"operation":"fault_remove","status":204,"outcome":"ok",` + remote + `,"key":"bank","spool":"bank","queue":"orders","document":"1"}`,
		`"operation":"faults_clear","status":204,"outcome":"ok",` + remote + `,"key":"boss"}`,
	}
	isAudit := func(line, end string) bool {
		return strings.Contains(line, `"msg":"audit"`) && strings.HasSuffix(line, end)
	}
	if lines := strings.Split(strings.TrimSpace(g.log.String()), "\n"); !slices.EqualFunc(lines, want, isAudit) {
		t.Errorf("the log has\n%s\nwant\n%s", &g.log, strings.Join(want, "\n"))
	}
}
