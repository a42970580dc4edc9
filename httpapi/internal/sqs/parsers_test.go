package sqs

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

func TestNames(t *testing.T) {
	longest := strings.Repeat("q", maxNameLength)
	for name, want := range map[string]string{
		"a-B_1": "a-B_1", "a.fifo": "a:fifo", longest: longest, longest[5:] + ".fifo": longest[5:] + ":fifo",
		"": "", ".fifo": "", "a.b": "", "a:fifo": "", "a.fifo.fifo": "", "é": "", longest + "q": "", longest[4:] + ".fifo": "",
	} {
		if got := nativeName(name); got != want || want != "" && awsName(got) != name {
			t.Errorf("%q is %q, want %q", name, got, want)
		}
	}
}

var queueURLs = map[string][2]string{
	"https://any.example:1/000000000000/q.fifo": {"default", "q.fifo"},
	"http://h/a%3Ab/q/?x=/":                     {"a:b", "q"},
	"/shop/q":                                   {"shop", "q"},
	"q":                                         {"", "q"},
	"http://h":                                  {},
	"http://h/a/b/c":                            {},
	"/a/%zz":                                    {},
}

func TestQueueURLs(t *testing.T) {
	for url, want := range queueURLs {
		if spool, name, ok := parseQueueURL(url); ok != (want[1] != "") || ok && [2]string{spool, name} != want {
			t.Errorf("%s: %q, %q, %v", url, spool, name, ok)
		}
	}
}

func TestMessageIDs(t *testing.T) {
	for id, want := range map[fsm.StableID]string{
		{Queue: 1, Message: 2}:                         "00000000-0000-8001-8000-000000000002",
		{Queue: 0x123456789abcdef, Message: 1<<62 - 1}: "12345678-9abc-8def-bfff-ffffffffffff",
	} {
		if back, ok := ParseMessageID(want); messageID(id) != want || !ok || back != id {
			t.Errorf("%v is %s, and %s is %v", id, messageID(id), want, back)
		}
		if id, ok := ParseMessageID(strings.Replace(want, "-8", "-4", 1)); ok {
			t.Errorf("a UUID of another version is %v", id)
		}
	}
}

func TestAttributeChecksums(t *testing.T) {
	for want, attributes := range map[string][]wire.Attribute{
		"":                                 nil,
		"235c5c510d26fb653d073faed50ae77c": {{Name: "timestamp", DataType: "Number", StringValue: "1493147359900"}},
		"a75af2162064b5620e337e05d8ca0cb3": {{Name: "b", DataType: "Binary", BinaryValue: "\x00\xff"}, {Name: "n", DataType: "Number", StringValue: "1"}},
	} {
		if got := md5OfAttributes(attributes); got != want {
			t.Errorf("%v has %q, want %q", attributes, got, want)
		}
	}
}

func TestNumbers(t *testing.T) {
	for text, want := range map[string]bool{
		"0": true, "-0.0e999": true, "+1.": true, ".5": true, "1E126": true, "1e-128": true, "0.001e-125": true, strings.Repeat("9", 38) + "000": true,
		"": false, ".": false, "e1": false, "NaN": false, "0x1": false, "1 ": false, "1\n": false, "1.1e126": false, "9e-129": false, strings.Repeat("9", 39): false,
	} {
		if validNumber(text) != want {
			t.Errorf("%q is valid: %v", text, !want)
		}
	}
}

const testInvocation = "0f8fad5b-d9cb-469f-a165-70867728950e"

func TestInvocations(t *testing.T) {
	for headers, want := range map[[2]string]uint8{
		{testInvocation, "attempt=1"}: 1, {testInvocation, "ttl=20260102T030405Z; max=20;attempt=16"}: 16,
		{testInvocation, "attempt=0"}: 0, {testInvocation, "attempt=17"}: 0, {testInvocation, "attempt=1; attempt=2"}: 0, {testInvocation, "max=3"}: 0,
		{testInvocation + "0", "attempt=1"}: 0, {"constant", "attempt=1"}: 0, {strings.Repeat("0", 36), "attempt=1"}: 0,
	} {
		if _, got := invocationOf(http.Header{wire.HeaderInvocation: headers[:1], wire.HeaderAttempt: headers[1:]}); got != want {
			t.Errorf("%q is attempt %d, want %d", headers, got, want)
		}
	}
}

func TestContentHashCoversEveryParameter(t *testing.T) {
	set := wire.Optional[string]{Value: "x", Set: true}
	seen := make(map[[32]byte]bool)
	for _, e := range []wire.Entry{
		{}, {ID: "x"}, {MessageBody: "x"}, {MessageGroupID: set}, {MessageDeduplicationID: set},
		{DelaySeconds: wire.Optional[int]{Set: true}}, {DelaySeconds: wire.Optional[int]{Value: 1, Set: true}},
		{MessageAttributes: []wire.Attribute{{Name: "x"}}}, {MessageAttributes: []wire.Attribute{{DataType: "x"}}},
		{MessageAttributes: []wire.Attribute{{StringValue: "x"}}}, {MessageAttributes: []wire.Attribute{{BinaryValue: "x"}}},
		{MessageSystemAttributes: []wire.Attribute{{Name: "x"}}},
	} {
		sum := contentHash([]item{{Entry: &e}})
		if seen[sum] {
			t.Errorf("%+v has the hash of another message", e)
		}
		seen[sum] = true
	}
}

