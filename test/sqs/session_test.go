package sqs

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/spoolraft/spoolraft/test/support/await"
)

const (
	region = "us-east-1"
	// maxAttempts is high enough that an SDK's retries outlast an election on an overloaded machine.
	maxAttempts = 10
)

// session is one test's connection to one node, with one set of credentials.
type session struct {
	*testing.T
	*sqs.Client
	cluster     *cluster
	node        *node
	credentials aws.Credentials
	spool       string
}

var sessions, names atomic.Int64

// connect makes the test parallel and connects it to the next node of the shared cluster.
func connect(t *testing.T) *session {
	t.Helper()
	t.Parallel()
	c := sharedCluster(t)
	return c.connect(t, c.nodes[sessions.Add(1)%int64(len(c.nodes))])
}

func (c *cluster) connect(t *testing.T, n *node) *session {
	t.Helper()
	s := &session{T: t, cluster: c, node: n, spool: "default"}
	return s.as(s.pair(adminKey))
}

// as returns a copy of the session that uses the given credentials.
func (s session) as(credentials aws.Credentials) *session {
	s.credentials = credentials
	s.Client = sqs.New(sqs.Options{
		BaseEndpoint: &s.node.sqs,
		Region:       region,
		HTTPClient:   direct,
		Credentials:  aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return credentials, nil }),
		Retryer: retry.NewStandard(func(o *retry.StandardOptions) {
			o.MaxAttempts, o.RateLimiter = maxAttempts, ratelimit.None
		}),
	})
	return &s
}

// at returns a copy of the session that is connected to node n.
func (s session) at(n *node) *session {
	s.node = n
	return s.as(s.credentials)
}

// run runs a subtest with the same connection.
func (s *session) run(name string, test func(s *session)) {
	s.Run(name, func(t *testing.T) {
		sub := *s
		sub.T = t
		test(&sub)
	})
}

// pair returns the access key ID and the secret that belong to an API key.
func (s *session) pair(key string) aws.Credentials {
	s.Helper()
	var pair struct{ AccessKeyID, SecretAccessKey string }
	s.node.v1(s, "GET", "/v1/key/sqs", "", "Authorization", "Bearer "+key).decode(s, &pair)
	return aws.Credentials{AccessKeyID: pair.AccessKeyID, SecretAccessKey: pair.SecretAccessKey}
}

// token returns credentials that carry an API key as the session token.
func token(key string) aws.Credentials {
	return aws.Credentials{AccessKeyID: "unused", SecretAccessKey: "unused", SessionToken: key}
}

func keyID(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }

// newKey registers an API key and waits until every node knows it.
func (s *session) newKey(scopes string, spools ...string) string {
	s.Helper()
	key, fields := rand.Text(), object{"name": unique("key"), "scopes": strings.Fields(scopes)}
	if spools != nil {
		fields["spools"] = spools
	}
	s.node.v1(s, "PUT", "/v1/keys/"+keyID(key), toJSON(fields))
	for _, n := range s.cluster.nodes {
		await.UntilState(s.T, n.Name+" to know the key", func() (bool, response) {
			got := available(s, func() *http.Request { return n.request(s, "GET", "/v1/key", "", "Authorization", "Bearer "+key) })
			return got.status == http.StatusOK, got
		})
	}
	return key
}

const allScopes = "send receive read admin"

// inNewSpool returns a session whose key is restricted to a new, empty spool, and that key.
func (s *session) inNewSpool(settings string) (*session, string) {
	s.Helper()
	spool := unique("spool")
	s.node.v1(s, "PUT", "/v1/spools/"+spool, settings)
	key := s.newKey(allScopes, spool)
	in := s.as(s.pair(key))
	in.spool = spool
	return in, key
}

func unique(prefix string) string { return fmt.Sprint(prefix, "-", names.Add(1)) }

type (
	object = map[string]any
	list   = []any

	action[In, Out, Options any] = func(context.Context, In, ...func(*Options)) (Out, error)
)

func toJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// do calls an action of an SDK, which must succeed.
func do[In, Out, Options any](t testing.TB, call action[In, Out, Options], in In, options ...func(*Options)) Out {
	t.Helper()
	out, err := call(t.Context(), in, options...)
	check(t, err)
	return out
}

// refused calls an action of an SDK, which must fail with the given error.
func refused[In, Out, Options any](t testing.TB, want apiError, call action[In, Out, Options], in In, options ...func(*Options)) {
	t.Helper()
	_, err := call(t.Context(), in, options...)
	api, isAPI := errors.AsType[smithy.APIError](err)
	got, isResponse := errors.AsType[*smithyhttp.ResponseError](err)
	if !isAPI || !isResponse || api.ErrorCode() != want.code || got.HTTPStatusCode() != want.status {
		t.Errorf("got %v, want %d %s", err, want.status, want.code)
	}
}

