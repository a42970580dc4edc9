package httpapi

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// TestJSONItems tries the mistakes that are specific to JSON.
func TestJSONItems(t *testing.T) {
	for item, status := range map[string]int{
		`{"payload":"x"}`: 201,
		` { "payload" : "\u00e9\ud83d\ude00\"\\\/\b\f\n\r\t" , "delaySeconds" : 5 } `: 201,
		`{"payload":""}`:                    201,
		`{"pay\u006coad":"x"}`:              201,
		`{"payloadBase64":"AP8="}`:          201,
		`{"payloadBase64":""}`:              201,
		`{"payload":"x","dedupString":"k"}`: 201,
		`{"payload":"x","dedupHash":"00112233445566778899AABBCCDDEEFF"}`: 201,
		`{}`:                                     400,
		`null`:                                   400,
		`"payload"`:                              400,
		`5`:                                      400,
		`[{"payload":"x"}]`:                      400,
		`{"payload":null}`:                       400,
		`{"payload":{"payload":["x"]}}`:          400,
		`{"Payload":"x"}`:                        400,
		`{"payload":"x","payload":"x"}`:          400,
		`{"payload":"x","payloadBase64":"AP8="}`: 400,
		`{"payload":"x","queue":"q"}`:            400,
		`{"payload":"\ud83d"}`:                   400,
		`{"payload":"\ude00\ud83d"}`:             400,
		`{"payload":"\ud83d\u0041"}`:             400,
		"{\"payload\":\"\xff\"}":                 400,
		`{"payloadBase64":"AP8"}`:                400,
		`{"payloadBase64":"AP9="}`:               400, // The padding bits are not zero.
		`{"payloadBase64":"AP\n8="}`:             400,
		`{"payloadBase64":"A-8="}`:               400,
		`{"payload":"x","delaySeconds":"5"}`:     400,
		`{"payload":"x","delaySeconds":5.0}`:     400,
		`{"payload":"x","delaySeconds":-1}`:      400,
		`{"payload":"x","delaySeconds":604801}`:  400,
		`{"payload":"x","dedupString":""}`:       400,
		`{"payload":"x","dedupString":5}`:        400,
		`{"payload":"x","dedupHash":"0011"}`:     400,
		`{"payload":"x","dedupString":"a","dedupHash":"00112233445566778899AABBCCDDEEFF"}`: 400,
	} {
		b := &fakeBroker{}
		w := do(newTestServer(t, b), "POST", batchSendURL, `{"items":[`+item+`,{"payload":"beside"}]}`)
		wantStatus(t, w, 200)
		wantStatuses(t, readJSONItems(t, w), status, 201)
		if len(b.commands) != map[int]int{201: 2, 400: 1}[status] || b.commands[len(b.commands)-1].Payload != "beside" {
			t.Errorf("%s: proposed %d commands", item, len(b.commands))
		}
		if strings.Contains(item, "ud83d") && status == 201 && b.commands[0].Payload != "é😀\"\\/\b\f\n\r\t" {
			t.Errorf("%s: payload %q", item, b.commands[0].Payload)
		}
	}
	for item, status := range map[string]int{
		`{"lease":"` + sealed(fsm.Lease) + `","op":"ack"}`:                      204,
		`{"op":"release","delaySeconds":0,"lease":"` + sealed(fsm.Lease) + `"}`: 204,
		`{"lease":"` + sealed(fsm.Handle) + `","op":"discard"}`:                 400,
		`{"lease":"` + sealed(fsm.Lease) + `","op":"ack","delaySeconds":0}`:     400,
		`{"lease":"` + sealed(fsm.Lease) + `","op":"ACK"}`:                      400,
		`{"lease":"` + sealed(fsm.Lease) + `"}`:                                 400,
		`{"lease":5,"op":"ack"}`:                                                400,
		`{"op":"ack"}`:                                                          400,
		`{"op":""}`:                                                             400,
	} {
		w := do(newTestServer(t, &fakeBroker{}), "POST", batchSettleURL, `{"items":[`+item+`]}`)
		wantStatus(t, w, 200)
		wantStatuses(t, readJSONItems(t, w), status)
	}
}

// TestBinaryItems tries the mistakes that are specific to the binary encoding.
func TestBinaryItems(t *testing.T) {
	for item, status := range map[string]int{
		"\x00":                        201,
		"\x00payload":                 201,
		"\x01\x05payload":             201,
		"\x02\x01kpayload":            201,
		"\x030\x01kpayload":           201,
		"\x040123456789abcdefpayload": 201,
		"":                            400,
		"\x08payload":                 400,
		"\x01":                        400,
		"\x01\x85\x00":                400, // The number is not in its shortest encoding.
		"\x01\xff\xff\xff":            400,
		"\x02":                        400,
		"\x02\x00payload":             400,
		"\x02\x09payload":             400,
		"\x02\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01": 400,
		"\x02\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02": 400,
		"\x040123456789abcde":                          400,
		"\x06\x01k0123456789abcdef":                    400,
	} {
		b := &fakeBroker{}
		w := do(newTestServer(t, b), "POST", batchSendURL, string(text(text([]byte{1, 1, 2}, item), "\x00beside")), clients[1].h...)
		wantStatus(t, w, 200)
		if got := statuses(readBinaryItems(t, w)); got[0] != status || got[1] != 201 || b.commands[len(b.commands)-1].Payload != "beside" {
			t.Errorf("%q: %v", item, got)
		}
	}
	for item, status := range map[string]int{
		"\x01" + sealed(fsm.Lease):     204,
		"\x03\x05" + sealed(fsm.Lease): 204,
		"\x03" + sealed(fsm.Lease):     400, // The first byte of the lease is read as the delay.
		"\x00" + sealed(fsm.Lease):     400,
		"\x07" + sealed(fsm.Lease):     400,
		"\x03":                         400,
		"\x01":                         400,
		"":                             400,
	} {
		w := do(newTestServer(t, &fakeBroker{}), "POST", batchSettleURL, string(text([]byte{1, 2, 1}, item)), clients[1].h...)
		wantStatus(t, w, 200)
		if got := statuses(readBinaryItems(t, w)); got[0] != status {
			t.Errorf("%q: %v", item, got)
		}
	}
}
