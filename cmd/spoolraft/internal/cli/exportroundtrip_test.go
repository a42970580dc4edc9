package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// awsCall makes an SQS or SNS request that must succeed, with a JSON body if it has a target and otherwise a form.
type awsCall func(service, target, body string) []byte

// onlyBackups is a cluster whose other endpoints panic.
type onlyBackups struct {
	httpapi.Cluster
	node *cluster.Node
}

func (c onlyBackups) Backup(ctx context.Context) (io.WriterTo, error) { return c.node.Backup(ctx) }

// newSQSShell is like [newShell], for a node that serves backups, SQS and SNS.
func newSQSShell(t *testing.T) (shell, awsCall) {
	t.Helper()
	n := readyNode(t)
	server, err := httpapi.New(httpapi.Config{Broker: n, Cluster: onlyBackups{node: n}, AnyKey: true, SQS: &httpapi.SQSConfig{}})
	if err != nil {
		t.Fatal(err)
	}
	native, aws := httptest.NewServer(server), httptest.NewServer(server.SQSHandler())
	t.Cleanup(native.Close)
	t.Cleanup(aws.Close)
	api, err := client.New(client.Config{Nodes: []string{native.URL}, Key: "k"})
	if err != nil {
		t.Fatal(err)
	}
	return shell{t, native.URL, api}, func(service, target, body string) []byte {
		r, _ := http.NewRequest(http.MethodPost, aws.URL, strings.NewReader(body))
		if r.Header.Set("Content-Type", "application/x-www-form-urlencoded"); target != "" {
			r.Header = http.Header{"Content-Type": {"application/x-amz-json-1.0"}, "X-Amz-Target": {target}}
		}
		parts.NewSignerFor(service, "k", "k", time.Now()).Sign(r, body)
		res, err := aws.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		text, _ := io.ReadAll(res.Body)
		if res.StatusCode != http.StatusOK {
			t.Fatalf("%.200s: %s", body, text)
		}
		return text
	}
}

