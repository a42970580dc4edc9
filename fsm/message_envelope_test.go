package fsm_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestTenantKeepsTheRestOfTheEnvelope(t *testing.T) {
	for _, attributes := range []map[string]string{nil, {"type": "paid"}} {
		plain := envelope("", attributes)
		before, err := plain.WithTenant("acme")
		if err != nil {
			t.Fatal(err)
		}
		after, err := plain.WithProtocolData("s\x01x").WithTenant("acme")
		if err != nil || after != before.WithProtocolData("s\x01x") {
			t.Fatalf("the order of tenant and protocol data changes the envelope (error: %v)", err)
		}
		if after.Tenant() != "acme" || after.Group() != "" || after.ProtocolData() != "s\x01x" || !maps.Equal(after.Attributes(), attributes) {
			t.Errorf("the envelope is %+v", after)
		}
	}
}

func TestInvalidTenantsAreRefused(t *testing.T) {
	for _, name := range []string{"a b", " a", "é", strings.Repeat("a", fsm.MaxGroupBytes+1)} {
		if _, err := (fsm.Envelope{}).WithTenant(name); err == nil {
			t.Errorf("the tenant %q was accepted", name)
		}
	}
}

func TestEachTenantHasItsOwnGroupKeys(t *testing.T) {
	names := []string{"", "a", "b", "ab", "a/b", strings.Repeat("~", fsm.MaxGroupBytes)}
	seen := map[string]bool{}
	for _, tenant := range names {
		for _, group := range names {
			e, err := envelope(group, map[string]string{"k": "v"}).WithTenant(tenant)
			if err != nil || e.Tenant() != tenant || e.Group() != group || e.Attributes()["k"] != "v" {
				t.Fatalf("the tenant %q and the group %q give the envelope %q (error: %v)", tenant, group, e, err)
			}
			key := e.GroupKey()
			if key != fsm.GroupKey(tenant, group) || (key == "") != (group == "") || key != "" && seen[key] {
				t.Errorf("the tenant %q and the group %q have the key %q", tenant, group, key)
			}
			seen[key] = true
		}
	}
}

func TestProtocolFieldsStopAtAnIncompleteField(t *testing.T) {
	for _, end := range []string{"", "t", "t\x05abc"} {
		got := maps.Collect(fsm.Envelope{}.WithProtocolData("s\x02mee\x00" + end).ProtocolFields())
		if want := (map[byte]string{'s': "me", 'e': ""}); !maps.Equal(got, want) {
			t.Errorf("with the end %q, the fields are %q, want %q", end, got, want)
		}
	}
}

func TestProtocolDataLeavesTheRestOfAnEnvelope(t *testing.T) {
	for _, e := range []fsm.Envelope{{}, envelope("g", nil), fullEnvelope} {
		with := e.WithProtocolData("earlier").WithProtocolData("\x00\xff")
		if with.ProtocolData() != "\x00\xff" || with.Group() != e.Group() || !maps.Equal(with.Attributes(), e.Attributes()) || with.WithProtocolData("") != e {
			t.Errorf("%s became %s", show(e), show(with))
		}
	}
}

func TestEnvelopeLimits(t *testing.T) {
	tooMany := map[string]string{}
	for i := range fsm.MaxAttributes + 1 {
		tooMany[strings.Repeat("n", i+1)] = ""
	}
	for name, tt := range map[string]struct {
		group      string
		attributes map[string]string
		valid      bool
	}{
		"longest group":    {strings.Repeat("~", 128), nil, true},
		"longest name":     {"", map[string]string{strings.Repeat("é", 256): strings.Repeat("v", 300)}, true},
		"group too long":   {strings.Repeat("g", 129), nil, false},
		"space in a group": {"a b", nil, false},
		"non-ASCII group":  {"é", nil, false},
		"empty name":       {"", map[string]string{"": "v"}, false},
		"name too long":    {"", map[string]string{strings.Repeat("n", 257): ""}, false},
		"malformed value":  {"", map[string]string{"n": "\xff"}, false},
		"too many":         {"", tooMany, false},
	} {
		e, err := fsm.NewEnvelope(tt.group, tt.attributes)
		if (err == nil) != tt.valid || tt.valid && (e.Group() != tt.group || !maps.Equal(e.Attributes(), tt.attributes)) {
			t.Errorf("%s: got %q, %v, error %v", name, e.Group(), e.Attributes(), err)
		}
	}
}

func TestADuplicateKeepsTheFirstAttributes(t *testing.T) {
	r := newDeliveryRig(t, func(s *fsm.Settings) { s.DedupWindowSeconds = 60 })
	c := keyedSend("q", "k")
	c.Envelope = fullEnvelope
	r.ok(c)
	c.Envelope = envelope("other", nil)
	r.want(fsm.CodeDuplicate, c)
	if got := r.stats("q").DataBytes; got != uint64(len("k")+fullEnvelope.Len()) {
		t.Errorf("the message counts as %d bytes", got)
	}
	if got := r.ok(recv("q")); got.Envelope != fullEnvelope || got.Payload != "k" {
		t.Errorf("received %s", show(got))
	}
}
