package applications

import (
	"encoding/json"
	"flag"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var (
	publishes = flag.Int("publishes", 600, "how many messages to publish")
	kills     = flag.Int("kills", 2, "how many times to kill the leader")
)

const (
	topic      = "orders"
	publishers = 32
)

// filters maps each subscribed queue to its filter. Only one queue has a filter, and that filter matches
// every message. A node evaluates filters against its own state, which may be out of date during a leader
// change. The filter makes the test cover that case.
var filters = map[string]json.RawMessage{"audit": nil, "billing": json.RawMessage(`{"type": ["paid"]}`), "shipping": nil}

// A keyed publish reaches each subscribed queue exactly once, while responses are lost and leaders are killed.
func TestEachQueueGetsEachPublishOnce(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary")
	c := startClusterThatDrops(t, 0.2, "publish")
	_, err := c.CreateTopic(t.Context(), topic, client.TopicSettings{DedupWindowSeconds: new(86_400)})
	must(t, err)
	for queue, filter := range filters {
		_, err = c.CreateQueue(t.Context(), queue, client.Settings{LeaseTimeoutSeconds: new(0)})
		must(t, err)
		_, err = c.Subscribe(t.Context(), topic, queue, client.SubscribeOptions{Filter: filter})
		must(t, err)
	}

	sent := publishAll(t, c)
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
		order := receiveAll(t, c.Client, queue, sent)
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
func publishAll(t *testing.T, cluster *faultyCluster) []client.Sent {
	sent := make([]client.Sent, *publishes)
	var wg sync.WaitGroup
	numbers := make(chan int)
	for range publishers {
		c := connect(t, cluster.nodes...)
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
		leader := cluster.awaitLeader()
		for n := round * len(sent) / rounds; n < (round+1)*len(sent)/rounds; n++ {
			numbers <- n
		}
		if round < *kills {
			cluster.crash(leader)
		}
	}
	return sent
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
