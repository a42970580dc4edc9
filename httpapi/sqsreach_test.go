package httpapi

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func arnOf(queue string) string { return "arn:aws:sqs:us-east-1:000000000000:" + queue }

func urlOf(queue string) string { return `"QueueUrl":"` + queue + `"` }

// policyTo returns a JSON member "Attributes" whose RedrivePolicy names the given dead-letter queue.
func policyTo(arn string, receives int) string {
	return fmt.Sprintf(`"Attributes":{"RedrivePolicy":%q}`, fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`, arn, receives))
}

func (r *sqsRig) create(queue string) {
	r.t.Helper()
	attributes := ""
	if strings.HasSuffix(queue, ".fifo") {
		attributes = `,"Attributes":{"FifoQueue":"true"}`
	}
	r.ok("CreateQueue", `"QueueName":"`+queue+`"`+attributes)
}

func sendOf(queue, body, group string) string {
	members := urlOf(queue) + `,"MessageBody":"` + body + `"`
	if strings.HasSuffix(queue, ".fifo") {
		members += `,"MessageGroupId":"` + group + `","MessageDeduplicationId":"` + body + `"`
	}
	return members
}

func (r *sqsRig) receive(queue string, seconds int) []sqsMessage {
	r.t.Helper()
	return r.ok("ReceiveMessage", fmt.Sprintf(`%s,"MaxNumberOfMessages":10,"AttributeNames":["All"],"VisibilityTimeout":%d`, urlOf(queue), seconds)).Messages
}

func (r *sqsRig) receiveOne(queue string, seconds int) sqsMessage {
	r.t.Helper()
	got := r.receive(queue, seconds)
	if len(got) != 1 {
		r.t.Fatalf("received %v from %s, want one message", got, queue)
	}
	return got[0]
}

// counts returns the numbers of visible, in-flight and delayed messages.
func (r *sqsRig) counts(queue string) (counts [3]int) {
	r.t.Helper()
	got := r.ok("GetQueueAttributes", urlOf(queue)+`,"AttributeNames":["All"]`).Attributes
	for i, suffix := range [...]string{"", "NotVisible", "Delayed"} {
		counts[i], _ = strconv.Atoi(got["ApproximateNumberOfMessages"+suffix])
	}
	return counts
}

func (r *sqsRig) wantCounts(queue string, want ...int) {
	r.t.Helper()
	if got := r.counts(queue); got != [3]int(want) {
		r.t.Errorf("%s has the counts %v, want %v", queue, got, want)
	}
}

// lead applies the background commands that a leader would propose at this time.
func (r *sqsRig) lead() {
	b := r.broker
	// Any log entry makes the state machine remove what has expired.
	b.apply(fsm.Command{Op: fsm.OpResume, AtMs: b.nowMs})
	for tasks, last := b.machine.NextTasks(0, b.nowMs); len(tasks) > 0; tasks, last = b.machine.NextTasks(last, b.nowMs) {
		for _, c := range tasks {
			c.Count = 100
			b.apply(c)
		}
	}
}

// TestSQSReachesEveryMessage runs random SQS actions. The cluster starts at the older log version
// [fsm.DeliveryOptions], and upgrades to the latest at a random step. The queue attributes must always
// count every message, and each message must keep its MessageId. At the end, SQS requests alone must be
// able to empty the queues.
func TestSQSReachesEveryMessage(t *testing.T) {
	for seed := range uint64(testtier.Cases(12, 60)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := &sqsWalk{sqsRig: newSQSRigAt(t, fsm.DeliveryOptions), Rand: rand.New(rand.NewPCG(seed, 0)), ids: map[string]string{}}
			for _, name := range []string{"a", "b", "c"} {
				w.queues = append(w.queues, name+[]string{"", ".fifo"}[seed%2])
				w.create(w.queues[len(w.queues)-1])
			}
			upgradeAt := w.IntN(100)
			for step := range 100 {
				if step == upgradeAt {
					w.upgrade()
				}
				w.act(step)
				for _, name := range w.queues {
					if c := w.counts(name); uint64(c[0]+c[1]+c[2]) != w.holds(name) {
						t.Fatalf("step %d: %s holds %d messages, but its counts are %v", step, name, w.holds(name), c)
					}
				}
			}
			w.drain()
		})
	}
}

type sqsWalk struct {
	*sqsRig
	*rand.Rand
	queues  []string
	handles []string          // receipt handles, each with its queue's URL
	ids     map[string]string // the MessageId seen for each body since the upgrade
}

func (w *sqsWalk) holds(queue string) uint64 { return w.stored(strings.Replace(queue, ".", ":", 1)) }

func (w *sqsWalk) see(body, id string) {
	if was, ok := w.ids[body]; ok && was != id {
		w.t.Errorf("the MessageId of %s changed from %s to %s", body, was, id)
	} else if !w.broker.beforeUpgrade {
		w.ids[body] = id
	}
}

func (w *sqsWalk) act(step int) {
	queue, other := w.queues[w.IntN(3)], w.queues[w.IntN(3)]
	switch n := w.IntN(100); {
	case n < 20:
		body := strconv.Itoa(step)
		w.see(body, w.ok("SendMessage", sendOf(queue, body, strconv.Itoa(w.IntN(2)))).MessageID)
	case n < 45:
		for _, m := range w.receive(queue, w.IntN(3)) {
			w.see(m.Body, m.MessageID)
			w.handles = append(w.handles, urlOf(queue)+`,"ReceiptHandle":"`+m.ReceiptHandle+`"`)
		}
	case n < 55 && len(w.handles) > 0:
		action := []string{"DeleteMessage", "ChangeMessageVisibility", "ChangeMessageVisibility"}[w.IntN(3)]
		w.request(action, fmt.Sprintf(`%s,"VisibilityTimeout":%d`, w.handles[w.IntN(len(w.handles))], w.IntN(3)))
	case n < 70:
		w.ok("SetQueueAttributes", urlOf(queue)+","+policyTo(arnOf(other), 1+w.IntN(2)))
	case n < 76:
		w.ok("SetQueueAttributes", urlOf(queue)+`,"Attributes":{"RedrivePolicy":""}`)
	case n < 79:
		w.ok("DeleteQueue", urlOf(queue))
		w.broker.advance(2 * time.Second)
		w.receiveElsewhere(queue)
		w.create(queue)
	case n < 80:
		w.ok("PurgeQueue", urlOf(queue))
	case n < 82:
		w.ok("SetQueueAttributes", urlOf(queue)+`,"Attributes":{"MessageRetentionPeriod":"60"}`)
		w.broker.advance(50 * time.Second)
	case n < 88:
		w.request("StartMessageMoveTask", fmt.Sprintf(`"SourceArn":%q,"DestinationArn":%q`, arnOf(queue), []string{"", arnOf(other)}[w.IntN(2)]))
	case n < 94:
		w.lead()
	default:
		w.broker.advance(time.Second)
	}
}

// receiveElsewhere receives from every queue except the one named by missing, which has been deleted. The
// deleted queue may be the dead-letter queue of the other queues.
func (w *sqsWalk) receiveElsewhere(missing string) {
	for _, name := range w.queues {
		if name != missing {
			w.receive(name, 0)
		}
	}
}

// drain deletes one queue, and then receives and deletes all messages of the other two.
func (w *sqsWalk) drain() {
	w.ok("DeleteQueue", urlOf(w.queues[2]))
	w.broker.advance(2 * time.Second)
	// One empty round is not enough: a receive that returns nothing may have dead-lettered a message into the
	// queue that the round has already read.
	for idle := 0; idle < 2; idle++ {
		for _, name := range w.queues[:2] {
			for _, m := range w.receive(name, 10) {
				w.see(m.Body, m.MessageID)
				w.ok("DeleteMessage", urlOf(name)+`,"ReceiptHandle":"`+m.ReceiptHandle+`"`)
				idle = -1
			}
		}
	}
	for _, name := range w.queues[:2] {
		if n := w.holds(name); n > 0 {
			w.t.Errorf("%d messages of %s cannot be received", n, name)
		}
	}
}

func TestSQSReceivesAFailedMessageThatAStoredLogStranded(t *testing.T) {
	r := newSQSRigAt(t, fsm.DeliveryOptions)
	r.create("dead.fifo")
	r.ok("SetQueueAttributes", urlOf("q.fifo")+","+policyTo(arnOf("dead.fifo"), 1))
	r.ok("SendMessage", sendOf("q.fifo", "first", "g"))
	r.receiveOne("q.fifo", 0)
	r.ok("SendMessage", sendOf("q.fifo", "second", "g"))
	r.ok("DeleteQueue", urlOf("dead.fifo"))
	r.wantCounts("q.fifo", 1, 1, 0)
	r.upgrade()
	r.wantCounts("q.fifo", 2, 0, 0)
	if got := r.receive("q.fifo", 5); len(got) != 2 || got[0].Body != "first" || got[0].Attributes["ApproximateReceiveCount"] != "2" {
		t.Errorf("received %v", got)
	}
	// After their leases expire, the messages must become visible again instead of failing. A new SQS receive
	// would still find them if they had failed, but a long poll that is already waiting would not be woken.
	r.broker.advance(5 * time.Second)
	if r.lead(); r.broker.machine.Receivable(fsm.DefaultSpool, "q:fifo", 0).Code != fsm.CodeOK {
		t.Error("the messages failed again")
	}
}

func TestSQSLeavesAMessageThatAConsumerHasFailed(t *testing.T) {
	r := newSQSRig(t)
	r.ok("SendMessage", oneMessage)
	m := r.receiveOne("q", 5)
	wantStatus(t, do(r.Server, "POST", "/v1/spools/default/fail", "", headerLease, m.ReceiptHandle), 204)
	r.ok("ChangeMessageVisibility", toQueue+`,"VisibilityTimeout":0,"ReceiptHandle":"`+m.ReceiptHandle+`"`)
	if got := r.receive("q", 5); got != nil {
		t.Errorf("received %v", got)
	}
	r.wantCounts("q", 0, 1, 0)
}

// located returns the queue and the state that a search for an id reports.
func (r *sqsRig) located(id string) string {
	r.t.Helper()
	var page struct {
		Items []struct{ Queue, State, Handle string }
	}
	if err := json.Unmarshal(do(r.Server, "GET", "/v1/spools/default/messages?handle=true&id="+id, "").Body.Bytes(), &page); err != nil || len(page.Items) != 1 {
		return "nowhere"
	}
	m := page.Items[0]
	if m.Handle != "" {
		if shown := do(r.Server, "POST", "/v1/spools/default/inspect", "", headerHandle, m.Handle).Header().Get(headerSQSMessageID); !strings.EqualFold(shown, id) {
			r.t.Errorf("the message of %s shows the MessageId %q", id, shown)
		}
	}
	return m.Queue + " " + m.State
}

func TestSQSMessageIDsSurviveTheUpgradeAndEveryMove(t *testing.T) {
	for earlierMoves := range 5 {
		r := newSQSRigAt(t, fsm.DeliveryOptions)
		r.create("retry.fifo")
		r.create("dead.fifo")
		r.ok("SetQueueAttributes", urlOf("q.fifo")+","+policyTo(arnOf("retry.fifo"), 1))
		r.ok("SetQueueAttributes", urlOf("retry.fifo")+","+policyTo(arnOf("dead.fifo"), 1))
		sent, id := r.ok("SendMessage", sendOf("q.fifo", "old", "g")).MessageID, ""
		for moves := range 8 {
			queue := []string{"q.fifo", "retry.fifo", "dead.fifo"}[moves%3]
			m := r.receiveOne(queue, 1)
			if moves <= earlierMoves {
				id = m.MessageID
			}
			if moves == earlierMoves {
				r.upgrade()
			}
			if want := strings.Replace(queue, ".", ":", 1) + " pending"; moves >= earlierMoves && (m.MessageID != id || r.located(id) != want) {
				t.Fatalf("after %d moves, %s has become %s and is found %s", moves, id, m.MessageID, r.located(id))
			}
			if r.broker.advance(time.Second); queue == "dead.fifo" {
				r.ok("StartMessageMoveTask", fmt.Sprintf(`"SourceArn":%q,"DestinationArn":%q`, arnOf(queue), arnOf("q.fifo")))
			}
			r.lead()
		}
		if again := r.ok("SendMessage", sendOf("q.fifo", "old", "g")).MessageID; again != sent {
			t.Errorf("a repeated send returned %s instead of %s", again, sent)
		}
	}
}

func TestSQSIdentifiesASendAtANodeThatStillReplays(t *testing.T) {
	r := newSQSRigAt(t, fsm.DeliveryOptions)
	r.broker.lagging = r.broker.machine.Image()
	r.upgrade()
	id := r.ok("SendMessage", oneMessage).MessageID
	m := r.receiveOne("q", 5)
	if m.MessageID != id || strings.HasPrefix(id, "00000000") || r.located(strings.ToUpper(id)) != "q pending" {
		t.Errorf("sent %s, received %s, found %s", id, m.MessageID, r.located(id))
	}
	r.ok("DeleteMessage", toQueue+`,"ReceiptHandle":"`+m.ReceiptHandle+`"`)
	if gone, other := r.located(id), r.located("00000000-0000-8001-8000-000000000001"); gone != "q gone" || other != "nowhere" {
		t.Errorf("the deleted message is %s, and that of another cluster is %s", gone, other)
	}
}

func TestSQSRedrivesAChainOfDeadLettersToTheFirstQueue(t *testing.T) {
	r := newSQSRig(t)
	r.create("retry.fifo")
	r.create("dead.fifo")
	r.ok("SetQueueAttributes", urlOf("q.fifo")+","+policyTo(arnOf("retry.fifo"), 1))
	r.ok("SetQueueAttributes", urlOf("retry.fifo")+","+policyTo(arnOf("dead.fifo"), 1))
	r.ok("SendMessage", sendOf("q.fifo", "a", "g"))
	r.ok("SendMessage", sendOf("q.fifo", "b", "g"))
	for _, queue := range []string{"q.fifo", "q.fifo", "retry.fifo", "retry.fifo"} {
		r.receive(queue, 0) // The second receive from each queue moves the messages to its dead-letter queue.
	}
	reservation := r.ok("ReceiveMessage", urlOf("dead.fifo")+`,"VisibilityTimeout":5,"AttributeNames":["All"]`).Messages[0]
	if reservation.Attributes["MessageDeduplicationId"] != reservation.MessageID {
		t.Errorf("a dead letter has the attributes %v", reservation.Attributes)
	}
	source := fmt.Sprintf(`"SourceArn":%q`, arnOf("dead.fifo"))
	for _, want := range []string{"were in flight", "COMPLETED"} {
		r.ok("StartMessageMoveTask", source)
		if r.lead(); !strings.Contains(r.ok("ListMessageMoveTasks", source).body, want) {
			t.Errorf("the task is %s", r.ok("ListMessageMoveTasks", source).body)
		}
		r.broker.advance(5 * time.Second)
	}
	r.wantCounts("q.fifo", 2, 0, 0)
}

func TestSQSStartsOneOfTwoSimultaneousMoveTasks(t *testing.T) {
	r := newSQSRig(t)
	r.create("dead")
	r.ok("SetQueueAttributes", toQueue+","+policyTo(arnOf("dead"), 1))
	source := fmt.Sprintf(`"SourceArn":%q`, arnOf("dead"))
	for _, rival := range []string{source, source + `,"MaxNumberOfMessagesPerSecond":1`} {
		r.lead()
		r.broker.intercept = func(*fsm.Command) *fsm.Outcome {
			r.broker.intercept = nil
			r.ok("StartMessageMoveTask", rival)
			return nil
		}
		r.want("InvalidParameterValue", r.request("StartMessageMoveTask", source))
	}
}

func TestSQSHidesAMessageAgainAfterItsTimeout(t *testing.T) {
	r := newSQSRig(t)
	r.ok("SendMessage", oneMessage)
	r.ok("ChangeMessageVisibility", toQueue+`,"VisibilityTimeout":5,"ReceiptHandle":"`+r.receiveOne("q", 0).ReceiptHandle+`"`)
	r.wantCounts("q", 0, 1, 0)
	r.broker.advance(5 * time.Second)
	if got := r.receiveOne("q", 5).Attributes["ApproximateReceiveCount"]; got != "2" {
		t.Errorf("the receive count is %s", got)
	}
}
