package sqs

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/spoolraft/spoolraft/test/support/await"
)

func keys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func TestEveryActionAtEveryNode(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	for _, n := range c.nodes {
		for kind, create := range queueKinds {
			t.Run(n.Name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				s, _ := c.connect(t, n).inNewSpool("")
				dead := create(s)
				q := create(s, "RedrivePolicy", dead.policy(2))
				manageQueue(q, dead)
				exchangeMessages(q)
				redrive(q, dead)

				do(t, s.PurgeQueue, &sqs.PurgeQueueInput{QueueUrl: q.url})
				equal(t, "stored after a purge", q.stats().Total, 0)
				do(t, s.DeleteQueue, &sqs.DeleteQueueInput{QueueUrl: q.url})
				refused(t, noQueue, s.GetQueueUrl, &sqs.GetQueueUrlInput{QueueName: &q.name})
				equal(t, "queues", do(t, s.ListQueues, &sqs.ListQueuesInput{}).QueueUrls, []string{*dead.url})
			})
		}
	}
}

func manageQueue(q, dead *queue) {
	equal(q, "URL", do(q, q.GetQueueUrl, &sqs.GetQueueUrlInput{QueueName: &q.name, QueueOwnerAWSAccountId: new("123456789012")}).QueueUrl, q.url)
	equal(q, "queues", do(q, q.ListQueues, &sqs.ListQueuesInput{QueueNamePrefix: &q.name}).QueueUrls[0], *q.url)
	equal(q, "sources", do(q, q.ListDeadLetterSourceQueues, &sqs.ListDeadLetterSourceQueuesInput{QueueUrl: dead.url}).QueueUrls, []string{*q.url})
	q.set("MessageRetentionPeriod", "86400")
	equal(q, "retention", q.attributes()["MessageRetentionPeriod"], "86400")
	do(q, q.TagQueue, &sqs.TagQueueInput{QueueUrl: q.url, Tags: pairs("team", "shop", "cost centre", "", "old", "x")})
	do(q, q.UntagQueue, &sqs.UntagQueueInput{QueueUrl: q.url, TagKeys: []string{"old", "unknown"}})
	equal(q, "tags", q.tags(), pairs("team", "shop", "cost centre", ""))
	unsupported := prefixed("UnsupportedOperation")
	refused(q, unsupported, q.AddPermission, &sqs.AddPermissionInput{QueueUrl: q.url, Label: new("l"), AWSAccountIds: []string{"123456789012"}, Actions: []string{"*"}})
	refused(q, unsupported, q.RemovePermission, &sqs.RemovePermissionInput{QueueUrl: q.url, Label: new("l")})
}

func (q *queue) tags() map[string]string {
	q.Helper()
	return do(q, q.ListQueueTags, &sqs.ListQueueTagsInput{QueueUrl: q.url}).Tags
}

// exchangeMessages sends three messages, receives each twice, and deletes the first two. The message
// "three" remains, and has reached the queue's maximum receive count.
func exchangeMessages(q *queue) {
	q.send("one")
	equal(q, "sent", len(do(q, q.SendMessageBatch, q.entries("two", "three")).Successful), 2)
	q.awaitCounts(3, 0, 0)
	change := &sqs.ChangeMessageVisibilityBatchInput{QueueUrl: q.url}
	for _, m := range q.receive(10, "one", "two", "three") {
		change.Entries = append(change.Entries, types.ChangeMessageVisibilityBatchRequestEntry{Id: m.MessageId, ReceiptHandle: m.ReceiptHandle, VisibilityTimeout: 1})
	}
	q.awaitCounts(0, 3, 0)
	equal(q, "changed", len(do(q, q.ChangeMessageVisibilityBatch, change).Successful), 3)
	q.awaitCounts(3, 0, 0)
	q.delete(q.receive(10, "one")[0]) // After a timeout, each message gets its last attempt alone.
	deleted := do(q, q.DeleteMessageBatch, &sqs.DeleteMessageBatchInput{QueueUrl: q.url,
		Entries: []types.DeleteMessageBatchRequestEntry{{Id: new("two"), ReceiptHandle: q.receive(10, "two")[0].ReceiptHandle}}})
	equal(q, "deleted", len(deleted.Successful), 1)
	q.hide(0, q.receive(10, "three")[0])
}

