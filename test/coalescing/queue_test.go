package coalescing

import (
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// queue is a test's own coalescing queue, with its dead-letter queue.
type queue struct {
	*testing.T
	c           *client.Client
	name, dead  string
	api, sqsAPI string
}

// runAll starts a server, and runs each test with a new queue that throttles. The queue's name makes it a FIFO
// queue for SQS clients.
func runAll(t *testing.T, tests map[string]func(queue)) {
	t.Parallel()
	sqs := parts.FreeAddress(t)
	nodes := parts.StartCluster(t, 1, "--sqs", sqs)
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev"})
	must(t, err)
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(queue{T: t, c: c, api: nodes[0].URL, sqsAPI: "http://" + sqs}.another("throttle"))
		})
	}
}

// another creates a queue on the same server.
func (q queue) another(coalesce string) queue {
	q.Helper()
	q.name, q.dead = rand.Text()+":fifo", q.plainQueue()
	_, err := q.c.CreateQueue(q.Context(), q.name, client.Settings{Coalesce: &coalesce, DeadLetterQueue: &q.dead, DedupWindowSeconds: new(3600), MaxRetries: new(1)})
	must(q.T, err)
	return q
}

func (q queue) plainQueue() (name string) {
	q.Helper()
	name = rand.Text()
	_, err := q.c.CreateQueue(q.Context(), name, client.Settings{})
	must(q.T, err)
	return name
}

func message(group, text string) client.Message {
	return client.Message{Group: group, Payload: []byte(text)}
}

func (q queue) send(group, text string) { q.Helper(); q.sendIn(0, group, text) }

func (q queue) sendIn(delay time.Duration, group, text string) {
	q.Helper()
	m := message(group, text)
	m.Delay = delay
	_, err := q.c.Send(q.Context(), q.name, m)
	must(q.T, err)
}

// start leases the next message, which must have this text, and returns its lease.
func (q queue) start(text string) (lease string) {
	q.Helper()
	d, err := q.c.Receive(q.Context(), q.name, 0)
	must(q.T, err)
	if d == nil || string(d.Payload) != text {
		q.Fatalf("received %+v, want %q", d, text)
	}
	return d.Lease
}

// runs receives and acks messages until none is deliverable. They must have these texts, in any order.
func (q queue) runs(want ...string) {
	q.Helper()
	var got []string
	for {
		d, err := q.c.Receive(q.Context(), q.name, 0)
		must(q.T, err)
		if d == nil {
			break
		}
		got = append(got, string(d.Payload))
		must(q.T, q.c.Ack(q.Context(), d.Lease))
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		q.Errorf("the messages %q ran, want %q", got, want)
	}
}

// onlyDueAt returns the time at which the queue's only message is due.
func (q queue) onlyDueAt() time.Time {
	q.Helper()
	page, err := q.c.Messages(q.Context(), q.name, client.MessageList{})
	must(q.T, err)
	if len(page.Items) != 1 {
		q.Fatalf("the queue has %+v, want one message", page.Items)
	}
	return page.Items[0].VisibleAt
}

func (q queue) stats() client.Stats {
	q.Helper()
	s, err := q.c.Stats(q.Context(), client.List{}, q.name)
	must(q.T, err)
	return s.Queues.Items[0].Stats
}

func (q queue) awaitReplaced(count int64) {
	q.Helper()
	await.UntilState(q, "replaced messages", func() (bool, client.Stats) { s := q.stats(); return s.ReplacedTotal >= count, s })
}

// awaitDeadLetter waits until a failed message has moved to the dead-letter queue.
func (q queue) awaitDeadLetter() {
	q.Helper()
	await.UntilState(q, "a dead letter", func() (bool, client.Stats) { s := q.stats(); return s.DeadLetteredTotal == 1, s })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
