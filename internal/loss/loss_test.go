package loss

import (
	"strings"
	"testing"
)

func TestOfChannelUpdate(t *testing.T) {
	keyed := Channel{Window: 3600, KeySource: "Idempotency-Key"}
	for _, c := range []struct {
		have, want Channel
		loss       string
	}{
		{Channel{}, keyed, ""},
		{Channel{}, Channel{}, ""},
		{keyed, Channel{Window: 60, KeySource: "Idempotency-Key"}, ""},
		{keyed, Channel{}, "forgets the deduplication keys of the last 1h"},
		{keyed, Channel{Window: 3600, KeySource: "$.id"}, "takes keys from $.id instead of Idempotency-Key, so the deliveries of the last 1h can run again"},
	} {
		if got := strings.Join(OfChannelUpdate(c.have, c.want), "; "); got != c.loss {
			t.Errorf("%+v to %+v loses %q, want %q", c.have, c.want, got, c.loss)
		}
	}
}