func redrive(q, dead *queue) {
	dead.awaitCounts(1, 0, 0)
	task := do(q, q.StartMessageMoveTask, &sqs.StartMessageMoveTaskInput{SourceArn: dead.arn()})
	equal(q, "moved", dead.awaitTask("COMPLETED").ApproximateNumberOfMessagesMoved, 1)
	refused(q, notFound, q.CancelMessageMoveTask, &sqs.CancelMessageMoveTaskInput{TaskHandle: task.TaskHandle})
	q.receive(10, "three")
}

// awaitTask waits until the newest move task from this queue has the given status.
func (q *queue) awaitTask(status string) (task types.ListMessageMoveTasksResultEntry) {
	q.Helper()
	in := &sqs.ListMessageMoveTasksInput{SourceArn: q.arn()}
	await.UntilState(q.T, "the move task to be "+status, func() (bool, string) {
		task = do(q, q.ListMessageMoveTasks, in).Results[0]
		return *task.Status == status, toJSON(task)
	})
	return task
}

func TestANewQueueHasTheDefaultsOfSQS(t *testing.T) {
	s := connect(t)
	for suffix, extra := range map[string][]string{"": nil, ".fifo": {"FifoQueue", "true"}} {
		name := unique("defaults") + suffix
		url := do(t, s.CreateQueue, &sqs.CreateQueueInput{QueueName: &name, Attributes: pairs(extra...), Tags: pairs("a", "1")}).QueueUrl
		q := &queue{s, name, url}
		got := q.attributes()
		for _, name := range []string{"CreatedTimestamp", "LastModifiedTimestamp"} {
			recent(t, name, got[name]+"000")
			delete(got, name)
		}
		if suffix != "" {
			extra = append(extra, "ContentBasedDeduplication", "false", "DeduplicationScope", "queue", "FifoThroughputLimit", "perQueue")
		}
		equal(t, "attributes", got, pairs(append(extra, "VisibilityTimeout", "30", "DelaySeconds", "0", "MaximumMessageSize", "1048576",
			"MessageRetentionPeriod", "345600", "ReceiveMessageWaitTimeSeconds", "0", "SqsManagedSseEnabled", "false",
			"QueueArn", "arn:aws:sqs:us-east-1:000000000000:"+name, "ApproximateNumberOfMessages", "0",
			"ApproximateNumberOfMessagesNotVisible", "0", "ApproximateNumberOfMessagesDelayed", "0")...))
		equal(t, "tags", q.tags(), pairs("a", "1"))
		equal(t, "without names", s.call(jsonRequest, "GetQueueAttributes", object{"QueueUrl": url}).fields(t), object{})
	}
}

// recent checks that a time, given in milliseconds since the epoch, is within an hour of now.
func recent(t testing.TB, what, milliseconds string) {
	t.Helper()
	if n, err := strconv.ParseInt(milliseconds, 10, 64); err != nil || time.Since(time.UnixMilli(n)).Abs() > time.Hour {
		t.Errorf("%s is %q ms, which is not now", what, milliseconds)
	}
}

