package sqs

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func newInvocationID() string {
	b := make([]byte, 16)
	rand.Read(b)
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80 // These bits mark a UUID of version 4.
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// attempt is one request of an SDK call that sends a message with the body "same". The "differs" field
// holds parameters that override the request's defaults.
type attempt struct {
	header   string // the value of the amz-sdk-request header
	differs  object
	otherKey bool
}

func numbers(all ...int) (attempts []attempt) {
	for _, n := range all {
		attempts = append(attempts, attempt{header: fmt.Sprintf("attempt=%d; max=3", n)})
	}
	return attempts
}

func retryWith(differs object) []attempt {
	return append(numbers(1), attempt{header: "attempt=2; max=3", differs: differs})
}

// invocations lists test cases. Each case has a series of attempts that share one invocation ID, which an
// SDK sends with every attempt of one call. It also has the number of messages that the server must store
// for those attempts.
var invocations = map[string]struct {
	attempts []attempt
	stored   int
}{
	"attempts 1, 2":          {numbers(1, 2), 1},
	"attempts 2, 1":          {numbers(2, 1), 1},
	"attempt 2 alone":        {numbers(2), 1},
	"attempts 1, 3, 16":      {numbers(1, 3, 16), 1},
	"fields in any order":    {[]attempt{{header: "max=3;attempt=1"}, {header: "ttl=20260101T000000Z; attempt=2; max=3"}}, 1},
	"another body":           {retryWith(object{"MessageBody": "other"}), 2},
	"another attribute":      {retryWith(object{"MessageAttributes": object{"a": object{"DataType": "String", "StringValue": "v"}}}), 2},
	"another delay":          {retryWith(object{"DelaySeconds": 1}), 2},
	"another group":          {retryWith(object{"MessageGroupId": "g"}), 2},
	"another API key":        {append(numbers(1), attempt{header: "attempt=2", otherKey: true}), 2},
	"attempts 1, 1":          {numbers(1, 1), 2},
	"attempts 1, 2, 2":       {numbers(1, 2, 2), 2},
	"attempts 1, 1, 2":       {numbers(1, 1, 2), 3}, // Once an attempt number repeats, the server stores every attempt.
	"attempts 1, 17":         {numbers(1, 17), 2},
	"attempts 0, 1":          {numbers(0, 1), 2},
	"without attempt number": {[]attempt{{}, {}}, 2},
}

// invocation is one SDK call. A test sends the attempts of the call one by one.
type invocation struct {
	*queue
	id, otherKey string
	messageIDs   map[any]bool
}

func (q *queue) invoke(otherKey string) *invocation {
	return &invocation{q, newInvocationID(), otherKey, map[any]bool{}}
}

// try sends the given attempts to node n.
func (c *invocation) try(n *node, attempts ...attempt) {
	c.Helper()
	for _, a := range attempts {
		s, parameters := c.at(n), object{"QueueUrl": c.name, "MessageBody": "same"}
		maps.Copy(parameters, a.differs)
		if a.otherKey {
			s = s.as(token(c.otherKey))
		}
		headers := []string{"Amz-Sdk-Invocation-Id", c.id}
		if a.header != "" {
			headers = append(headers, "Amz-Sdk-Request", a.header)
		}
		c.messageIDs[s.call(jsonRequest, "SendMessage", parameters, headers...).fields(c)["MessageId"]] = true
	}
}

func (c *invocation) stored(what string, want int) {
	c.Helper()
	equal(c, what+": stored", c.stats().Total, want)
	equal(c, what+": different IDs in the responses", len(c.messageIDs), want)
}

func TestAttemptsOfOneInvocation(t *testing.T) {
	s := connect(t)
	otherKey := s.newKey("send")
	for name, want := range invocations {
		call := s.standard().invoke(otherKey)
		for i, a := range want.attempts {
			call.try(s.cluster.nodes[i], a)
		}
		call.stored(name, want.stored)
	}
	call := s.standard().invoke("")
	call.id = "not-a-uuid"
	call.try(s.node, numbers(1, 2)...)
	call.stored("an ID that is not a UUID", 2)
}

func TestConcurrentAttemptsStoreOneMessage(t *testing.T) {
	q := connect(t).standard()
	id := newInvocationID()
	var attempts sync.WaitGroup
	for i := range 9 {
		s := q.at(q.cluster.nodes[i%3])
		r, body := jsonRequest(t, s.node.sqs, "SendMessage", object{"QueueUrl": q.name, "MessageBody": "same"})
		r.Header.Set("Amz-Sdk-Invocation-Id", id)
		r.Header.Set("Amz-Sdk-Request", fmt.Sprint("attempt=", i+1))
		s.sign(r, body)
		attempts.Go(func() {
			if got, err := roundTrip(r); err != nil || got.status != http.StatusOK {
				t.Errorf("attempt %d: %v %v", i+1, got, err)
			}
		})
	}
	attempts.Wait()
	equal(t, "stored", q.stats().Total, 1)
}

func TestACollisionIsCounted(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 1)
	s := c.connect(t, c.nodes[0])
	s.standard().invoke("").try(s.node, numbers(1, 2, 2)...)
	equal(t, "collisions", s.metric("spoolraft_sqs_invocation_collisions_total"), 1)
}

