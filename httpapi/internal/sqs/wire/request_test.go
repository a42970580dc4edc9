package wire

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

func decode(p Protocol, action, body string) (Request, *Error) {
	var r Request
	from := &http.Request{URL: &url.URL{}, Header: http.Header{HeaderTarget: {targetPrefix + action}}}
	err := r.Decode(p, from, []byte(body), func(string) bool { return false })
	return r, err
}

// equivalents are the same request in both protocols.
var equivalents = []struct {
	json, form string
	want       Request
}{
	{`{"QueueUrl":"u","MessageBody":"\u00e9 \ud83d\ude00\r","DelaySeconds":0,"MessageGroupId":"","Unknown":[1,{"a":2}],"NextToken":null,
		"MessageAttributes":{"b":{"DataType":"Binary","BinaryValue":"AP8=","StringListValues":[]},"s":{"DataType":"String","StringValue":"x"}}}`,
		"Action=SendMessage&QueueUrl=u&MessageBody=%C3%A9+%F0%9F%98%80%0D&DelaySeconds=0&MessageGroupId=&Unknown.1=x&Version=2012-11-05" +
			"&MessageAttribute.10.Name=s&MessageAttribute.10.Value.DataType=String&MessageAttribute.10.Value.StringValue=x" +
			"&MessageAttribute.2.Name=b&MessageAttribute.2.Value.DataType=Binary&MessageAttribute.2.Value.BinaryValue=AP8%3D",
		Request{Action: "SendMessage", QueueURL: "u", Entry: Entry{
			MessageBody: "é 😀\r", DelaySeconds: Optional[int]{0, true}, MessageGroupID: Optional[string]{"", true},
			MessageAttributes: []Attribute{{Name: "b", DataType: "Binary", BinaryValue: "\x00\xff"}, {Name: "s", DataType: "String", StringValue: "x"}},
		}}},
	{`{"QueueName":"q","Attributes":{"DelaySeconds":5,"FifoQueue":true,"Policy":""},"tags":{"k":""}}`,
		"Action=CreateQueue&QueueName=q&Attribute.1.Name=DelaySeconds&Attribute.1.Value=5&Attribute.2.Name=FifoQueue&Attribute.2.Value=true&Attribute.3.Name=Policy&Tag.Key=k&Tag.Value=",
		Request{Action: "CreateQueue", QueueName: "q", Attributes: []Pair{{"DelaySeconds", "5"}, {"FifoQueue", "true"}, {"Policy", ""}}, Tags: []Pair{{"k", ""}}}},
	{`{"AttributeNames":["All"],"MessageSystemAttributeNames":["SenderId"],"MessageAttributeNames":[],"WaitTimeSeconds":-1}`,
		"Action=ReceiveMessage&AttributeName=All&MessageSystemAttributeName.1=SenderId&MessageAttributeName=&WaitTimeSeconds=-1&Action=ReceiveMessage",
		Request{Action: "ReceiveMessage", AttributeNames: []string{"All", "SenderId"}, WaitTimeSeconds: Optional[int]{-1, true}}},
	{`{"Entries":[{"Id":"a","ReceiptHandle":"h","VisibilityTimeout":7},{"Id":"b"}]}`,
		"Action=ChangeMessageVisibilityBatch&ChangeMessageVisibilityBatchRequestEntry.2.Id=b&ChangeMessageVisibilityBatchRequestEntry.1.Id=a" +
			"&ChangeMessageVisibilityBatchRequestEntry.1.ReceiptHandle=h&ChangeMessageVisibilityBatchRequestEntry.1.VisibilityTimeout=7",
		Request{Action: "ChangeMessageVisibilityBatch", Entries: []Entry{{ID: "a", ReceiptHandle: "h", VisibilityTimeout: Optional[int]{7, true}}, {ID: "b"}}}},
}

func TestBothProtocolsDecodeAlike(t *testing.T) {
	for _, test := range equivalents {
		for p, body := range map[Protocol]string{JSON: test.json, Query: test.form} {
			if got, err := decode(p, test.want.Action, body); err != nil || !reflect.DeepEqual(got, test.want) {
				t.Errorf("%s:\n got %+v, %v\nwant %+v", body, got, err, test.want)
			}
		}
	}
}

var malformed = []struct {
	protocol Protocol
	body     string
	want     *Kind
}{
	{JSON, `{"MessageBody":"x"`, malformedJSON},
	{JSON, `[]`, malformedJSON},
	{JSON, `null`, malformedJSON},
	{JSON, `{} {}`, malformedJSON},
	{JSON, strings.Repeat(`{"a":`, 20_000), malformedJSON},
	{JSON, `{"MessageBody":5}`, malformedJSON},
	{JSON, `{"DelaySeconds":"5"}`, malformedJSON},
	{JSON, `{"DelaySeconds":1.5}`, malformedJSON},
	{JSON, `{"DelaySeconds":4294967296}`, malformedJSON},
	{JSON, `{"Entries":{}}`, malformedJSON},
	{JSON, `{"Entries":[1]}`, malformedJSON},
	{JSON, `{"Attributes":{"a":{}}}`, malformedJSON},
	{JSON, `{"MessageAttributes":{"a":{"BinaryValue":"*"}}}`, malformedJSON},
	{JSON, `{"Entries":[{}` + strings.Repeat(",{}", MaxBatchEntries) + `]}`, tooManyEntries},
	{JSON, `{"TagKeys":[""` + strings.Repeat(`,""`, maxItems) + `]}`, InvalidParameterValue},
	{Query, "MessageBody=%zz", malformedQuery},
	{Query, "DelaySeconds=soon", InvalidParameterValue},
	{Query, "MessageBody=a&MessageBody=b", InvalidParameterValue},
	{Query, "Attribute.1.Value=x", InvalidParameterValue},
	{Query, strings.Repeat("a=b&", maxItems+1), InvalidParameterValue},
}

