package channel_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
)

func enqueueFor(source string) string {
	return `{"enqueue": {"queue": "q", "tenant_from": "` + source + `"}}`
}

// An enqueue step takes the tenant from the delivery as it arrived, even if an earlier http step has
// replaced the body.
func TestTenantFrom(t *testing.T) {
	for _, test := range []struct {
		source string
		values []string
		body   string
		want   string
	}{
		{"x-account", []string{" acme "}, "", "acme"},
		{"x-account", nil, "", ""},
		{"x-account", []string{"a b"}, "", ""},
		{"x-account", []string{"a", "b"}, "", ""},
		{"$.account.id", nil, `{"account": {"id": "acme"}}`, "acme"},
		{"$.account.id", nil, `{"account": {"id": 42}}`, "42"},
		{"$.account.id", []string{"acme"}, `{"account": {"id": null}}`, ""},
		{"$.account.id", nil, `not JSON`, ""},
	} {
		r := newRig(t, `"steps": [{"http": {"url": "http://server/"}}, `+enqueueFor(test.source)+`]`)
		r.ok(&channel.Delivery{Header: http.Header{"X-Account": test.values}, Body: []byte(test.body)})
		if e := r.queued[0].Envelope; e.Tenant() != test.want || e.Attributes() != nil {
			t.Errorf("%+v: the tenant is %q, with the attributes %v", test, e.Tenant(), e.Attributes())
		}
	}
}

func TestACalledChannelKeepsARecordsGroup(t *testing.T) {
	r := newRig(t, `"steps": [{"channel_call": {"channel": "next"}}]`)
	r.add("next", `"steps": [`+enqueueFor("$.account")+`]`)
	r.ok(&channel.Delivery{Body: []byte(`{"account": "acme"}`), Record: &channel.Record{Group: []byte("g")}})
	if e := r.queued[0].Envelope; e.Group() != "g" || e.Tenant() != "" {
		t.Errorf("the message has the group %q and the tenant %q", e.Group(), e.Tenant())
	}
}

func TestAChannelGivesAMessageATenantAndAGroup(t *testing.T) {
	const both = `"steps": [{"enqueue": {"queue": "q", "tenant_from": "$.account", "group_from": "$.invoice"}}]`
	keyed := `"steps": [` + enqueueFor("$.account") + `], "ingress": {"kafka": {"brokers": ["a:1"], "topic": "t", "group": "g", "key_as_group": true}}`
	for _, test := range []struct {
		config, body  string
		record        *channel.Record
		tenant, group string
	}{
		{both, `{"account": "acme", "invoice": 7}`, nil, "acme", "7"},
		{both, `{"invoice": 7}`, nil, "", "7"},
		{both, `{"account": "acme"}`, nil, "acme", ""},
		{keyed, `{"account": "acme"}`, &channel.Record{Group: []byte("key")}, "acme", "key"},
	} {
		r := newRig(t, test.config)
		r.ok(&channel.Delivery{Body: []byte(test.body), Record: test.record})
		if e := r.queued[0].Envelope; e.Tenant() != test.tenant || e.Group() != test.group {
			t.Errorf("%+v: the message has the tenant %q and the group %q", test, e.Tenant(), e.Group())
		}
	}
}

func TestTenantFromIsValidated(t *testing.T) {
	wantError := func(source, path string) {
		_, err := channel.Parse([]byte(`{"steps": [` + enqueueFor(source) + `]}`))
		if e, ok := errors.AsType[*channel.ConfigError](err); !ok || e.Path != path {
			t.Errorf("%q: got %v, want an error at %s", source, err, path)
		}
	}
	for _, source := range []string{"", "a b", "authorization", "Stripe-Signature", "spooler-tenant"} {
		wantError(source, "$.steps[0].enqueue.tenant_from")
	}
	c, err := channel.Parse([]byte(`{"steps": [` + enqueueFor("x-account") + `]}`))
	if err != nil || len(c.TenantHeaders()) != 1 || c.TenantHeaders()[0] != "X-Account" {
		t.Errorf("got %+v, %v", c, err)
	}
}
