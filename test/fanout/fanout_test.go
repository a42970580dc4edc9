package fanout

import (
	"encoding/json"
	"flag"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/testtier"
	"github.com/spoolraft/spoolraft/test/await"
	"github.com/spoolraft/spoolraft/test/parts"
)

var (
	publishes = flag.Int("publishes", 600, "how many messages to publish")
	kills     = flag.Int("kills", 2, "how many times to kill the leader")
)

const (
	topic      = "orders"
	publishers = 32
	dropRate   = 0.2
)

// filters maps each subscribed queue to its filter. Only one queue has a filter, and that filter matches
// every message. A node evaluates filters against its own state, which may be out of date during a leader
// change. The filter makes the test cover that case.
var filters = map[string]json.RawMessage{"audit": nil, "billing": json.RawMessage(`{"type": ["paid"]}`), "shipping": nil}

func TestEachQueueGetsEachPublishOnce(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary")
	nodes := parts.StartCluster(t, 3, "--faults")
	admin := connect(t, nodes...)
	_, err := admin.CreateTopic(t.Context(), topic, client.TopicSettings{DedupWindowSeconds: new(86_400)})
	must(t, err)
	for queue, filter := range filters {
		_, err = admin.CreateQueue(t.Context(), queue, client.Settings{LeaseTimeoutSeconds: new(0)})
		must(t, err)
		_, err = admin.Subscribe(t.Context(), topic, queue, client.SubscribeOptions{Filter: filter})
		must(t, err)
	}
	for _, n := range nodes {
		dropResponses(t, n)
	}

	sent := publishAll(t, nodes, admin)
	duplicates, attempts := 0, 0
	for _, s := range sent {
		attempts += s.Attempts
		if s.Duplicate {
			duplicates++
		}
	}
	t.Logf("%d publishes took %d attempts, and %d ended as duplicates; the leader was killed %d times", len(sent), attempts, duplicates, *kills)
	if duplicates == 0 {
		t.Error("no publish was repeated after a lost response, so the test proves nothing")
	}

	var firstOrder []int
	for _, queue := range slices.Sorted(maps.Keys(filters)) {
		order := receiveAll(t, admin, queue, sent)
		distinct := len(slices.Compact(slices.Sorted(slices.Values(order))))
		t.Logf("%s has %d messages: %d lost, %d duplicated", queue, len(order), len(sent)-distinct, len(order)-distinct)
		if len(order) != len(sent) || distinct != len(sent) {
			t.Errorf("%s does not have each message once", queue)
		}
		if firstOrder == nil {
			firstOrder = order
		} else if !slices.Equal(order, firstOrder) {
			t.Errorf("%s has the messages in another order than the first queue", queue)
		}
	}
}

// publishAll publishes consecutive numbers, starting at 0, and returns the result of each publish. It
// kills the leader at even intervals, while every publisher has a publish in progress.
func publishAll(t *testing.T, nodes []*parts.Node, admin *client.Client) []client.Sent {
	sent := make([]client.Sent, *publishes)
	var wg sync.WaitGroup
	numbers := make(chan int)
	for range publishers {
		c := connect(t, nodes...)
		wg.Go(func() {
			for n := range numbers {
				text := strconv.Itoa(n)
				var err error
				sent[n], err = c.Publish(t.Context(), topic, client.Message{Payload: []byte(text), Key: text, Attributes: map[string]string{"type": "paid"}})
				if err != nil {
					t.Errorf("publish %d: %v", n, err)
				}
			}
		})
	}
	defer wg.Wait()
	defer close(numbers)
	rounds := *kills + 1
	for round := range rounds {
		leader := awaitLeader(t, nodes, admin)
		for n := round * len(sent) / rounds; n < (round+1)*len(sent)/rounds; n++ {
			numbers <- n
		}
		if round < *kills {
			leader.Kill()
			leader.Start(t)
			dropResponses(t, leader)
		}
	}
	return sent
}

// awaitLeader waits until the cluster can survive the loss of a node, and then returns the leader.
func awaitLeader(t *testing.T, nodes []*parts.Node, admin *client.Client) (leader *parts.Node) {
	t.Helper()
	await.UntilState(t, "all nodes are healthy", func() (bool, any) {
		status, err := admin.Cluster(t.Context())
		i := slices.IndexFunc(nodes, func(n *parts.Node) bool { return n.Name == status.Leader })
		if err != nil || i < 0 || status.MayFail == 0 {
			return false, []any{status, err}
		}
		leader = nodes[i]
		return true, nil
	})
	return leader
}

// dropResponses makes a node lose some responses to publishes that it has processed. A node
// forgets the rule when it restarts.
func dropResponses(t *testing.T, n *parts.Node) {
	t.Helper()
	c := connect(t, n)
	await.UntilState(t, n.Name+" accepts the rule", func() (bool, error) {
		_, err := c.AddFault(t.Context(), client.FaultRule{Fault: "drop", Operation: "publish", Probability: dropRate})
		return err == nil, err
	})
}

// receiveAll receives all messages of a queue, and returns their numbers in order. Each message must have
// the publish id that its publisher received.
func receiveAll(t *testing.T, c *client.Client, queue string, sent []client.Sent) (numbers []int) {
	t.Helper()
	for {
		deliveries, err := c.ReceiveBatch(t.Context(), queue, 1000, 0)
		must(t, err)
		if len(deliveries) == 0 {
			return numbers
		}
		for _, d := range deliveries {
			n, err := strconv.Atoi(string(d.Payload))
			must(t, err)
			if d.Topic != topic || d.PublishID != sent[n].ID {
				t.Errorf("%s: message %d is publish %s of %q, but its publisher got the id %s", queue, n, d.PublishID, d.Topic, sent[n].ID)
			}
			numbers = append(numbers, n)
		}
	}
}

func connect(t *testing.T, nodes ...*parts.Node) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev", RetryFor: 3 * time.Minute})
	must(t, err)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
