package httpapi

import (
	"strings"
	"testing"
)

// TestNativeViewOfAnSQSQueue checks that the native API shows what SQS clients have set. A native request
// for "q.fifo" must get an error that gives the queue's native name, "q:fifo".
func TestNativeViewOfAnSQSQueue(t *testing.T) {
	r := newSQSRig(t)
	r.ok("CreateQueue", `"QueueName":"tagged","Attributes":{"DelaySeconds":"30"},"tags":{"team":"billing"}`)
	const queues = "/v1/spools/default/queues/"
	if got := decode[queueJSON](t, do(r, "GET", queues+"tagged", "")).SQS; got.Attributes["DelaySeconds"] != "30" || got.Tags["team"] != "billing" {
		t.Errorf("the queue shows %+v", got)
	}
	newQueue(t, r.Server, "")
	if got := fields(t, do(r, "GET", testQueue, ""))["sqs"]; got != nil {
		t.Errorf("a native queue shows %v", got)
	}
	if got := wantProblem(t, do(r, "GET", queues+"q.fifo", ""), 400, "").Message; !strings.Contains(got, "q.fifo is named q:fifo") {
		t.Errorf("the error is %q", got)
	}
}
