package channel_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
)

// TestStepsWithSecrets checks that steps send secrets, and that errors never reveal them.
func TestStepsWithSecrets(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_A", "a b/c")
	r := newRig(t, `"steps": [{"http": {"url": "http://server/${SPOOLRAFT_SECRET_A}?k=${HOME}", "headers": {"Authorization": "Bearer ${SPOOLRAFT_SECRET_A}"}}}]`)
	r.server = func(q *http.Request) (int, string) { return 200, q.URL.String() + " " + q.Header.Get("Authorization") }
	if got := r.ok(keyed()); got != "http://server/a%20b%2Fc?k=${HOME} Bearer a b/c" {
		t.Errorf("it was sent to %s", got)
	}

	r.env.HTTP = &http.Client{Transport: unreachable{}}
	if _, err := r.channels["in"].Deliver(t.Context(), keyed()); err == nil || strings.Contains(err.Error(), "a%20b") {
		t.Errorf("the error is %v", err)
	}
	r.add("in", `"steps": [{"http": {"url": "http://server/", "headers": {"X-Token": "${SPOOLRAFT_SECRET_NONE}"}}}]`)
	_, err := r.channels["in"].Deliver(t.Context(), keyed())
	if outcome, _ := channel.OutcomeOf(err); outcome != channel.RefusedForNow || !strings.Contains(err.Error(), "SPOOLRAFT_SECRET_NONE") {
		t.Errorf("without the variable: %v, %v", outcome, err)
	}
}

func TestLiteralSecrets(t *testing.T) {
	for step, path := range map[string]string{
		`"url": "http://s/", "headers": {"Authorization": "Bearer x"}`:                        "$.steps[0].http.headers.Authorization",
		`"url": "http://s/", "headers": {"x-api-key": "x"}`:                                   "$.steps[0].http.headers.x-api-key",
		`"url": "http://u:p@s/"`:                                                              "$.steps[0].http.url",
		`"url": "http://s/?a=b&access_token=x"`:                                               "$.steps[0].http.url",
		`"url": "http://s/", "headers": {"Authorization": "Bearer ${SPOOLRAFT_SECRET_A}"}`:    "",
		`"url": "http://s/?token=${SPOOLRAFT_SECRET_A}", "headers": {"Idempotency-Key": "x"}`: "",
	} {
		c, err := channel.Parse([]byte(`{"steps": [{"http": {` + step + `}}]}`))
		if err != nil {
			t.Errorf("%s: %v", step, err) // Only WrittenSecret rejects a literal secret. Parse must accept it, so that an already stored channel that has one keeps working.
			continue
		}
		if wrong := c.WrittenSecret(); path == "" && wrong != nil || path != "" && (wrong == nil || wrong.Path != path) {
			t.Errorf("%s: %v, want %q", step, wrong, path)
		}
	}
}
