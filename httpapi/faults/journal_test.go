package faults

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// direct is an injector that a test calls without a connection.
type direct struct {
	*Injector
	front http.Handler
}

// newDirect returns an injector that keeps its rules in dir, or only in memory if dir is empty.
func newDirect(t *testing.T, api http.Handler, dir string) direct {
	i := New(slog.New(slog.DiscardHandler))
	if dir != "" {
		i.KeepIn(dir)
		t.Cleanup(i.saved.close)
	}
	return direct{i, i.Wrap(api)}
}

func (d direct) call(method, path, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer k")
	d.front.ServeHTTP(w, r)
	return w
}

// state returns the list of rules without the injector's own id.
func (d direct) state() string {
	return strings.Replace(d.call("GET", rulesPath, "").Body.String(), d.requestPrefix, "", 1)
}

// An injector that is abandoned and restored at random moments behaves like one that keeps running.
func TestRestartsChangeNothing(t *testing.T) {
	api := newAPI(t, &broker{})
	for seed := range uint64(3) {
		random, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
		steady, restarted := newDirect(t, api, ""), newDirect(t, api, dir)
		for step := range 400 {
			method, path, body := "POST", sendPath, "x"
			one := fmt.Sprint(rulesPath, "/", 1+random.Uint64N(steady.lastID+1))
			switch n := random.IntN(100); {
			case n < 4:
				restarted = newDirect(t, api, dir)
			case n < 5 && restarted.saved.file != nil:
				restarted.saved.appended = maxJournalBytes + 1
			case n < 15:
				fault := []string{`"503"`, `"500"`, `"502","count":3`, fmt.Sprintf(`"504","id":"%d"`, 1+random.IntN(30))}[random.IntN(4)]
				path, body = rulesPath, fmt.Sprintf(`{"fault":%s,"probability":0.3,"seed":%d}`, fault, step)
			case n < 20:
				method, path, body = "DELETE", one, ""
			case n < 23:
				path, body = one+"/end", ""
			case n < 24:
				method, path, body = "DELETE", rulesPath, ""
			}
			want, got := steady.call(method, path, body).Code, restarted.call(method, path, body).Code
			if got != want || restarted.state() != steady.state() {
				t.Fatalf("seed %d, step %d: %s %s got %d and left\n%swant %d and\n%s", seed, step, method, path, got, restarted.state(), want, steady.state())
			}
		}
	}
}

func TestADamagedJournalKeepsItsOtherRules(t *testing.T) {
	api, dir := newAPI(t, &broker{}), t.TempDir()
	const rule = `{"id":"%d","fault":%q,"probability":1,"seed":1}`
	text := fmt.Sprintf(rule+"\n\x00\x00\n"+rule+"\n"+rule+"\n"+`{"id":"4","fau`, 1, "503", 2, "unknown", 3, "500")
	if err := os.WriteFile(filepath.Join(dir, journalFile), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	newDirect(t, api, dir).call("POST", rulesPath, `{"fault":"502"}`)
	var faults []string
	for _, r := range newDirect(t, api, dir).rules {
		faults = append(faults, r.Fault)
	}
	if got := strings.Join(faults, " "); got != "503 500 502" {
		t.Errorf("the rules are %s", got)
	}
}

func TestRulesWorkWhileTheyCannotBeSaved(t *testing.T) {
	api, dir := newAPI(t, &broker{}), filepath.Join(t.TempDir(), "missing")
	d := newDirect(t, api, dir)
	d.call("POST", rulesPath, `{"fault":"503"}`)
	if got := d.call("POST", sendPath, "x").Code; got != 503 {
		t.Errorf("the send got %d", got)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	d.call("POST", sendPath, "x")
	if got := newDirect(t, api, dir).state(); got != d.state() {
		t.Errorf("restored %s, want %s", got, d.state())
	}
}

func TestARuleGetsTheIDThatItAsksForIfThatIsFree(t *testing.T) {
	d := newDirect(t, newAPI(t, &broker{}), "")
	for _, tt := range []struct{ asked, want string }{{`,"id":"7"`, "7"}, {`,"id":"7"`, "8"}, {`,"id":"3"`, "3"}, {"", "9"}, {`,"id":3`, ""}, {`,"id":"0"`, ""}} {
		var added ruleJSON
		body := d.call("POST", rulesPath, `{"fault":"503"`+tt.asked+`}`).Body
		if err := json.Unmarshal(body.Bytes(), &added); err != nil || added.ID != tt.want {
			t.Errorf("%s: got %s, want the id %q", tt.asked, body, tt.want)
		}
	}
}

func TestAnEndedRuleReleasesItsRequestsAndKeepsItsCounters(t *testing.T) {
	d := newDirect(t, newAPI(t, &broker{}), "")
	d.call("POST", rulesPath, `{"fault":"delay","delayMs":90000}`)
	status := make(chan int)
	go func() { status <- d.call("POST", sendPath, "x").Code }()
	for !strings.Contains(d.state(), `"injected":1`) {
		runtime.Gosched()
	}
	for range 2 {
		if got := d.call("POST", rulesPath+"/1/end", "").Code; got != 204 {
			t.Fatalf("ending the rule got %d", got)
		}
	}
	if held, later := <-status, d.call("POST", sendPath, "x").Code; held != 201 || later != 201 {
		t.Errorf("the sends got %d and %d", held, later)
	}
	if want := `"matched":1,"injected":1,"hiddenSuccesses":0,"ended":true,"keyless":1}`; !strings.Contains(d.state(), want) {
		t.Errorf("the rules are %s, want %s", d.state(), want)
	}
}
