package format

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestFormats(t *testing.T) {
	const ms = 1_767_323_045_670
	for _, test := range []struct{ got, want string }{
		{Time(ms), "2026-01-02T03:04:05.670Z"},
		{string(AppendTime([]byte("at "), 0)), "at 1970-01-01T00:00:00.000Z"},
		{OptionalTime(0), ""},
		{ID(fsm.MessageID{Queue: 7, Message: 1<<64 - 1}), "7-18446744073709551615"},
		{string(AppendAttributes(nil, map[string]string{"b": `"`, "a": ""})), `{"a":"","b":"\""}`},
		{string(OriginJSON(&fsm.Origin{Queue: "q"})), `{"queue":"q","retries":0}`},
		{string(OriginJSON(&fsm.Origin{Queue: "q", Retries: 2, FailedAtMs: ms, Failure: fsm.FailedByExpiry, ID: fsm.MessageID{Queue: 1, Message: 2}})),
			`{"queue":"q","retries":2,"failedAt":"2026-01-02T03:04:05.670Z","failedBy":"expiry","reason":"expired","id":"1-2"}`},
	} {
		if test.got != test.want {
			t.Errorf("got %s, want %s", test.got, test.want)
		}
	}
}
