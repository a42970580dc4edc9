package sqs

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

func TestBothAPIsAndTheCLISeeTheSameMessages(t *testing.T) {
	s := connect(t)
	for kind, create := range queueKinds {
		s.run(kind, func(s *session) {
			q := create(s)
			if listed := s.node.cli(s.T, adminKey, "queue", "list", "--limit", "1000"); !strings.Contains(listed, q.nativeName()+" ") {
				s.Errorf("the CLI does not list %s", q.nativeName())
			}
			do(s, s.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("from the SDK"), MessageGroupId: new("g"),
				MessageAttributes: messageAttributes{"n": textAttribute("Number", "1"), "b": binaryAttribute("Binary", 0, 0xff)}})
			var got struct {
				Payload, Group, Lease string
				Attributes            map[string]string
			}
			response{body: s.node.cli(s.T, adminKey, "recv", q.nativeName(), "--json")}.decode(s, &got)
			equal(s, "payload", got.Payload, "from the SDK")
			equal(s, "attributes", got.Attributes, pairs("n", "1", "b", "AP8="))
			equal(s, "group", got.Group, map[string]string{"fifo": "g"}[kind])
			do(s, s.DeleteMessage, &sqs.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: &got.Lease})

			s.node.cli(s.T, adminKey, "send", q.nativeName(), "from the CLI", "--attribute", "tenant=acme", "--attribute", "AWS.reserved=omitted")
			m := q.receive(1, "from the CLI")[0]
			equal(s, "attributes", m.MessageAttributes, messageAttributes{"tenant": textAttribute("String", "acme")})
			equal(s, "the message reports a group", m.Attributes["MessageGroupId"] != "", kind == "fifo")
			s.node.cli(s.T, adminKey, "ack", *m.ReceiptHandle)
			equal(s, "stats", q.stats(), nativeStats{AddedTotal: 2, AckedTotal: 2})
		})
	}
}

func TestABinaryPayloadIsDeliveredInBase64(t *testing.T) {
	q := connect(t).standard()
	q.node.v1(t, "POST", q.nativePath()+"/send", "\x00\xff")
	equal(t, "attributes", q.receive(1, "AP8=")[0].MessageAttributes, messageAttributes{"spoolraft.encoding": textAttribute("String", "base64")})
}

func TestATraceContextReachesNativeConsumers(t *testing.T) {
	q := connect(t).standard()
	const trace = "4bf92f3577b34da6a3ce929d0e0e4736"
	q.call(jsonRequest, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "b"}, "Traceparent", "00-"+trace+"-00f067aa0ba902b7-01").ok(t)
	if got := q.node.v1(t, "POST", q.nativePath()+"/recv", "").header.Get("Traceparent"); !strings.Contains(got, trace) {
		t.Errorf("traceparent is %q", got)
	}
}

func TestBothAPIsSeeTheSameSettings(t *testing.T) {
	s := connect(t)
	dead := s.standard()
	q := s.standard("VisibilityTimeout", "0", "MessageRetentionPeriod", "600", "DelaySeconds", "900", "RedrivePolicy", dead.policy(3))
	var got struct{ Settings object }
	s.node.v1(t, "GET", q.nativePath(), "").decode(t, &got)
	for name, want := range (object{"leaseTimeoutSeconds": 1.0, "retentionSeconds": 600.0, "maxRetries": 2.0, "deadLetterQueue": dead.name, "dedupWindowSeconds": 300.0, "unlimitedRetries": nil}) {
		equal(t, name, got.Settings[name], want)
	}
	s.node.v1(t, "PATCH", q.nativePath(), `{"leaseTimeoutSeconds": 0, "retentionSeconds": 700, "maxRetries": 6, "paused": true}`)
	attributes := q.attributes()
	equal(t, "a lease that never ends", attributes["VisibilityTimeout"], "43200")
	equal(t, "retention", attributes["MessageRetentionPeriod"], "700")
	equal(t, "policy", attributes["RedrivePolicy"], dead.policy(7))

	s.node.v1(t, "POST", q.nativePath()+"/send", "not delayed") // DelaySeconds applies only to SQS requests.
	q.receive(1)
	s.node.v1(t, "PATCH", q.nativePath(), `{"paused": false}`)
	q.receive(1, "not delayed")
}