func equal[T any](t testing.TB, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %.600s, want %.600s", what, toJSON(got), toJSON(want))
	}
}

func pairs(values ...string) map[string]string {
	all := map[string]string{}
	for pair := range slices.Chunk(values, 2) {
		all[pair[0]] = pair[1]
	}
	return all
}

// queue is a queue together with the session that accesses it.
type queue struct {
	*session
	name string
	url  *string
}

// standard creates a standard queue with the given attribute names and values. The default visibility
// timeout is long enough that it does not expire during a test.
func (s *session) standard(attributes ...string) *queue {
	s.Helper()
	return s.create(unique("queue"), attributes...)
}

// fifo creates a FIFO queue, by default with content-based deduplication.
func (s *session) fifo(attributes ...string) *queue {
	s.Helper()
	return s.create(unique("queue")+".fifo", append([]string{"FifoQueue", "true", "ContentBasedDeduplication", "true"}, attributes...)...)
}

func (s *session) create(name string, attributes ...string) *queue {
	s.Helper()
	all := pairs(append([]string{"VisibilityTimeout", "3600"}, attributes...)...)
	return &queue{s, name, do(s, s.CreateQueue, &sqs.CreateQueueInput{QueueName: &name, Attributes: all}).QueueUrl}
}

// queueKinds maps each queue type to the function that creates a queue of that type.
var queueKinds = map[string]func(*session, ...string) *queue{"standard": (*session).standard, "fifo": (*session).fifo}

// through returns a copy of q that accesses the same queue through session s.
func (q queue) through(s *session) *queue {
	q.session = s
	return &q
}

// nativeName is the queue's name in /v1 and the CLI.
func (q *queue) nativeName() string { return strings.Replace(q.name, ".fifo", ":fifo", 1) }

func (q *queue) nativePath() string { return "/v1/spools/" + q.spool + "/queues/" + q.nativeName() }

// group returns the default MessageGroupId of the tests, which only FIFO queues need.
func (q *queue) group() *string {
	if strings.HasSuffix(q.name, ".fifo") {
		return new("group")
	}
	return nil
}

// send sends each body and returns the last response.
func (q *queue) send(bodies ...string) *sqs.SendMessageOutput {
	q.Helper()
	return q.sendTo(q.group(), bodies...)
}

func (q *queue) sendTo(group *string, bodies ...string) (last *sqs.SendMessageOutput) {
	q.Helper()
	for _, body := range bodies {
		last = do(q, q.SendMessage, &sqs.SendMessageInput{QueueUrl: q.url, MessageBody: &body, MessageGroupId: group})
	}
	return last
}

func (q *queue) entries(bodies ...string) *sqs.SendMessageBatchInput {
	in := &sqs.SendMessageBatchInput{QueueUrl: q.url}
	for i, body := range bodies {
		in.Entries = append(in.Entries, types.SendMessageBatchRequestEntry{Id: new(fmt.Sprint("e", i)), MessageBody: &body, MessageGroupId: q.group()})
	}
	return in
}

// receiveInput asks for up to max messages with all their attributes.
func (q *queue) receiveInput(max, waitSeconds int32) *sqs.ReceiveMessageInput {
	return &sqs.ReceiveMessageInput{QueueUrl: q.url, MaxNumberOfMessages: max, WaitTimeSeconds: waitSeconds,
		MessageAttributeNames: []string{"All"}, MessageSystemAttributeNames: []types.MessageSystemAttributeName{"All"}}
}

// receive asks for up to max messages without waiting, and requires exactly these bodies.
func (q *queue) receive(max int32, want ...string) []types.Message {
	q.Helper()
	got := do(q, q.ReceiveMessage, q.receiveInput(max, 0)).Messages
	if !slices.Equal(bodies(got), want) {
		q.Fatalf("received %.100q, want %.100q", bodies(got), want)
	}
	return got
}

// next waits for a message, which must have this body.
func (q *queue) next(want string) (m types.Message) {
	q.Helper()
	await.Until(q.T, "a message in "+q.name, func() bool {
		got := do(q, q.ReceiveMessage, q.receiveInput(1, 20)).Messages
		if len(got) > 0 {
			m = got[0]
		}
		return len(got) > 0
	})
	equal(q, "body", *m.Body, want)
	return m
}

