package batch

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// golden returns the recorded batches of released versions, by name.
func golden(t testing.TB) map[string]string {
	file, err := os.ReadFile("testdata/batch.golden")
	if err != nil {
		t.Fatal(err)
	}
	batches := map[string]string{}
	for line := range strings.Lines(string(file)) {
		name, digits, _ := strings.Cut(strings.TrimSpace(line), ": ")
		batches[name] = string(must(hex.DecodeString(digits)))
	}
	return batches
}

// TestGoldenBatches pins the binary encoding, on which clients depend.
func TestGoldenBatches(t *testing.T) {
	batches := golden(t)
	line := func(name, got string) {
		if got != batches[name] {
			t.Errorf("%s: got %x, want %x", name, got, batches[name])
		}
	}
	sends := []Send{
		{},
		{Send: input.Send{Payload: "payload"}},
		{Send: input.Send{Payload: "\x00\xff", DelaySeconds: 604_800}},
		{Send: input.Send{Payload: "k", Keyed: true, Key: fsm.FingerprintOf("order-1")}},
		{Send: input.Send{DelaySeconds: 1, Keyed: true, Key: fsm.Fingerprint(must(hex.DecodeString("00112233445566778899aabbccddeeff")))}},
	}
	if got := must(binaryEncoding{}.DecodeSends(batches["sends"])); !slices.Equal(got, sends) {
		t.Errorf("got %+v, want %+v", got, sends)
	}
	settlements := []Settlement{
		{Op: fsm.OpAck, Lease: "AQEBAbf23vCbNWC1wBgDbQ"}, {Op: fsm.OpNack, Lease: "a"}, {Op: fsm.OpRelease, Lease: "b", HasDelay: true, DelaySeconds: 300},
		{Op: fsm.OpFail, Lease: "c"}, {Op: fsm.OpDiscard, Lease: "d"}, {Op: fsm.OpRenew, Lease: "e"},
	}
	if got := must(binaryEncoding{}.DecodeSettlements(batches["settles"])); !slices.Equal(got, settlements) {
		t.Errorf("got %+v, want %+v", got, settlements)
	}
	line("answers", string(binaryEncoding{}.EncodeResults([]Result{
		{Status: 201, ID: fsm.MessageID{Queue: 300, Message: 1 << 40}, Handle: "AgEBAwlcUk4doPaazzkD6A"},
		{Status: 200, ID: fsm.MessageID{Queue: 1, Message: 2}},
		{Status: 204},
		{Status: 204, LeaseExpiresAtMs: 1_767_323_045_678},
		{Status: 409, Failure: &Failure{Kind: "dedup_in_flight", Message: "m."}},
		{Status: 503, Failure: &Failure{Message: "m.", RetryAfterSeconds: 300}},
		{Status: 507, Failure: &Failure{Kind: "spool_full", Message: "m.", Details: map[string]any{"limit": "messages", "max": 7}}},
	})))
	line("deliveries", strings.Join(binaryEncoding{}.EncodeDeliveries([]Delivery{
		{&fsm.Delivery{ID: fsm.MessageID{Queue: 300, Message: 1 << 40}, Retries: 3, LeaseExpiresAtMs: 1_767_323_045_678, Payload: "\x00payload"}, "AQEBAbf23vCbNWC1wBgDbQ"},
		{&fsm.Delivery{ID: fsm.MessageID{Queue: 1, Message: 1}}, "a"},
	}, nil), ""))

	const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	if got := must(binaryEncoding{}.DecodeSends(batches["traced sends"]))[0]; got.Payload != "payload" || got.Trace.String() != trace {
		t.Errorf("a traced item is %+v", got)
	}
	line("traced deliveries", strings.Join(binaryEncoding{traced: true}.EncodeDeliveries([]Delivery{
		{&fsm.Delivery{ID: fsm.MessageID{Queue: 300, Message: 1}, Trace: fsm.ParseTraceContext(trace), Payload: "payload"}, "a"},
		{&fsm.Delivery{ID: fsm.MessageID{Queue: 1, Message: 1}}, "a"},
	}, nil), ""))
}