func TestARateLimitIsNoErrorForAConsumer(t *testing.T) {
	q := connect(t).standard()
	q.node.v1(t, "PATCH", q.nativePath(), `{"recvRateLimit": {"intervalMicros": 3600000000, "burst": 1}}`)
	q.send("one", "two")
	q.receive(10, "one")
	equal(t, "messages", do(t, q.ReceiveMessage, q.receiveInput(10, 1)).Messages, nil)
}

func TestNativeQueuesServeSQSClients(t *testing.T) {
	s, _ := connect(t).inNewSpool("")
	s.node.cli(t, adminKey, "queue", "create", "native:fifo", "--spool", s.spool)
	q := &queue{s, "native.fifo", do(t, s.GetQueueUrl, &sqs.GetQueueUrlInput{QueueName: new("native.fifo")}).QueueUrl}
	equal(t, "FifoQueue", q.attributes()["FifoQueue"], "true")
	// Without a deduplication window, a FIFO queue could not deduplicate, so it rejects sends.
	refused(t, invalidValue, s.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("b"), MessageGroupId: new("g"), MessageDeduplicationId: new("id")})
	s.node.v1(t, "PATCH", q.nativePath(), `{"dedupWindowSeconds": 300}`)
	q.sendKeyed("kept", "g", "id")

	s.node.v1(t, "DELETE", q.nativePath()+"?mode=drain", "")
	refused(t, noQueue, s.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("b"), MessageGroupId: new("g"), MessageDeduplicationId: new("other")})
	refused(t, prefixed("QueueDeletedRecently"), s.CreateQueue, &sqs.CreateQueueInput{QueueName: &q.name, Attributes: pairs("FifoQueue", "true")})
	q.receive(1, "kept")
}

func TestServerFlags(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 1, "--sqs-url", "https://queues.test", "--sqs-retry-dedup=false", "--sqs-keys=", "--max-payload", "2000")
	s := session{T: t, cluster: c, node: c.nodes[0], spool: "default"}.as(token(adminKey))
	q := s.standard()
	equal(t, "URL", *q.url, "https://queues.test/000000000000/"+q.name)
	call := q.invoke("")
	call.try(s.node, numbers(1, 2)...)
	call.stored("without retry deduplication", 2)
	refused(t, invalidValue, s.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new(strings.Repeat("x", 2001))})
	equal(t, "a pair without master keys", s.submit(s.node.request(t, "GET", "/v1/key/sqs", "")).status, http.StatusNotFound)
	equal(t, "counted sends", s.metric(`spoolraft_http_requests_total{operation="sqs_send_message",outcome="ok"}`), 2)
}

func TestTLSAppliesToTheListener(t *testing.T) {
	t.Parallel()
	certs := t.TempDir()
	check(t, exec.Command(spoolraft, "cert", "dev", certs).Run())
	c := ownCluster(t, 1, "--tls", certs+"/n1", "--https", parts.FreeAddress(t))
	ca, err := os.ReadFile(certs + "/ca.crt")
	check(t, err)
	trusted := &tls.Config{RootCAs: x509.NewCertPool()}
	trusted.RootCAs.AppendCertsFromPEM(ca)
	s := c.connect(t, c.nodes[0])
	endpoint := strings.Replace(s.node.sqs, "http:", "https:", 1)
	s.Client = sqs.New(s.Options(), func(o *sqs.Options) {
		o.BaseEndpoint, o.HTTPClient = &endpoint, &http.Client{Transport: &http.Transport{TLSClientConfig: trusted, ForceAttemptHTTP2: true}}
	})
	q := s.standard()
	equal(t, "URL", *q.url, endpoint+"/000000000000/"+q.name)
	q.send("encrypted")
	q.receive(1, "encrypted")
	if got, err := roundTrip(s.sign(jsonRequest(t, s.node.sqs, "ListQueues", object{}))); err == nil && got.status == http.StatusOK {
		t.Error("the listener also speaks plain HTTP")
	}
}