// metric returns the value of a series at the session's node.
func (s *session) metric(series string) int {
	s.Helper()
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\d+)$`).FindStringSubmatch(s.node.v1(s, "GET", "/metrics", "").body)
	if found == nil {
		s.Fatalf("there is no metric %s", series)
	}
	value, err := strconv.Atoi(found[1])
	check(s, err)
	return value
}

// tenEqualBodies sends a batch of ten messages with equal bodies, under the given attempt number. It
// returns the number of successful entries.
func (c *invocation) tenEqualBodies(n *node, attempt int) int {
	c.Helper()
	parameters := batch(keys(numbered(10, 0))...)
	parameters["QueueUrl"] = c.name
	var got struct{ Successful []struct{ MessageID string } }
	c.at(n).call(jsonRequest, "SendMessageBatch", parameters, "Amz-Sdk-Invocation-Id", c.id, "Amz-Sdk-Request", fmt.Sprint("attempt=", attempt)).decode(c, &got)
	for _, entry := range got.Successful {
		c.messageIDs[entry.MessageID] = true
	}
	return len(got.Successful)
}

// partlyCommitted sends a batch of ten messages. Because of a quota, the server stores only four of them.
func (s *session) partlyCommitted() *invocation {
	s.Helper()
	s, _ = s.inNewSpool(`{"maxMessages": 4}`)
	call := s.standard().invoke("")
	call.tenEqualBodies(s.node, 1)
	equal(s, "stored by the first attempt", call.stats().Total, 4)
	s.node.v1(s, "PATCH", "/v1/spools/"+s.spool, `{"maxMessages": 0}`)
	return call
}

func TestAPartlyCommittedBatchIsCompletedByItsRetry(t *testing.T) {
	call := connect(t).partlyCommitted()
	equal(t, "successful entries", call.tenEqualBodies(call.node, 2), 10)
	call.stored("the batch", 10)
}

func TestARetryIsRecognizedWithoutAWindow(t *testing.T) {
	s, _ := connect(t).inNewSpool("{}")
	s.node.v1(t, "PUT", "/v1/spools/"+s.spool+"/queues/no-window", "")
	noWindow := (&queue{session: s, name: "no-window"}).invoke("")
	noWindow.try(s.node, numbers(1, 2)...)
	noWindow.stored("without a deduplication window", 1)
}

func TestASendIsStoredIfItsInvocationCannotBeRemembered(t *testing.T) {
	s, _ := connect(t).inNewSpool(`{"maxDedupKeys": 1}`)
	s.standard().send("uses up the quota")
	full := s.standard().invoke("")
	full.try(s.node, numbers(1, 2)...)
	full.stored("beyond the quota of keys", 2)
}

func TestAnInvocationIDDoesNotRepeatAReceive(t *testing.T) {
	q := connect(t).standard()
	q.send("one", "two")
	id := newInvocationID()
	for i, want := range []string{"one", "two"} {
		var got sqs.ReceiveMessageOutput
		q.call(jsonRequest, "ReceiveMessage", object{"QueueUrl": q.url}, "Amz-Sdk-Invocation-Id", id, "Amz-Sdk-Request", fmt.Sprint("attempt=", i+1)).decode(t, &got)
		equal(t, "bodies", bodies(got.Messages), []string{want})
	}
}

func TestTheGoSDKStoresOneMessageAfterADroppedResponse(t *testing.T) {
	connect(t).dropResponses(func(q *queue, bodies ...string) {
		if len(bodies) == 1 {
			q.send(bodies...)
		} else {
			equal(t, "sent", len(do(t, q.SendMessageBatch, q.entries(bodies...)).Successful), len(bodies))
		}
	})
}

// dropResponses injects faults that lose the first response to a single send and to a batch. The client
// must retry both, and each message must be stored once.
func (s *session) dropResponses(send func(q *queue, bodies ...string)) {
	s.Helper()
	q := s.standard()
	var want []string
	for _, fault := range []string{"drop", "500"} {
		for _, bodies := range [][]string{{"single"}, slices.Repeat([]string{"batch"}, 3)} {
			occurred := q.inject(fault)
			send(q, bodies...)
			occurred()
			want = append(want, bodies...)
		}
	}
	send(q, "single") // A new call with the same content is a new message.
	q.receive(10, append(want, "single")...)
}

func TestServerErrorsTellTheSDKWhenToRetry(t *testing.T) {
	q := connect(t).standard()
	for fault, want := range map[string]apiError{"500": plain("InternalFailure", 500), "503": plain("ServiceUnavailable", 503)} {
		for name, p := range protocols {
			occurred := q.inject(fault)
			got, err := roundTrip(q.sign(p(t, q.node.sqs, "SendMessage", object{"QueueUrl": q.url, "MessageBody": fault})))
			check(t, err)
			occurred()
			got.failed(t, name, want)
			if ms, err := strconv.Atoi(got.header.Get("X-Amz-Retry-After")); err != nil || ms <= 0 {
				t.Errorf("%s in %s has x-amz-retry-after %q", fault, name, got.header.Get("X-Amz-Retry-After"))
			}
		}
	}
	q.receive(10, "500", "500")
}
