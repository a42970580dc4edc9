package channel_test

import (
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

func enqueueInGroup(source string) string {
	return `{"enqueue": {"queue": "q", "group_from": "` + source + `"}}`
}

func TestGroupFrom(t *testing.T) {
	hashed := fsm.FingerprintOf("a b")
	for _, test := range []struct {
		source string
		values []string
		body   string
		record *channel.Record
		want   string
	}{
		{source: "x-document", values: []string{" doc-7 "}, want: "doc-7"},
		{source: "x-document"},
		{source: "x-document", values: []string{"a", "b"}},
		{source: "x-document", values: []string{"a b"}, want: hex.EncodeToString(hashed[:])},
		{source: "$.doc.id", body: `{"doc": {"id": 42}}`, want: "42"},
		{source: "$.doc.id", body: "not JSON"},
		{source: "$.id", body: `{"id": "doc-7"}`, record: &channel.Record{Group: []byte("key")}, want: "doc-7"},
		{source: "$.id", body: `{}`, record: &channel.Record{Group: []byte("key")}, want: "key"},
	} {
		r := newRig(t, `"steps": [{"http": {"url": "http://server/"}}, `+enqueueInGroup(test.source)+`]`)
		r.ok(&channel.Delivery{Header: http.Header{"X-Document": test.values}, Body: []byte(test.body), Record: test.record})
		if got := r.queued[0].Envelope.Group(); got != test.want {
			t.Errorf("%+v: the group is %q", test, got)
		}
	}
}

func TestGroupFromIsValidated(t *testing.T) {
	for _, step := range []string{enqueueInGroup(""), enqueueInGroup("authorization"), enqueueInGroup("spooler-group")} {
		_, err := channel.Parse([]byte(`{"steps": [` + step + `]}`))
		if e, ok := errors.AsType[*channel.ConfigError](err); !ok || e.Path != "$.steps[0].enqueue.group_from" {
			t.Errorf("%s gives %v", step, err)
		}
	}
	c, err := channel.Parse([]byte(`{"steps": [` + enqueueInGroup("x-document") + `, ` + enqueueInGroup("$.id") + `]}`))
	if err != nil || !slices.Equal(c.GroupHeaders(), []string{"X-Document"}) {
		t.Errorf("got %+v, %v", c, err)
	}
}
