package httpapi

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestATopicWithoutSubscriptionsRefusesAPublishAndKeepsNoKey(t *testing.T) {
	s := newTestServer(t, newLocalBroker())
	const topic = spoolURL + "/topics/events"
	wantStatus(t, do(s, "PUT", topic, ""), 201)
	refused := do(s, "POST", topic+"/publish", "x", headerDedupString, "k")
	wantStatus(t, refused, 409)
	wantText(t, refused.Body.String(), "no_subscription")

	newQueue(t, s, "")
	wantStatus(t, do(s, "PUT", topic+"/subscriptions/orders", ""), 201)
	wantStatus(t, do(s, "POST", topic+"/publish", "x", headerDedupString, "k"), 201)
	if total := queueStats(t, s, testQueue).Total; total != 1 {
		t.Errorf("the queue has %d messages", total)
	}
}

func TestANewTopicNamesTheQueueThatIsMissing(t *testing.T) {
	s := newTestServer(t, newLocalBroker())
	newQueue(t, s, "")
	for _, subscriptions := range []string{`{"orders":{},"typo":{}}`, `{"orders":{"deadLetterQueue":"typo"}}`} {
		refused := do(s, "PUT", spoolURL+"/topics/events", `{"subscriptions":`+subscriptions+`}`)
		wantStatus(t, refused, 404)
		wantText(t, refused.Body.String(), "queue_not_found", "typo")
		wantStatus(t, do(s, "GET", spoolURL+"/topics/events", ""), 404)
	}
}

func TestSQSQueuesExpireAsAtAmazon(t *testing.T) {
	r := newSQSRig(t)
	r.create("dead")
	r.ok("CreateQueue", `"QueueName":"born",`+policyTo(arnOf("dead"), 3))
	r.create("later")
	r.ok("SetQueueAttributes", urlOf("later")+","+policyTo(arnOf("dead"), 3))
	for _, queue := range []string{"born", "later"} {
		s := r.broker.machine.Read(r.broker.nowMs, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: queue}).Queues[0].Settings
		if s.RetentionSeconds != 345_600 || s.DeadLetterQueue != "dead" || s.DeadLetterExpired {
			t.Errorf("%s has %+v", queue, s)
		}
	}
}