func TestCreateQueueComparesOnlyTheGivenAttributes(t *testing.T) {
	q := connect(t).standard("DelaySeconds", "5")
	for _, given := range []map[string]string{nil, pairs("DelaySeconds", "5"), pairs("MessageRetentionPeriod", "345600")} {
		equal(t, "URL", do(t, q.CreateQueue, &sqs.CreateQueueInput{QueueName: &q.name, Attributes: given}).QueueUrl, q.url)
	}
	for _, given := range []map[string]string{pairs("DelaySeconds", "6"), pairs("VisibilityTimeout", "30")} {
		refused(t, nameExists, q.CreateQueue, &sqs.CreateQueueInput{QueueName: &q.name, Attributes: given})
	}
	q.send("old")
	do(t, q.DeleteQueue, &sqs.DeleteQueueInput{QueueUrl: q.url})
	equal(t, "delay of the new queue", q.create(q.name).attributes()["DelaySeconds"], "0")
	q.awaitCounts(0, 0, 0)
}

func TestListingsArePaginated(t *testing.T) {
	s, _ := connect(t).inNewSpool("")
	equal(t, "an empty listing", s.call(jsonRequest, "ListQueues", object{"QueueNamePrefix": ""}).fields(t), object{})
	dead := s.create("dead")
	var want []string
	for _, name := range []string{"a", "a-1", "a-2", "a_3", "ab"} {
		want = append(want, *s.create(name, "RedrivePolicy", dead.policy(1)).url)
	}
	for _, hidden := range []string{"a:native", strings.Repeat("a", 81)} {
		s.node.v1(t, "PUT", "/v1/spools/"+s.spool+"/queues/"+hidden, "")
	}
	var queues, sources []string
	for pages := sqs.NewListQueuesPaginator(s, &sqs.ListQueuesInput{QueueNamePrefix: new("a"), MaxResults: new(int32(2))}); pages.HasMorePages(); {
		page, err := pages.NextPage(t.Context())
		check(t, err)
		equal(t, "the page is within its limit", len(page.QueueUrls) <= 2, true)
		queues = append(queues, page.QueueUrls...)
	}
	for pages := sqs.NewListDeadLetterSourceQueuesPaginator(s, &sqs.ListDeadLetterSourceQueuesInput{QueueUrl: dead.url, MaxResults: new(int32(2))}); pages.HasMorePages(); {
		page, err := pages.NextPage(t.Context())
		check(t, err)
		sources = append(sources, page.QueueUrls...)
	}
	equal(t, "queues", queues, want)
	equal(t, "sources", sources, want)
	fifo := s.create("f.fifo", "FifoQueue", "true")
	equal(t, "a prefix with a dot", do(t, s.ListQueues, &sqs.ListQueuesInput{QueueNamePrefix: new("f.f")}).QueueUrls, []string{*fifo.url})
	equal(t, "a prefix is no pattern", do(t, s.ListQueues, &sqs.ListQueuesInput{QueueNamePrefix: new("a.")}).QueueUrls, nil)
}

func TestConcurrentChangesOfAQueueAreAllKept(t *testing.T) {
	q := connect(t).standard()
	want := map[string]string{}
	var writers sync.WaitGroup
	for i := range 9 {
		tags, s := pairs(fmt.Sprint("tag", i), "v"), q.at(q.cluster.nodes[i%3])
		maps.Copy(want, tags)
		writers.Go(func() {
			if _, err := s.TagQueue(t.Context(), &sqs.TagQueueInput{QueueUrl: q.url, Tags: tags}); err != nil {
				t.Error(err)
			}
		})
	}
	q.set("DelaySeconds", "7")
	writers.Wait()
	equal(t, "tags", q.tags(), want)
	equal(t, "delay", q.attributes()["DelaySeconds"], "7")
}

func TestPurgeRemovesEveryStateAndTheKeys(t *testing.T) {
	q := connect(t).fifo()
	q.send("in flight", "waiting")
	q.receive(1, "in flight")
	q.set("DelaySeconds", "900")
	before := q.send("delayed")
	q.set("DelaySeconds", "0")
	for range 2 {
		do(t, q.PurgeQueue, &sqs.PurgeQueueInput{QueueUrl: q.url})
	}
	q.awaitCounts(0, 0, 0)
	if after := q.send("waiting"); *after.SequenceNumber <= *before.SequenceNumber {
		t.Errorf("sequence number %s follows %s", *after.SequenceNumber, *before.SequenceNumber)
	}
	q.receive(10, "waiting")
}

