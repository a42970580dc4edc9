package channel_test

import (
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
