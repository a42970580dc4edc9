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
	inGroup := envelope("g", nil)
	if _, err := inGroup.WithTenant("acme"); err == nil || inGroup.Tenant() != "" {
		t.Error("a message has both a group and a tenant")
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