func TestMalformedRequests(t *testing.T) {
	for _, test := range malformed {
		if _, err := decode(test.protocol, "A", test.body); err == nil || err.Kind != test.want {
			t.Errorf("%.60s: got %+v, want %s", test.body, err, test.want.Code)
		}
	}
}

func TestBrokenUnicodeIsNotRepaired(t *testing.T) {
	for _, body := range []string{`\ud83d`, `\ud83dx`, `\ude00\ud83d`, "\xff"} {
		if r, err := decode(JSON, "A", `{"MessageBody":"`+body+`"}`); err != nil || ValidText(r.MessageBody) {
			t.Errorf("%q became %q, %v", body, r.MessageBody, err)
		}
	}
}

func TestProtocolOf(t *testing.T) {
	for _, test := range []struct {
		target string
		header http.Header
		want   Protocol
	}{
		{"/", http.Header{"Content-Type": {typeJSON + "; charset=utf-8"}, HeaderTarget: {"AmazonSQS.A"}}, JSON},
		{"/", http.Header{"Content-Type": {typeJSON}}, JSON},
		{"/?Action=A", http.Header{"Content-Type": {typeJSON}}, Query},
		{"/", http.Header{HeaderTarget: {"AmazonSQS.A"}}, Query},
		{"/", http.Header{"Accept": {"application/json"}}, QueryAsJSON},
	} {
		r := httptest.NewRequest(http.MethodPost, test.target, nil)
		if r.Header = test.header; ProtocolOf(r) != test.want {
			t.Errorf("%s with %v is protocol %d", test.target, test.header, ProtocolOf(r))
		}
	}
}

func addSeeds(f *testing.F, p Protocol) {
	for _, test := range equivalents {
		f.Add(map[Protocol]string{JSON: test.json, Query: test.form}[p])
	}
	for _, test := range malformed {
		if test.protocol == p && len(test.body) < 200 {
			f.Add(test.body)
		}
	}
}

// FuzzJSON compares the decoder with encoding/json.
func FuzzJSON(f *testing.F) {
	addSeeds(f, JSON)
	f.Fuzz(func(t *testing.T, body string) {
		r, err := decode(JSON, "A", body)
		if err != nil {
			checkError(t, err)
			return
		}
		var object map[string]json.RawMessage
		if body != "" && json.Unmarshal([]byte(body), &object) != nil {
			t.Fatal("accepted what is not a JSON object")
		}
		var want *string
		if json.Unmarshal(object["MessageBody"], &want) == nil && want != nil && utf8.ValidString(r.MessageBody) && r.MessageBody != *want {
			t.Fatalf("the body is %q, want %q", r.MessageBody, *want)
		}
	})
}

// FuzzQuery compares the decoder with net/url.
func FuzzQuery(f *testing.F) {
	addSeeds(f, Query)
	f.Fuzz(func(t *testing.T, body string) {
		r, err := decode(Query, "", body)
		if err != nil {
			checkError(t, err)
			return
		}
		values, parseErr := url.ParseQuery(strings.ReplaceAll(body, ";", "%3B"))
		if parseErr != nil {
			t.Fatalf("accepted what is not a form: %v", parseErr)
		}
		if values.Has("MessageBody") && r.MessageBody != values.Get("MessageBody") || len(r.Entries) > MaxBatchEntries {
			t.Fatalf("decoded %+v", r)
		}
	})
}

// FuzzSNSQuery encodes a batch entry as the SDKs do, among any other parameters, and compares it
// with what the decoder returns.
func FuzzSNSQuery(f *testing.F) {
	f.Add("a & b", "n.1", "Attributes.entry.1.key=k&Attributes.entry.1.value=&Tags=")
	f.Add("\xff", "", "Tags.member.1.Key=k&TagKeys.member.1=k&Subject.member=")
	f.Fuzz(func(t *testing.T, text, name, others string) {
		const entry, attribute = "PublishBatchRequestEntries.member.1.", "MessageAttributes.entry.1."
		body := others + "&" + url.Values{
			"Version": {"2010-03-31"}, entry + "Message": {text}, entry + "Subject": {name},
			entry + attribute + "Name": {name}, entry + attribute + "Value.StringValue": {text},
		}.Encode()
		r, err := decode(Query, "", body)
		if err != nil {
			checkError(t, err.In(SNSQuery))
			return
		}
		want := []Entry{{MessageBody: text, Subject: Optional[string]{name, true}, MessageAttributes: []Attribute{{Name: name, StringValue: text}}}}
		if unescaped, _ := url.QueryUnescape(others); !strings.Contains(unescaped, "Entries") && !reflect.DeepEqual(r.Entries, want) {
			t.Fatalf("decoded %+v, want %+v", r.Entries, want)
		}
	})
}

func checkError(t *testing.T, err *Error) {
	t.Helper()
	if err.Status != http.StatusBadRequest || !ValidText(err.Message) {
		t.Fatalf("a malformed request got %d %q", err.Status, err.Message)
	}
}