func TestADeadLetterKeepsItsIdentity(t *testing.T) {
	s := connect(t)
	for kind, create := range queueKinds {
		s.run(kind, func(s *session) {
			dead := create(s)
			q := create(s, "RedrivePolicy", toJSON(object{"deadLetterTargetArn": dead.arn(), "maxReceiveCount": "2"}))
			attributes := messageAttributes{"b": binaryAttribute("Binary", 0xff)}
			do(s, s.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: new("poison"), MessageGroupId: q.group(), MessageAttributes: attributes})
			first := q.next("poison")
			q.hide(0, first)
			q.exhaust("poison", 1)
			letter := dead.next("poison")
			want := maps.Clone(first.Attributes)
			want["ApproximateReceiveCount"], want["DeadLetterQueueSourceArn"] = "3", *q.arn()
			if kind == "fifo" {
				want["MessageDeduplicationId"] = *first.MessageId
			}
			delete(want, "SequenceNumber")
			delete(letter.Attributes, "SequenceNumber")
			equal(s, "system attributes", letter.Attributes, want)
			equal(s, "ID", letter.MessageId, first.MessageId)
			equal(s, "attributes", letter.MessageAttributes, attributes)

			dead.hide(0, letter)
			other := create(s)
			do(s, s.StartMessageMoveTask, &sqs.StartMessageMoveTaskInput{SourceArn: dead.arn(), DestinationArn: other.arn()})
			moved := other.next("poison")
			equal(s, "ID of the moved message", moved.MessageId, first.MessageId)
			if found := s.node.cli(s.T, adminKey, "find", *first.MessageId); !strings.Contains(found, other.nativeName()+" ") {
				s.Errorf("find reports %s", found)
			}
			equal(s, "source of the moved message", moved.Attributes["DeadLetterQueueSourceArn"], "")
			equal(s, "destination", dead.awaitTask("COMPLETED").DestinationArn, other.arn())
		})
	}
}

func TestTheReceiveThatPassesOverADeadLetterMovesIt(t *testing.T) {
	s := connect(t)
	dead := s.standard()
	q := s.standard("RedrivePolicy", dead.policy(1))
	for _, n := range s.cluster.nodes {
		q.send(n.Name)
		q.hide(0, q.receive(1, n.Name)...)
		q.through(s.at(n)).receive(1)
		dead.receive(1, n.Name)
	}
}

func TestAMessageOutlivesItsDeadLetterQueue(t *testing.T) {
	s := connect(t)
	dead := s.fifo()
	q := s.fifo("RedrivePolicy", dead.policy(1))
	q.send("first")
	last := q.receive(1, "first")
	do(t, s.DeleteQueue, &sqs.DeleteQueueInput{QueueUrl: dead.url})
	q.hide(0, last...)
	q.send("second")
	q.receive(10, "first", "second")
}

func TestWithoutARedrivePolicyAMessageIsRetriedForever(t *testing.T) {
	q := connect(t).standard()
	q.send("again")
	q.exhaust("again", 12) // The native API's default limit of 10 retries must not apply.
	equal(t, "receive count", q.next("again").Attributes["ApproximateReceiveCount"], "13")
}

