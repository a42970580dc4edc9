package limits

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestMessageRequestsFitTheirStack checks that sends, receives and settlements need no more than the stack of 16 KiB
// that a node counts for a request. Go doubles a stack that is too small, so one more field in a command or a query can
// take a crowd of requests beyond the budget.
//
// An HTTP/1 connection keeps its goroutine, and this node never shrinks a stack. The stacks of idle connections
// therefore show the most that any of their requests has needed.
func TestMessageRequestsFitTheirStack(t *testing.T) {
	t.Setenv("GODEBUG", "gcshrinkstackoff=1,adaptivestackstart=0")
	n := startShared(t)
	n.must(t, n.request("PUT", crowdSpool+"/queues/q", `{"dedupWindowSeconds":60}`))
	n.must(t, n.request("PUT", crowdSpool+"/topics/t", ""))
	n.must(t, n.request("PUT", crowdSpool+"/topics/t/subscriptions/q", `{"filter":{"type":[{"exists":false}]}}`))
	n.must(t, n.request("PUT", "/v1/channels/c", `{"steps":[{"enqueue":{"queue":"q"}}]}`))
	n.must(t, n.sqsRequest("CreateQueue", `{"QueueName":"q.fifo","Attributes":{"FifoQueue":"true","ContentBasedDeduplication":"true"}}`))

	n.checkStacks(t, n.nativeExchanges())
	n.checkStacks(t, n.awsExchanges())
}

// checkStacks runs exchanges that all use one port, over new connections.
func (n *sharedNode) checkStacks(t *testing.T, exchanges []namedExchange) {
	const (
		clients    = 100
		stackBytes = 16 << 10
	)
	before := n.allStacks(t)
	callers := make([]*sharedNode, clients)
	for i := range callers {
		callers[i] = n.overHTTP1(t)
	}
	for _, test := range exchanges {
		test.run(t, callers)
		each := (n.allStacks(t) - before) / clients
		t.Logf("after %q, a connection has %d KiB of stack", test.name, each>>10)
		if each < stackBytes/2 {
			t.Fatal("the connections have not kept their stacks, so this test measures nothing")
		}
		if each > stackBytes*3/2 {
			t.Fatalf("%q doubles its stack. Pass the large values on its path as pointers.", test.name)
		}
	}
}

// exchange makes requests through each of the callers, which have a connection each.
type exchange func(t *testing.T, callers []*sharedNode)

type namedExchange struct {
	name string
	run  exchange
}

// nativeExchanges returns the requests that come in crowds. The receives take the messages of the sends before them.
func (n *sharedNode) nativeExchanges() []namedExchange {
	const (
		queue = crowdSpool + "/queues/q"
		items = `{"items":[{"payload":"a"},{"payload":"b"}]}`
	)
	return []namedExchange{
		{"send", inTurn(n.request("POST", queue+"/send", "x"))},
		{"keyed send", inTurnKeyed(n.request("POST", queue+"/send", "x"))},
		{"batch of sends", inTurn(asJSON(n.request("POST", queue+"/send-batch", items)))},
		{"publish", inTurn(n.request("POST", crowdSpool+"/topics/t/publish", "x"))},
		{"batch of publishes", inTurn(asJSON(n.request("POST", crowdSpool+"/topics/t/publish-batch", items)))},
		{"delivery to a channel", inTurnKeyed(n.request("POST", "/v1/channels/c/deliver", "x"))},
		{"receive and ack", receiveAndAck},
		{"keyed batch of receives", inTurnKeyed(n.request("POST", queue+"/recv-batch?max=1", ""))},
		{"woken poll", n.woken(n.request("POST", emptyPoll, ""))},
		{"woken poll for a batch", n.woken(n.request("POST", crowdSpool+"/queues/empty/recv-batch?max=1&waitSeconds=60", ""))},
	}
}

