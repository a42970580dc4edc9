package channel_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

func TestKeysInBodies(t *testing.T) {
	for _, c := range []struct {
		member, body, key string // key is "" if the delivery must be rejected
	}{
		{"$.id", `{"id": "evt_1"}`, "evt_1"},
		{"$.id", `{"data": {"id": 1}, "ID": 2, "id": 12345678901234567890123}`, "12345678901234567890123"},
		{"$.id", `{"id": 1, "id": -2}`, "-2"},
		{"$.data.object.id", `{"id": "no", "data": {"object": {"id": "\u0061"}}}`, "a"},
		{"$.entry[1].id", `{"entry": [{"id": "a"}, {"id": "b"}]}`, "b"},
		{"$[0][1]", `[[1, 2], [3]]`, "2"},
		{"$.entry[2].id", `{"entry": [{"id": "a"}, {"id": "b"}]}`, ""},
		{"$.id[0]", `{"id": "ab"}`, ""},
		{"$.id", `{}`, ""},
		{"$.id", ``, ""},
		{"$.id", `[{"id": 1}]`, ""},
		{"$.id", `{"id": 1} x`, ""},
		{"$.id", `{"id": null}`, ""},
		{"$.id", `{"id": 1.0}`, ""},
		{"$.id", `{"id": 1e3}`, ""},
		{"$.id", `{"id": true}`, ""},
		{"$.id", `{"id": {"id": 1}}`, ""},
		{"$.id", `{"id": ""}`, ""},
		{"$.id", `{"id": "` + strings.Repeat("k", 257) + `"}`, ""},
		{"$.data.id", `{"data": "id"}`, ""},
	} {
		r := newRig(t, `"deduplication": {"header": "`+c.member+`"}`, `"steps": [{"http": {"url": "http://server/", "key_header": "Key"}}]`)
		var sent string
		r.server = func(q *http.Request) (int, string) { sent = q.Header.Get("Key"); return 200, "" }
		for _, record := range []*channel.Record{nil, {Key: []byte("a record's own")}} {
			d := keyed("a header's")
			d.Body, d.Record = []byte(c.body), record
			if c.key == "" {
				r.refused(d, 400, "invalid_dedup_key")
				continue
			}
			if r.ok(d); sent != c.key {
				t.Errorf("the key of %s is %q", c.body, sent)
			}
			r.refused(d, 409, "duplicate")
			r.clock.Advance(time.Hour) // let the key expire
		}
	}
}

func TestAPathThatCannotMatchIsReported(t *testing.T) {
	for path, wellFormed := range map[string]bool{
		"$.a": true, "$.a b.c-d": true, "$.a[10].b": true, "$[0]": true,
		"$": false, "$id": false, "$.": false, "$..id": false, "$.a.": false, "$.a ": false, "$.*": false, "$.a[*]": false,
		"$.a[-1]": false, "$.a[01]": false, "$.a[]": false, "$.a[0": false, "$.a[0]b": false, "$['a']": false, "$.a[?(@.b)]": false,
	} {
		for _, document := range []string{
			`{"deduplication": {"header": %q}, "steps": [{"enqueue": {"queue": "q"}}]}`,
			`{"steps": [{"enqueue": {"queue": "q", "group_from": %q}}]}`,
			`{"steps": [{"publish": {"topic": "t", "tenant_from": %q}}]}`,
		} {
			c, err := channel.Parse(fmt.Appendf(nil, document, path))
			if err != nil {
				t.Fatalf("a stored channel with %s does not load: %v", path, err)
			}
			if got := c.MalformedPath(); wellFormed != (got == nil) {
				t.Errorf("%s gives %v", path, got)
			}
		}
	}
}