func TestAMoveTaskCanBeCancelled(t *testing.T) {
	s := connect(t)
	dead := s.standard()
	q := s.standard("RedrivePolicy", dead.policy(1))
	const backlog = 1000 // At one message per second, the move task is still running when the test cancels it.
	s.node.v1(t, "POST", dead.nativePath()+"/send-batch", toJSON(object{"items": slices.Repeat(list{object{"payload": "m"}}, backlog)}), "Content-Type", "application/json")
	start := &sqs.StartMessageMoveTaskInput{SourceArn: dead.arn(), DestinationArn: q.arn(), MaxNumberOfMessagesPerSecond: new(int32(1))}
	handle := do(t, s.StartMessageMoveTask, start).TaskHandle
	decoded, err := base64.StdEncoding.DecodeString(*handle)
	check(t, err)
	var task struct{ TaskID, SourceARN string }
	response{body: string(decoded)}.decode(t, &task)
	equal(t, "the handle's source", task.SourceARN, *dead.arn())
	equal(t, "length of the handle's task ID", len(task.TaskID), 36)
	refused(t, invalidValue, s.StartMessageMoveTask, start)

	running := dead.awaitTask("RUNNING")
	equal(t, "handle", running.TaskHandle, handle)
	equal(t, "rate", running.MaxNumberOfMessagesPerSecond, start.MaxNumberOfMessagesPerSecond)
	equal(t, "to move", running.ApproximateNumberOfMessagesToMove, new(int64(backlog)))
	recent(t, "StartedTimestamp", fmt.Sprint(running.StartedTimestamp))
	do(t, s.CancelMessageMoveTask, &sqs.CancelMessageMoveTaskInput{TaskHandle: handle})
	cancelled := dead.awaitTask("CANCELLED")
	equal(t, "handle after the end", cancelled.TaskHandle, nil)
	equal(t, "moved", int(cancelled.ApproximateNumberOfMessagesMoved), q.stats().Total)
	equal(t, "stored in both queues", q.stats().Total+dead.stats().Total, backlog)

	target := s.standard()
	start.DestinationArn = target.arn()
	do(t, s.StartMessageMoveTask, start)
	do(t, s.DeleteQueue, &sqs.DeleteQueueInput{QueueUrl: target.url})
	equal(t, "reason", dead.awaitTask("FAILED").FailureReason, &noQueue.code)
	tasks := do(t, s.ListMessageMoveTasks, &sqs.ListMessageMoveTasksInput{SourceArn: dead.arn(), MaxResults: new(int32(10))}).Results
	equal(t, "tasks, newest first", []string{*tasks[0].Status, *tasks[len(tasks)-1].Status}, []string{"FAILED", "CANCELLED"})
}

func TestARedriveAllowPolicyIsEnforced(t *testing.T) {
	s := connect(t)
	allowed, other := s.standard(), s.standard()
	dead := s.standard("RedriveAllowPolicy", toJSON(object{"redrivePermission": "byQueue", "sourceQueueArns": list{allowed.arn()}}))
	allowed.set("RedrivePolicy", dead.policy(1))
	refused(t, invalidValue, s.SetQueueAttributes, &sqs.SetQueueAttributesInput{QueueUrl: other.url, Attributes: pairs("RedrivePolicy", dead.policy(1))})
	equal(t, "policy", other.attributes()["RedrivePolicy"], "")
}

func TestQuotasHaveTheErrorsOfSQS(t *testing.T) {
	s, _ := connect(t).inNewSpool(`{"maxMessages": 1, "maxQueues": 1, "maxRetentionSeconds": 400000}`)
	q := s.standard()
	q.send("one")
	for name, p := range protocols {
		s.call(p, "SendMessage", object{"QueueUrl": q.url, "MessageBody": "two"}).failed(t, name, plain("RequestThrottled", 403))
		s.call(p, "CreateQueue", object{"QueueName": "second"}).failed(t, name, plain("OverLimit", 403))
		s.call(p, "SetQueueAttributes", object{"QueueUrl": q.url, "Attributes": object{"MessageRetentionPeriod": "400001"}}).failed(t, name, attributeValue)
	}
	s.node.v1(t, "PATCH", "/v1/spools/"+s.spool, `{"suspended": true}`)
	refused(t, accessDenied, s.ReceiveMessage, q.receiveInput(1, 0))
}