// TestDocumentedBatch decodes the example batch in FORMAT.md.
func TestDocumentedBatch(t *testing.T) {
	const documented = "01 01 03   02 00 78   04 02 01 6b 79   03 01 ac 02"
	page, err := os.ReadFile("FORMAT.md")
	if err != nil || !strings.Contains(string(page), documented) {
		t.Fatalf("the page has no such batch, %v", err)
	}
	body, err := hex.DecodeString(strings.ReplaceAll(documented, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	got := must(binaryEncoding{}.DecodeSends(string(body)))
	want := []Send{{Send: input.Send{Payload: "x"}}, {Send: input.Send{Payload: "y", Keyed: true, Key: fsm.FingerprintOf("k")}}, {Send: input.Send{DelaySeconds: 300}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func must[T any](items []T, err error) []T {
	if err != nil {
		panic(err)
	}
	return items
}

// oneItem returns a binary batch with a single item.
func oneItem(kind byte, item string) string {
	return string(appendBatchText(appendBatchHead(nil, kind, 1), item))
}

// TestDecodingAllocatesInProportionToBody decodes bodies that claim false counts and lengths, and bodies
// that are deeply nested.
func TestDecodingAllocatesInProportionToBody(t *testing.T) {
	bodies := map[string]string{
		"1,000 items, none there": "\x01\x01\xe8\x07",
		"a length of 2^63":        "\x01\x01\x01\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01",
		"a key of 2^63":           oneItem(kindSends, "\x02\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01"),
		"100,000 empty objects":   `{"items":[` + strings.Repeat("{},", 100_000) + `{}]}`,
		"deep":                    `{"items":` + strings.Repeat("[", 100_000),
		"deep, in an item":        `{"items":[{"payload":` + strings.Repeat("[", 5_000) + strings.Repeat("]", 5_000) + `}]}`,
		"a large payload":         oneItem(kindSends, "\x00"+strings.Repeat("x", 1<<20)),
	}
	for what, body := range bodies {
		for _, e := range []Encoding{jsonEncoding{}, binaryEncoding{}} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, _ = e.DecodeSends(body)
			_, _ = e.DecodeSettlements(body)
			runtime.ReadMemStats(&after)
			if got, most := after.TotalAlloc-before.TotalAlloc, uint64(200<<10+10*len(body)); got > most {
				t.Errorf("%T, %s (%d bytes): allocates %d bytes, want %d at most", e, what, len(body), got, most)
			}
		}
	}
}

func TestMalformedBinaryOptions(t *testing.T) {
	for _, item := range []string{
		"\x10\xff\xff\xff\xff\xff\xff\xff\xff\x7f", "\x10\x02\x01a\x00\x01a\x00", "\x10\x01\x01a\x01\xff", "\x20\x00", "\x20\x05g", "\x40",
	} {
		if got := must(binaryEncoding{}.DecodeSends(oneItem(kindSends, item))); got[0].Err == nil {
			t.Errorf("the send %x was accepted", item)
		}
	}
	for _, item := range []string{"\x06\x04\x00", "\x02\x02\x05x", "\x01\x08", "\x01"} {
		if got := must(binaryEncoding{}.DecodeSettlements(oneItem(kindOptions, item))); got[0].Err == nil {
			t.Errorf("the settlement %x was accepted", item)
		}
	}
}

func TestMalformedReasonIsRepaired(t *testing.T) {
	items := must(jsonEncoding{}.DecodeSettlements(`{"items":[{"op":"fail","lease":"x","reason":"a\ud83d"}]}`))
	if items[0].Err != nil || items[0].Reason != "a\ufffd" {
		t.Errorf("%+v", items[0])
	}
}

// FuzzBatches checks that decoded items are within their bounds, and that the JSON encoding
// agrees with the standard library.
func FuzzBatches(f *testing.F) {
	batches := golden(f)
	for _, body := range []string{
		batches["sends"], batches["settles"], "\x01\x01\xe8\x07", "\x01\x02\x03\x05\x01A", oneItem(kindSends, "\x01\xff\xff\xff\x01"),
		`{"items":[{"payload":"x","dedupString":"k"},{"payloadBase64":"/w==","dedupHash":"00112233445566778899aabbccddeeff","delaySeconds":300},{"payload":"","delaySeconds":1000000000}]}`,
		`{"items":[{"lease":"AAAA","op":"ack"},{"lease":"","op":"release","delaySeconds":300},{"op":"none"}]}`,
		`{"items":[{"payload":"\ud83d\ude00"},{"payload":[{"]":"}"}]},5,null]}`,
	} {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		for _, e := range []Encoding{jsonEncoding{}, binaryEncoding{}} {
			sends, p := e.DecodeSends(body)
			settles, p2 := e.DecodeSettlements(body)
			if p == nil && (len(sends) < 1 || len(sends) > MaxItems) || p2 == nil && (len(settles) < 1 || len(settles) > MaxItems) {
				t.Fatalf("%T: %d sends, %d settles", e, len(sends), len(settles))
			}
			if p != nil {
				sends = nil
			}
			if p2 != nil {
				settles = nil
			}
			for _, i := range sends {
				if i.Err == nil && (i.DelaySeconds > fsm.MaxDelaySeconds || !i.Keyed && i.Key != (fsm.Fingerprint{})) {
					t.Fatalf("%T: %+v", e, i)
				}
			}
			for _, i := range settles {
				if i.Err == nil && (i.Op == 0 || i.DelaySeconds > fsm.MaxDelaySeconds || i.DelaySeconds > 0 && i.Op != fsm.OpRelease && i.Op != fsm.OpNack || i.Reason != fsm.CleanReason(i.Reason)) {
					t.Fatalf("%T: %+v", e, i)
				}
			}
		}
		sends, p := jsonEncoding{}.DecodeSends(body)
		if p != nil {
			return
		}
		var doc struct{ Items []json.RawMessage }
		if err := json.Unmarshal([]byte(input.TrimByteOrderMark(body)), &doc); err != nil || len(doc.Items) != len(sends) {
			t.Fatalf("%d items, the standard library reads %d, %v", len(sends), len(doc.Items), err)
		}
		for i, raw := range doc.Items {
			var item struct{ Payload string }
			if sends[i].Err == nil && json.Unmarshal(raw, &item) == nil && item.Payload != "" && item.Payload != sends[i].Payload {
				t.Fatalf("payload %q, the standard library reads %q", sends[i].Payload, item.Payload)
			}
		}
	})
}

// A body that lacks any one byte, or has one too many, is refused as invalid JSON exactly if it is.
func TestEverySyntaxErrorRefusesTheBatch(t *testing.T) {
	const body = `{"items": [{"payload":"a", "attributes":{"b":"c"}}, {"payload":"\n"}, 5]}`
	for i := range len(body) + 1 {
		damaged := []string{body[:i], body[:i] + body[min(i+1, len(body)):]}
		for _, extra := range `{}[],:"x` {
			damaged = append(damaged, body[:i]+string(extra)+body[i:])
		}
		for _, text := range damaged {
			_, err := jsonEncoding{}.DecodeSends(text)
			if refused := err != nil && strings.Contains(err.Error(), "not valid JSON"); refused == json.Valid([]byte(text)) {
				t.Errorf("%s: got %v", text, err)
			}
		}
	}
}
