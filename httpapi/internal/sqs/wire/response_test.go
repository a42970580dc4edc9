package wire

import (
	"encoding/json"
	"encoding/xml"
	"net/http"
	"strings"
	"testing"
)

func TestResponses(t *testing.T) {
	const head = `<?xml version="1.0"?><AResponse xmlns="` + namespace + `">`
	const tail = `<ResponseMetadata><RequestId>7</RequestId></ResponseMetadata></AResponse>`
	for p, want := range map[Protocol][2]string{
		JSON: {`{}`, `{"Urls":["a","b"],"Items":[{"N":1,"Tags":{"k":"<\r"}}],"Map":{"b":{"BinaryValue":"AA==","DataType":"Binary"}},"B":false}`},
		Query: {head + tail, head + `<AResult><Url>a</Url><Url>b</Url><Item><N>1</N><Tag><Key>k</Key><Value>&lt;&#13;</Value></Tag></Item>` +
			`<Entry><Name>b</Name><Value><BinaryValue>AA==</BinaryValue><DataType>Binary</DataType></Value></Entry><B>false</B></AResult>` + tail},
		QueryAsJSON: {`{"AResponse":{"ResponseMetadata":{"RequestId":"7"}}}`,
			`{"AResponse":{"AResult":{"Url":["a","b"],"Item":[{"N":1,"Tag":[{"Key":"k","Value":"<\r"}]}],` +
				`"Entry":[{"Name":"b","Value":{"BinaryValue":"AA==","DataType":"Binary"}}],"B":false},"ResponseMetadata":{"RequestId":"7"}}}`},
	} {
		var w Response
		if w.Begin(p, "A", false); string(w.End("7")) != want[0] {
			t.Errorf("protocol %d: an empty response is not %s", p, want[0])
		}
		w.Begin(p, "A", true)
		w.Texts(Name{JSON: "None", Element: "None"}, nil)
		w.Pairs(Name{JSON: "None", Element: "None", Key: "Key"}, nil)
		w.Texts(Name{JSON: "Urls", Element: "Url"}, []string{"a", "b"})
		w.Objects(Name{JSON: "Items", Element: "Item"}, 1, func(int) {
			w.Number("N", 1)
			w.Pairs(Name{JSON: "Tags", Element: "Tag", Key: "Key"}, []Pair{{"k", "<\r"}})
		})
		w.Attributes(Name{JSON: "Map", Element: "Entry", Key: "Name"}, []Attribute{{Name: "b", DataType: "Binary", BinaryValue: "\x00"}})
		w.Bool("B", false)
		if got := string(w.End("7")); got != want[1] {
			t.Errorf("protocol %d:\n got %s\nwant %s", p, got, want[1])
		}
	}
}

func TestIrregularQueryResponses(t *testing.T) {
	var empty, list Response
	empty.Begin(Query, "A", true)
	list.Begin(QueryAsJSON, "A", true)
	list.Texts(Name{JSON: "Urls", Element: "Url", AsJSON: "urls"}, []string{"a"})
	for want, got := range map[string][]byte{
		`"><AResult/><ResponseMetadata>`: empty.End("7"),
		`{"AResult":{"urls":["a"]},`:     list.End("7"),
		`<UnknownOperationException><Message>m</Message></UnknownOperationException>`: UnknownOperation.Errorf("m").Encode(Query, http.Header{}, "7"),
	} {
		if !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}

func TestErrors(t *testing.T) {
	for p, want := range map[Protocol]string{
		JSON: `{"__type":"com.amazonaws.sqs#QueueNameExists","message":"m"}`,
		Query: `<?xml version="1.0"?><ErrorResponse xmlns="` + namespace + `"><Error><Type>Sender</Type><Code>QueueAlreadyExists</Code>` +
			`<Message>m</Message><Detail/></Error><RequestId>7</RequestId></ErrorResponse>`,
		QueryAsJSON: `{"ErrorResponse":{"Error":{"Type":"Sender","Code":"QueueAlreadyExists","Message":"m"},"RequestId":"7"}}`,
	} {
		if got := string(QueueNameExists.Errorf("m").Encode(p, http.Header{}, "7")); got != want {
			t.Errorf("protocol %d:\n got %s\nwant %s", p, got, want)
		}
	}
	for kind, want := range map[*Kind][2]string{
		QueueDoesNotExist: {"AWS.SimpleQueueService.NonExistentQueue;Sender", ""},
		RequestThrottled:  {"RequestThrottled;Sender", retryAfterMs},
		internalFailure:   {"InternalFailure;Receiver", retryAfterMs},
	} {
		h := http.Header{}
		kind.Errorf("m").Encode(JSON, h, "7")
		if got := [2]string{h.Get("x-amzn-query-error"), h.Get("x-amz-retry-after")}; got != want {
			t.Errorf("headers %q, want %q", got, want)
		}
	}
}

// FuzzText checks that valid text survives both encodings unchanged. It checks the same for arbitrary text
// that has passed through [Quote].
func FuzzText(f *testing.F) {
	for _, seed := range []string{"a\r\n\tb", `<&>"\]]>`, "\x00", "\ufffd\U0010ffff", "\uffff", "\xed\xa0\x80"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !ValidText(text) {
			text = Quote(text)
		}
		for p, unmarshal := range map[Protocol]func([]byte, any) error{JSON: json.Unmarshal, Query: xml.Unmarshal} {
			var w Response
			w.Begin(p, "A", false)
			w.Text("Body", text)
			var got struct{ Body string }
			if err := unmarshal(w.End("7"), &got); err != nil || got.Body != text {
				t.Fatalf("protocol %d turned %q into %q, %v", p, text, got.Body, err)
			}
		}
	})
}
