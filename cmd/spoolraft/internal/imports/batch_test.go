package imports

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

func parseItems(input string) (items []batchItem, err error) {
	err = parseBatch(textfile.Text{File: "f", Data: []byte(input)}, func(item batchItem, _ int) error {
		items = append(items, item)
		return nil
	})
	return items, err
}

func TestAnExportedItemKeepsItsContents(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() string {
		letters := []rune("a \"\\\n\x00<é😀")
		picked := []rune{'k'}
		for range random.IntN(20) {
			picked = append(picked, letters[random.IntN(len(letters))])
		}
		return string(picked)
	}
	for range 200 {
		want := client.Message{
			Payload: []byte(text()), Key: text(), Group: "g", Priority: random.IntN(10),
			Delay: time.Duration(random.IntN(100)) * time.Second, Attributes: map[string]string{"a": text()},
		}
		fields := map[string]any{
			"id": "1-2", "movedFrom": map[string]string{"queue": text()}, "dedupString": want.Key, "group": want.Group,
			"priority": want.Priority, "delaySeconds": want.Delay.Seconds(), "attributes": want.Attributes,
		}
		if random.IntN(2) == 0 {
			fields["payload"] = string(want.Payload)
		} else {
			fields["payloadBase64"] = want.Payload
		}
		item, _ := json.MarshalIndent(fields, "", " ")
		form := []string{"%\n%", "[%,%]", `{"items": [%, %]}`}[random.IntN(3)]
		input := strings.ReplaceAll(form, "%", string(item))
		got, err := parseItems(input)
		if err != nil || len(got) != 2 || !reflect.DeepEqual(got[1].Message, want) {
			t.Fatalf("%s gave %+v and the error %v, want %+v twice", input, got, err, want)
		}
	}
}

func TestAMistakeInAnItemIsReportedWithItsLine(t *testing.T) {
	for item, cause := range map[string]string{
		`5`:                                      "must be a JSON object",
		`{}`:                                     "exactly one of payload and payloadBase64",
		`{"payload": 5}`:                         "string of valid Unicode",
		`{"payload": "\ud800"}`:                  "string of valid Unicode",
		`{"payloadBase64": "AQ\nI="}`:            "padded and on one line",
		`{"payload": "a", "payload": "b"}`:       "given more than once",
		`{"Payload": "a"}`:                       `unknown field "Payload"`,
		`{"payload": "a", "id": "mine"}`:         `unknown field "id"`,
		`{"payload": "a", "dedupString": " "}`:   "printable ASCII",
		`{"payload": "a", "attributes": [1]}`:    "must be a JSON object",
		`{"payload": "a", "traceparent": 1}`:     "traceparent must be a string",
		`{"payload":"a","id":"1-2","reason":1}`:  "reason must be a string",
		`{"payload":"a","attributesOmitted":1}`:  "lacks this message's attributes",
		`{"payload":"a","dedupString":"\ud800"}`: "must be a string",
		`{"payload": "a",}`:                      "invalid JSON",
		`{"payload" "a"}`:                        "invalid JSON",
		`{"payload": "a"`:                        "unexpected end",
	} {
		_, err := parseItems("{\"payload\": \"first\"}\n" + item)
		if err == nil || !strings.HasPrefix(err.Error(), "f, line 2,") || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s gave the error %v, want %q on line 2", item, err, cause)
		}
	}
}