// sendGenerated sends or publishes one message, natively or through SQS or SNS.
func sendGenerated(s shell, aws awsCall, r *rand.Rand) {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	text := func() string {
		return pick("twin", `{"a": "<é>\\"}`, "a\r\nb\u2028😀", "5", strings.Repeat("compress me ", 400))
	}
	form := url.Values{"MessageGroupId": {pick("a", "b")}}
	addAttributes := func(prefix string) {
		for i := range r.IntN(4) {
			kind := [][3]string{{"String", "StringValue", text()}, {"Number.float", "StringValue", "9.5"}, {"Binary", "BinaryValue", "AAH/"}}[r.IntN(3)]
			at := fmt.Sprint(prefix, i+1)
			form.Set(at+".Name", fmt.Sprint("name", i))
			form.Set(at+".Value.DataType", kind[0])
			form.Set(at+".Value."+kind[1], kind[2])
		}
	}
	switch r.IntN(3) {
	case 0:
		addAttributes("MessageAttributes.entry.")
		form.Set("Message", text())
		aws("sns", "", "Action=Publish&Version=2010-03-31&TopicArn=arn:aws:sns:eu-west-1:000000000000:events&"+pick("", "Subject=Paid&")+form.Encode())
	case 1:
		addAttributes("MessageAttribute.")
		form.Set("MessageBody", text())
		const trace = "MessageSystemAttribute.1.Name=AWSTraceHeader&MessageSystemAttribute.1.Value.DataType=String&MessageSystemAttribute.1.Value.StringValue=Root%3D1&"
		aws("sqs", "", "Action=SendMessage&"+pick("QueueUrl=raw&", fmt.Sprintf("QueueUrl=line.fifo&MessageDeduplicationId=%d&", r.Int()))+pick("", trace)+form.Encode())
	default:
		m := client.Message{
			Payload: []byte(pick(text(), "", "\xff\x00")), Attributes: map[string]string{"note": text()}, Group: pick("", "a", "b"), Priority: r.IntN(2),
			Traceparent: pick("", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"),
		}
		if _, err := s.api.Publish(s.t.Context(), "events", m); err != nil {
			s.t.Fatal(err)
		}
	}
}

// consumed empties a queue, and returns what native and SQS consumers saw of each message, without its own ids and
// times. The key has the message's group, which may be empty, and its position in that group.
func consumed(s shell, aws awsCall, queue string) map[string]any {
	seen, positions, sizes := map[string]any{}, map[string]string{}, map[string]int{}
	peeked := s.messages("peek --all " + queue)
	for _, m := range peeked {
		sizes[m.Group]++
		positions[m.StableID] = fmt.Sprintf("/%s/%d", m.Group, sizes[m.Group])
	}
	for line, all := range map[string][]deliveryJSON{
		"peek": peeked,
		"recv": s.messages("recv --count 1000 --per-group 1000 --wait 0 " + queue),
	} {
		for _, m := range all {
			if m.Lease != "" {
				if err := s.api.Release(s.t.Context(), m.Lease, 0); err != nil {
					s.t.Fatal(err)
				}
			}
			key := fmt.Sprint(line, positions[m.StableID])
			m.ID, m.StableID, m.CreatedAt, m.ExpiresAt, m.Lease, m.LeaseExpiresAt = "", "", "", "", "", ""
			seen[key] = m
		}
	}
	queue = strings.Replace(queue, ":fifo", ".fifo", 1)
	for range positions {
		var got struct{ Messages []map[string]any }
		text := aws("sqs", "AmazonSQS.ReceiveMessage", fmt.Sprintf(`{"QueueUrl": %q, "AttributeNames": ["All"], "MessageAttributeNames": ["All"]}`, queue))
		if err := json.Unmarshal(text, &got); err != nil || len(got.Messages) != 1 {
			s.t.Fatalf("received %s, %v", text, err)
		}
		m := got.Messages[0]
		aws("sqs", "AmazonSQS.DeleteMessage", fmt.Sprintf(`{"QueueUrl": %q, "ReceiptHandle": %q}`, queue, m["ReceiptHandle"]))
		seen[fmt.Sprint("sqs", positions[m["MessageId"].(string)])] = m
		m["MessageId"], m["ReceiptHandle"] = nil, nil
		for _, name := range []string{"SentTimestamp", "ApproximateFirstReceiveTimestamp", "SequenceNumber"} {
			delete(m["Attributes"].(map[string]any), name)
		}
	}
	return seen
}

func TestExportAndImportKeepWhatConsumersSee(t *testing.T) {
	t.Parallel()
	s, aws := newSQSShell(t)
	s.ok("topic create events")
	aws("sqs", "AmazonSQS.CreateQueue", `{"QueueName": "line.fifo", "Attributes": {"FifoQueue": "true"}}`)
	for queue, options := range map[string]string{"raw": "", "wrapped": "--sns-envelope --unordered"} {
		s.ok("queue create --dedup-window 1h " + queue)
		s.ok("topic subscribe events " + queue + " " + options)
	}
	r := rand.New(rand.NewPCG(1, 0))
	for range testtier.Cases(30, 300) {
		sendGenerated(s, aws, r)
	}
	for _, queue := range []string{"raw", "wrapped", "line:fifo"} {
		backup := s.ok("backup -")
		want := consumed(s, aws, queue)
		for _, round := range []string{"copy", "copy-of-copy"} {
			export := s.exits(exit.Done, "", backup, "export --from -", queue).stdout
			if got := s.exits(exit.Done, "", export, "send --batch --dedup-key", round, queue); got.stderr != "" {
				t.Errorf("the import says %q", got.stderr)
			}
			backup = s.ok("backup -")
			if got := consumed(s, aws, queue); !reflect.DeepEqual(got, want) {
				t.Fatalf("the %s of %s is\n%.2000q\nwant\n%.2000q", round, queue, fmt.Sprint(got), fmt.Sprint(want))
			}
		}
	}
}

func TestPeekAndRecvSayWhatTheyLack(t *testing.T) {
	t.Parallel()
	s, _ := newSQSShell(t)
	for _, line := range []string{"topic create events", "queue create q", "queue create copy", "topic subscribe events q --sns-envelope"} {
		s.ok(line)
	}
	s.exits(exit.Done, "", "a\nb\nc\n", "publish events --lines")
	for _, line := range []string{"peek q", "recv q", "recv q --count 2 --per-group 2"} {
		export := s.exits(exit.Done, "SNS notifications", "", line+" --json").stdout
		s.exits(exit.Done, "name no topic", export, "send copy --batch")
	}
	if got := s.exits(exit.Done, "", "", "peek copy --all --json"); got.stderr != "" {
		t.Errorf("for native messages, peek says %q", got.stderr)
	}
}

func TestOnlyAnAdministratorImportsAProvenance(t *testing.T) {
	t.Parallel()
	keys, err := httpapi.ParseKeys(strings.NewReader("k\nproducer scopes=send\n"))
	if err != nil {
		t.Fatal(err)
	}
	api, err := httpapi.New(httpapi.Config{Broker: readyNode(t), Keys: keys, MaxPayloadBytes: 1024})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api)
	defer server.Close()
	s := shell{t: t, url: server.URL}
	s.ok("queue create q")
	largest := fmt.Sprintf(`{"payload": %q, "provenance": "cwNvcHM="}`, strings.Repeat("x", 1024)) // The sender is "ops".
	asProducer := []string{"send", "q", "--batch", "--api", server.URL, "--key", "producer"}
	if got := runAlone(largest, asProducer); got.code != exit.Refused || !strings.Contains(got.stderr, "--drop-provenance") {
		t.Errorf("a producer's import: %+v", got)
	}
	if got := runAlone(largest, append(asProducer, "--drop-provenance")); got.code != exit.Done {
		t.Errorf("with --drop-provenance: %+v", got)
	}
	s.exits(exit.Done, "", largest, "send q --batch")
	s.exits(exit.Refused, "provenance of the item is damaged", `{"payload": "x", "provenance": "cwNv"}`, "send q --batch")
	if n := len(s.messages("peek q --all")); n != 2 {
		t.Errorf("%d messages are stored", n)
	}
}

func (onlyBackups) DiskReserve() uint64 { return 0 }