// TestProtocolDataIsStable pins the format of the protocol data, which holds the SQS-specific fields of a
// stored message.
func TestProtocolDataIsStable(t *testing.T) {
	const stored = "s\x03opsd\x01dt\x01tj\x01ja\x08n Number"
	c := &Call{Caller: Caller{Name: "ops"}, HTTP: &http.Request{}}
	e, err := c.envelopeOf(&wire.Entry{
		Subject:                 wire.Optional[string]{Value: "j", Set: true},
		MessageSystemAttributes: []wire.Attribute{{StringValue: "t"}},
		MessageGroupID:          wire.Optional[string]{Value: "g", Set: true},
		MessageAttributes:       []wire.Attribute{{Name: "n", DataType: "Number", StringValue: "1"}, {Name: "s", DataType: "String", StringValue: "x"}},
	}, "d")
	if err != nil || e.ProtocolData() != stored || e.Group() != "" || e.Tenant() != "g" {
		t.Errorf("stored %q in group %q, %v", e.ProtocolData(), e.Group(), err)
	}
	want := protocolData{sender: "ops", traceHeader: "t", dedupID: "d", subject: "j", group: "g", types: map[string]string{"n": "Number"}}
	if got := parseProtocolData("?\x05laterg\x01g" + stored); !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v", got)
	}
}

// FuzzAttribute checks that an attribute which a send accepts is received unchanged.
func FuzzAttribute(f *testing.F) {
	f.Add("é.1", "Binary.a b", "", "\x00")
	f.Add("n", "Number.java.lang.Long", "-1.5e3", "")
	f.Add("AWS.x", "String.", "\x00", "")
	f.Fuzz(func(t *testing.T, name, dataType, text, binary string) {
		sent := wire.Attribute{Name: name, DataType: dataType, StringValue: text, BinaryValue: binary}
		entry := wire.Entry{MessageBody: "x", MessageAttributes: []wire.Attribute{sent}}
		if err := checkContent(&entry, maxMessageBytes); err != nil {
			if !wire.ValidText(err.Message) {
				t.Fatalf("XML cannot carry the error %q", err.Message)
			}
			return
		}
		e, err := (&Call{HTTP: &http.Request{}}).envelopeOf(&entry, "")
		data := parseProtocolData(e.ProtocolData())
		if got, ok := data.attributeOf(name, e.Attributes()[name]); err != nil || !ok || got != sent {
			t.Fatalf("received %+v, %v, %v", got, ok, err)
		}
	})
}

// FuzzText gives one text to each of the small parsers.
func FuzzText(f *testing.F) {
	for url := range queueURLs {
		f.Add(url)
	}
	f.Add("arn:aws:sqs:r:000000000000:q.fifo")
	f.Add(`{"deadLetterTargetArn":"arn:aws:sqs:r:1:q","maxReceiveCount":"5"}`)
	f.Add(`{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:r:1:q"]}`)
	f.Add("s\xff\xff\xff\xff\x0fx")
	f.Add("attempt=2; max=3")
	f.Fuzz(func(t *testing.T, text string) {
		if _, name, ok := parseQueueURL(text); ok && (name == "" || strings.Contains(name, "/")) {
			t.Errorf("the URL names %q", name)
		}
		if _, name := parseARN(text); name != "" && !fsm.ValidName(name) {
			t.Errorf("the ARN names %q", name)
		}
		if policy, ok := parseRedrive(text); ok && (policy.arn == "" || policy.receives-1 > fsm.MaxMaxRetries) {
			t.Errorf("the policy is %+v", policy)
		}
		if all, sources, ok := parseAllowPolicy(text); ok && (all && len(sources) > 0 || len(sources) > maxSourceQueues) {
			t.Errorf("the policy allows %v and %q", all, sources)
		}
		if data := parseProtocolData(text); !strings.Contains(text, data.sender) {
			t.Errorf("the sender is %q", data.sender)
		}
		if _, n := invocationOf(http.Header{wire.HeaderInvocation: {testInvocation}, wire.HeaderAttempt: {text}}); n > fsm.MaxAttempt {
			t.Errorf("the attempt is %d", n)
		}
	})
}

func TestMessagesInFlightDoNotFailAMoveTask(t *testing.T) {
	for expected, want := range map[uint64]string{2: "COMPLETED", 3: "FAILED"} {
		if got, _ := statusOf(&fsm.Job{Status: fsm.JobDone, Expected: expected, Done: 2, Skipped: 1}); got != want {
			t.Errorf("a task that moved 2 of %d messages is %s", expected, got)
		}
	}
}
