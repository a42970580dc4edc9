package sqs

import (
	"strings"

	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// Access is the permission that an action requires.
type Access uint8

// These are the permissions that an action can require.
const (
	Anyone  Access = iota // allows every API key
	Send                  // requires the send scope
	Receive               // requires the receive scope
	Move                  // requires both the send scope and the receive scope
	Look                  // requires the read, send or receive scope
	Admin                 // requires the admin scope
	// Setup and ConsumerSetup require the admin scope only if the action has to create or change something,
	// because messaging frameworks repeat these actions whenever an application starts. Otherwise the send or
	// receive scope is enough for Setup, and the receive scope for ConsumerSetup.
	Setup
	ConsumerSetup
)

// Action is one operation of the API.
type Action struct {
	Service wire.Service
	Name    string
	Native  string // the name of the corresponding /v1 operation; fault injection rules select the action by this name
	Access  Access
	subject subject
	result  bool // whether the XML response has a result element
	run     func(*Call) *wire.Error
}

// subject says how a request names its queue or topic.
type subject uint8

const (
	byURL subject = iota
	byName
	byARN
	byTask
	noQueue
	byTopicName
	byTopicARN
	byResourceARN
	bySubscriptionARN
	noTopic
)

// Actions lists every action of SQS.
var Actions = []Action{
	{Name: "SendMessage", Native: "send", Access: Send, result: true, run: sendMessage},
	{Name: "SendMessageBatch", Native: "send_batch", Access: Send, result: true, run: sendMessageBatch},
	{Name: "ReceiveMessage", Native: "receive", Access: Receive, result: true, run: planReceive},
	{Name: "DeleteMessage", Native: "ack", Access: Receive, run: deletion.single},
	{Name: "DeleteMessageBatch", Native: "settle_batch", Access: Receive, result: true, run: deletion.batch},
	{Name: "ChangeMessageVisibility", Native: "renew", Access: Receive, run: visibilityChange.single},
	{Name: "ChangeMessageVisibilityBatch", Native: "settle_batch", Access: Receive, result: true, run: visibilityChange.batch},

	{Name: "CreateQueue", Native: "queue_create", Access: Setup, subject: byName, result: true, run: createQueue},
	{Name: "GetQueueUrl", Native: "queue_get", Access: Look, subject: byName, result: true, run: getQueueURL},
	{Name: "DeleteQueue", Native: "queue_delete", Access: Admin, run: deleteQueue},
	{Name: "PurgeQueue", Native: "job_put", Access: Receive, run: purgeQueue},
	{Name: "GetQueueAttributes", Native: "queue_get", Access: Look, result: true, run: getQueueAttributes},
	{Name: "SetQueueAttributes", Native: "queue_update", Access: Setup, run: setQueueAttributes},
	{Name: "ListQueues", Native: "queues_list", Access: Look, subject: noQueue, result: true, run: listQueues},
	{Name: "ListDeadLetterSourceQueues", Native: "queues_list", Access: Look, result: true, run: listDeadLetterSourceQueues},

	{Name: "TagQueue", Native: "queue_update", Access: Setup, run: tagQueue},
	{Name: "UntagQueue", Native: "queue_update", Access: Admin, run: untagQueue},
	{Name: "ListQueueTags", Native: "queue_get", Access: Look, result: true, run: listQueueTags},

	{Name: "StartMessageMoveTask", Native: "job_put", Access: Move, subject: byARN, result: true, run: startMoveTask},
	{Name: "ListMessageMoveTasks", Native: "jobs_list", Access: Look, subject: byARN, result: true, run: listMoveTasks},
	{Name: "CancelMessageMoveTask", Native: "job_stop", Access: Receive, subject: byTask, result: true, run: cancelMoveTask},

	{Name: "AddPermission", Native: "queue_update", Access: Admin, run: rejectPermission},
	{Name: "RemovePermission", Native: "queue_update", Access: Admin, run: rejectPermission},
}

// OtherActions lists every action of SNS and STS.
var OtherActions = []Action{
	{Service: wire.SNS, Name: "Publish", Native: "publish", Access: Send, subject: byTopicARN, result: true, run: publishMessage},
	{Service: wire.SNS, Name: "PublishBatch", Native: "publish_batch", Access: Send, subject: byTopicARN, result: true, run: publishBatch},

	{Service: wire.SNS, Name: "CreateTopic", Native: "topic_create", Access: Setup, subject: byTopicName, result: true, run: createTopic},
	{Service: wire.SNS, Name: "DeleteTopic", Native: "topic_delete", Access: Admin, subject: byTopicARN, run: deleteTopic},
	{Service: wire.SNS, Name: "GetTopicAttributes", Native: "topic_get", Access: Look, subject: byTopicARN, result: true, run: getTopicAttributes},
	{Service: wire.SNS, Name: "SetTopicAttributes", Native: "topic_update", Access: Setup, subject: byTopicARN, run: setTopicAttributes},
	{Service: wire.SNS, Name: "ListTopics", Native: "topics_list", Access: Look, subject: noTopic, result: true, run: listTopics},

	{Service: wire.SNS, Name: "Subscribe", Native: "subscribe", Access: ConsumerSetup, subject: byTopicARN, result: true, run: subscribe},
	{Service: wire.SNS, Name: "Unsubscribe", Native: "unsubscribe", Access: Admin, subject: bySubscriptionARN, run: unsubscribe},
	{Service: wire.SNS, Name: "GetSubscriptionAttributes", Native: "topic_get", Access: Look, subject: bySubscriptionARN, result: true, run: getSubscriptionAttributes},
	{Service: wire.SNS, Name: "SetSubscriptionAttributes", Native: "subscribe", Access: ConsumerSetup, subject: bySubscriptionARN, run: setSubscriptionAttributes},
	{Service: wire.SNS, Name: "ListSubscriptions", Native: "topics_list", Access: Look, subject: noTopic, result: true, run: listSubscriptions},
	{Service: wire.SNS, Name: "ListSubscriptionsByTopic", Native: "topic_get", Access: Look, subject: byTopicARN, result: true, run: listSubscriptionsByTopic},

	{Service: wire.SNS, Name: "TagResource", Native: "topic_update", Access: Setup, subject: byResourceARN, result: true, run: tagTopic},
	{Service: wire.SNS, Name: "UntagResource", Native: "topic_update", Access: Admin, subject: byResourceARN, result: true, run: untagTopic},
	{Service: wire.SNS, Name: "ListTagsForResource", Native: "topic_get", Access: Look, subject: byResourceARN, result: true, run: listTopicTags},

	{Service: wire.STS, Name: "GetCallerIdentity", Native: "key_get", subject: noTopic, result: true, run: getCallerIdentity},
}

// OnlyInSQS reports whether name is an action that SQS has and Amazon SNS lacks. The two services share
// only AddPermission and RemovePermission.
func OnlyInSQS(name string) bool {
	return ActionNamed(wire.SQS, name) != nil && !strings.HasSuffix(name, "Permission")
}

// ActionNamed returns the action of a service with this name, or nil.
func ActionNamed(service wire.Service, name string) *Action {
	actions := Actions
	if service != wire.SQS {
		actions = OtherActions
	}
	for i := range actions {
		if a := &actions[i]; a.Name == name && a.Service == service {
			return a
		}
	}
	return nil
}
