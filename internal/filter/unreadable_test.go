package filter

import "testing"

func TestAPayloadIsUnreadableOnlyIfItWouldDecide(t *testing.T) {
	for _, tt := range []struct {
		policy, tenant string
		needsPayload   bool
	}{
		{`{"n":[1]}`, "", true},
		{`{"n":[{"exists":false}]}`, "", true},
		{`{"$tenant":["a"]}`, "b", false},
		{`{"n":[1],"$tenant":["a"]}`, "a", true},
		{`{"n":[1],"$tenant":["a"]}`, "b", false},
		{`{"$or":[{"n":[1]},{"$tenant":["a"]}]}`, "a", false},
		{`{"$or":[{"n":[1]},{"$tenant":["a"]}]}`, "b", true},
		{`{"$or":[{"n":[1],"$tenant":["c"]},{"$tenant":["a"]}]}`, "b", false},
	} {
		f, err := Parse(tt.policy, OnPayload)
		if err != nil {
			t.Fatal(err)
		}
		for payload, isObject := range map[string]bool{`{"n":2}`: true, `{"n":1,"m":NaN}`: false, `{"n":1,}`: false, `"{\"n\":1}"`: false, `[1]`: false, ``: false} {
			m := NewMessage(nil, payload)
			m.Tenant = tt.tenant
			if got := f.CannotRead(m); got != (tt.needsPayload && !isObject) {
				t.Errorf("%s with the tenant %q and the payload %s: %v", tt.policy, tt.tenant, payload, got)
			}
		}
	}
}
