package fsm_test

import (
	"encoding/json"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// A valid W3C traceparent header is parsed and then formatted as version 00. Any other input gives the
// zero value.
func TestParseTraceContext(t *testing.T) {
	const id, span = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	plain := "00-" + id + "-" + span + "-01"
	for given, want := range map[string]string{
		plain:                              plain,
		"00-" + id + "-" + span + "-00":    "00-" + id + "-" + span + "-00",
		"00-" + id + "-" + span + "-ff":    "00-" + id + "-" + span + "-03",
		"01" + plain[2:]:                   plain,
		"cc" + plain[2:] + "-what-it-will": plain,

		"":                              "",
		"00":                            "",
		plain + " ":                     "",
		plain + "-00":                   "",
		"01" + plain[2:] + "x":          "",
		"ff" + plain[2:]:                "",
		"0g" + plain[2:]:                "",
		"0A" + plain[2:]:                "",
		plain[:54]:                      "",
		"00-" + id + "-" + span + "-0x": "",
		"00-" + id + "-" + span + "_01": "",
		"00_" + id + "-" + span + "-01": "",
		"00-4BF92F3577b34da6a3ce929d0e0e4736-" + span + "-01": "",
		"00-00000000000000000000000000000000-" + span + "-01": "",
		"00-" + id + "-0000000000000000-01":                   "",
	} {
		got := fsm.ParseTraceContext(given)
		if got.String() != want || got == (fsm.TraceContext{}) != (want == "") {
			t.Errorf("%q is passed on as %q, want %q", given, got, want)
		}
		var again struct {
			Trace fsm.TraceContext `json:",omitzero"`
		}
		again.Trace = got
		doc, err := json.Marshal(again)
		if again.Trace = (fsm.TraceContext{}); err != nil || json.Unmarshal(doc, &again) != nil || again.Trace != got {
			t.Errorf("%q is %s as JSON, %v", given, doc, err)
		}
	}
}
