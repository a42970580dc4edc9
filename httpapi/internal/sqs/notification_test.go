package sqs

import (
	"encoding/base64"
	"encoding/json"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

func notifying(t *testing.T, payload string, attributes map[string]string) fsm.Delivery {
	envelope, err := fsm.NewEnvelope("", attributes)
	if err != nil {
		t.Fatal(err)
	}
	return fsm.Delivery{Payload: payload, Envelope: envelope, Publication: &fsm.Publication{Topic: "t", SNSEnvelope: true}}
}

func TestMemoryIsReservedBeforeNotificationsAreBuilt(t *testing.T) {
	allocated := func() uint64 {
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return stats.TotalAlloc
	}
	const size = 300_000
	for _, protocol := range []wire.Protocol{wire.JSON, wire.Query} {
		for _, character := range []string{"x", "\x01", `"`, "\n", "&", "\uFFFF", "\xff"} {
			deliveries := []fsm.Delivery{notifying(t, strings.Repeat(character, size), nil)}
			c, reserved := Call{Protocol: protocol}, 0
			c.Response.Begin(protocol, "ReceiveMessage", true)
			start := allocated()
			c.WriteMessages(deliveries, func(bytes int) bool {
				if reserved = bytes; allocated()-start >= size {
					t.Errorf("a notification of %q was built before its memory was reserved", character)
				}
				return true
			})
			if got := len(c.Response.End("id")); got > reserved || reserved > 5*got {
				t.Errorf("%d bytes were reserved for a response of %d bytes with %q", reserved, got, character)
			}
		}
	}
}

// FuzzNotification checks that an SNS notification is text that both the JSON and the XML protocol can
// carry. Decoding the notification must give the original message.
func FuzzNotification(f *testing.F) {
	f.Add("\x00\"\\\uFFFE<é", "\uFFFF\n")
	f.Add("\xff", "x")
	f.Fuzz(func(t *testing.T, payload, attribute string) {
		attribute = strings.ToValidUTF8(attribute, "")
		d := notifying(t, payload, map[string]string{"a": attribute, "b": "2"})
		body := new(Call).notificationOf(&d, &protocolData{types: map[string]string{"b": typeNumber}})
		var got struct {
			Message           string
			MessageAttributes map[string]struct{ Type, Value string }
		}
		if err := json.Unmarshal([]byte(body), &got); err != nil || !wire.ValidText(body) {
			t.Fatalf("%q is malformed: %v", body, err)
		}
		encoding := ""
		if !utf8.ValidString(payload) {
			payload, encoding = base64.StdEncoding.EncodeToString([]byte(payload)), "base64"
		}
		if a := got.MessageAttributes; got.Message != payload || a["a"].Value != attribute || a["b"].Type != typeNumber || a[attrEncoding].Value != encoding {
			t.Fatalf("%q does not unwrap to the message", body)
		}
	})
}