// poll starts one long poll, and returns once the poll is waiting at the leader. The returned function
// waits for the poll to end, and returns the received bodies.
func (q *queue) poll(max int32) func() []string {
	q.Helper()
	var out *sqs.ReceiveMessageOutput
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = q.ReceiveMessage(q.Context(), q.receiveInput(max, 20))
		done <- err
	}()
	await.Until(q.T, "the long poll to wait", func() bool { return len(done) > 0 || q.stats().WaitingReceives > 0 })
	return func() []string {
		q.Helper()
		check(q, <-done)
		return bodies(out.Messages)
	}
}

func bodies(messages []types.Message) (all []string) {
	for _, m := range messages {
		all = append(all, *m.Body)
	}
	return all
}

func (q *queue) deleteInput(m types.Message) *sqs.DeleteMessageInput {
	return &sqs.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: m.ReceiptHandle}
}

func (q *queue) delete(messages ...types.Message) {
	q.Helper()
	for _, m := range messages {
		do(q, q.DeleteMessage, q.deleteInput(m))
	}
}

func (q *queue) hideInput(m types.Message, seconds int32) *sqs.ChangeMessageVisibilityInput {
	return &sqs.ChangeMessageVisibilityInput{QueueUrl: q.url, ReceiptHandle: m.ReceiptHandle, VisibilityTimeout: seconds}
}

// hide changes the visibility timeout of messages.
func (q *queue) hide(seconds int32, messages ...types.Message) {
	q.Helper()
	for _, m := range messages {
		do(q, q.ChangeMessageVisibility, q.hideInput(m, seconds))
	}
}

func (q *queue) attributes() map[string]string {
	q.Helper()
	return do(q, q.GetQueueAttributes, &sqs.GetQueueAttributesInput{QueueUrl: q.url, AttributeNames: []types.QueueAttributeName{"All"}}).Attributes
}

func (q *queue) set(attributes ...string) {
	q.Helper()
	do(q, q.SetQueueAttributes, &sqs.SetQueueAttributesInput{QueueUrl: q.url, Attributes: pairs(attributes...)})
}

func (q *queue) arn() *string { return new(q.attributes()["QueueArn"]) }

// policy is a RedrivePolicy with this queue as the dead-letter queue.
func (q *queue) policy(maxReceiveCount int) string {
	return toJSON(object{"deadLetterTargetArn": q.arn(), "maxReceiveCount": maxReceiveCount})
}

// awaitCounts waits until GetQueueAttributes reports these numbers of messages.
func (q *queue) awaitCounts(visible, notVisible, delayed int) {
	q.Helper()
	want := fmt.Sprint(visible, notVisible, delayed)
	await.UntilState(q.T, "visible, not visible and delayed messages: "+want, func() (bool, string) {
		const prefix = "ApproximateNumberOfMessages"
		all := q.attributes()
		got := all[prefix] + " " + all[prefix+"NotVisible"] + " " + all[prefix+"Delayed"]
		return got == want, got
	})
}

type nativeStats struct{ Total, AddedTotal, AckedTotal, WaitingReceives int }

// stats reads the queue's exact counts through /v1.
func (q *queue) stats() nativeStats {
	q.Helper()
	var got struct{ Stats nativeStats }
	q.node.v1(q, "GET", q.nativePath(), "").decode(q, &got)
	return got.Stats
}

// elapse returns once the cluster's clock has advanced by at least d.
func (s *session) elapse(d time.Duration) {
	s.Helper()
	timer := s.standard("DelaySeconds", fmt.Sprint(int(d.Seconds())))
	timer.send("tick")
	timer.next("tick")
}

// inject adds a fault rule for the next request that names this queue. The returned function fails the
// test unless the fault has occurred.
func (q *queue) inject(fault string) (occurred func()) {
	q.Helper()
	return q.injectRule(object{"fault": fault, "spool": q.spool, "queue": q.nativeName()})
}

// injectRule is like [queue.inject], but the caller supplies the fields of the rule.
func (s *session) injectRule(fields object) (occurred func()) {
	s.Helper()
	fields["count"] = 1
	var rule struct{ ID any }
	s.node.v1(s, "POST", "/faults", toJSON(fields)).decode(s, &rule)
	return func() {
		s.Helper()
		var rules struct {
			Items []struct {
				ID       any
				Injected int
			}
		}
		s.node.v1(s, "GET", "/faults", "").decode(s, &rules)
		injected := 0
		for _, r := range rules.Items {
			if r.ID == rule.ID {
				injected = r.Injected
			}
		}
		equal(s, "injected faults", injected, 1)
		s.node.v1(s, "DELETE", fmt.Sprint("/faults/", rule.ID), "")
	}
}