// awsExchanges is like nativeExchanges, for SQS and SNS.
func (n *sharedNode) awsExchanges() []namedExchange {
	const (
		entries = `"Entries":[{"Id":"a","MessageBody":"a","MessageGroupId":"g"},{"Id":"b","MessageBody":"b","MessageGroupId":"g"}]`
		topic   = "&Version=2010-03-31&TopicArn=arn:aws:sns:us-east-1:000000000000:t"
	)
	sqs := func(action, queue, fields string) request {
		return n.sqsRequest(action, `{"QueueUrl":"`+n.queueURL(queue)+`",`+fields+`}`)
	}
	return []namedExchange{
		{"SQS send", inTurn(sqs("SendMessage", "q", `"MessageBody":"x"`))},
		{"SQS batch of sends", inTurn(sqs("SendMessageBatch", "q", entries))},
		{"SQS batch of FIFO sends", inTurn(sqs("SendMessageBatch", "q.fifo", entries))},
		{"SQS receive and delete", receiveAndDelete},
		{"woken SQS poll", n.woken(sqs("ReceiveMessage", "empty", `"WaitTimeSeconds":20`))},
		{"SNS publish", inTurn(n.snsRequest("Action=Publish&Message=x" + topic))},
		{"SNS batch of publishes", inTurn(n.snsRequest("Action=PublishBatch&PublishBatchRequestEntries.member.1.Id=a&PublishBatchRequestEntries.member.1.Message=x" + topic))},
	}
}

func asJSON(r request) request {
	r.header.Set("Content-Type", "application/json")
	return r
}

// inTurn makes one request at a time. A request that is alone proposes its own log entry, which takes the most stack.
func inTurn(r request) exchange {
	return func(t *testing.T, callers []*sharedNode) {
		for _, caller := range callers {
			caller.must(t, r)
		}
	}
}

// inTurnKeyed is like inTurn, and gives each request a key of its own.
func inTurnKeyed(r request) exchange {
	return func(t *testing.T, callers []*sharedNode) {
		for _, caller := range callers {
			r.header.Set("Idempotency-Key", rand.Text())
			caller.must(t, r)
		}
	}
}

func receiveAndAck(t *testing.T, callers []*sharedNode) {
	for _, caller := range callers {
		leased, _ := caller.must(t, caller.request("POST", crowdSpool+"/queues/q/recv", ""))
		ack := caller.request("POST", crowdSpool+"/ack", "")
		ack.header["Spooler-Lease"] = leased["Spooler-Lease"]
		caller.must(t, ack)
	}
}

func receiveAndDelete(t *testing.T, callers []*sharedNode) {
	for _, caller := range callers {
		queue := `{"QueueUrl":"` + caller.queueURL("q") + `"`
		_, body := caller.must(t, caller.sqsRequest("ReceiveMessage", queue+`}`))
		var got struct {
			Messages []struct{ ReceiptHandle string }
		}
		if err := json.Unmarshal(body, &got); err != nil || len(got.Messages) != 1 {
			t.Fatalf("the receive got %s: %v", body, err)
		}
		caller.must(t, caller.sqsRequest("DeleteMessage", queue+`,"ReceiptHandle":"`+got.Messages[0].ReceiptHandle+`"}`))
	}
}

// woken lets every caller wait in a long poll, and then sends them one message at a time.
func (n *sharedNode) woken(poll request) exchange {
	return func(t *testing.T, callers []*sharedNode) {
		ended := make(chan error, len(callers))
		for _, caller := range callers {
			go func() {
				_, _, err := poll.fetch(t.Context(), caller.client)
				ended <- err
			}()
		}
		await.Until(t, "every poll waits", func() bool {
			_, body := n.must(t, n.request("GET", crowdSpool+"/queues/empty", ""))
			return strings.Contains(string(body), fmt.Sprint(`"waitingReceives":`, len(callers)))
		})
		for range callers {
			n.must(t, n.request("POST", crowdSpool+"/queues/empty/send", "x"))
			if err := <-ended; err != nil {
				t.Fatal(err)
			}
		}
	}
}

// overHTTP1 returns the node with another client, which speaks HTTP/1. That client's connections stay open until
// the test ends.
func (n *sharedNode) overHTTP1(t *testing.T) *sharedNode {
	caller := *n
	caller.client = &http.Client{Transport: &http.Transport{TLSClientConfig: n.tls.Clone()}}
	t.Cleanup(caller.client.CloseIdleConnections)
	return &caller
}

var stackMetric = regexp.MustCompile(`(?m)^go_memstats_stack_inuse_bytes (.+)$`)

// allStacks returns the memory of all stacks of the node.
func (n *sharedNode) allStacks(t *testing.T) int {
	_, page := n.must(t, n.request("GET", "/metrics", ""))
	match := stackMetric.FindSubmatch(page)
	if match == nil {
		t.Fatal("the node does not report its stacks")
	}
	bytes, err := strconv.ParseFloat(string(match[1]), 64)
	if err != nil {
		t.Fatal(err)
	}
	return int(bytes)
}
