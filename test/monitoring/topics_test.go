package monitoring

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// neglectSubscribers creates a topic in a new spool, with two subscribed queues. It deletes one queue, and
// never consumes from the other. It then publishes until the remaining queue has nearly filled the spool.
// Finally, it makes a full topic evict a subscription.
func neglectSubscribers(t *testing.T, nodes []*parts.Node, s server) {
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev", Spool: "events"})
	must(t, err)
	_, err = c.CreateSpool(t.Context(), "events", client.SpoolSettings{MaxMessages: new(int64(10))})
	must(t, err)
	_, err = c.CreateTopic(t.Context(), "orders", client.TopicSettings{})
	must(t, err)
	for _, queue := range []string{"slow", "deleted"} {
		_, err = c.CreateQueue(t.Context(), queue, client.Settings{})
		must(t, err)
		_, err = c.Subscribe(t.Context(), "orders", queue, client.SubscribeOptions{})
		must(t, err)
	}
	deleted, err := c.Queue(t.Context(), "deleted")
	must(t, err)
	must(t, c.DeleteQueue(t.Context(), deleted.Name, deleted.UID))
	createPickyTopic(t, c, "refunds", "slow")
	_, err = c.Publish(t.Context(), "refunds", client.Message{Payload: []byte("for nobody")})
	must(t, err)
	for i := range 8 {
		if i == 7 { // The last publish stores two copies.
			_, err = c.Subscribe(t.Context(), "orders", "deleted", client.SubscribeOptions{DeadLetterQueue: "slow"})
			must(t, err)
		}
		_, err = c.Publish(t.Context(), "orders", client.Message{Payload: []byte("a lamp")})
		must(t, err)
	}
	s.awaitData(t, "an alert names the slow subscriber", `ALERTS{alertname="SpoolraftSubscriberFillsSpool", spool="events", queue="slow"}`)
	s.awaitData(t, "an alert names the deleted queue", `ALERTS{alertname="SpoolraftSubscriptionSkipped", topic="orders", queue="deleted"}`)

	evictSubscription(t, clientOf(t, nodes...))
}

// createPickyTopic creates a topic whose only subscription matches no message without attributes.
func createPickyTopic(t *testing.T, c *client.Client, topic, queue string) {
	_, err := c.CreateTopic(t.Context(), topic, client.TopicSettings{})
	must(t, err)
	_, err = c.Subscribe(t.Context(), topic, queue, client.SubscribeOptions{Filter: []byte(`{"type": ["refund"]}`)})
	must(t, err)
}

// evictSubscription fills a topic with subscriptions of deleted queues, and then subscribes one more queue.
func evictSubscription(t *testing.T, c *client.Client) {
	_, err := c.CreateTopic(t.Context(), "full", client.TopicSettings{})
	must(t, err)
	for i := range 101 {
		q, err := c.CreateQueue(t.Context(), fmt.Sprint("gone-", i), client.Settings{})
		must(t, err)
		_, err = c.Subscribe(t.Context(), "full", q.Name, client.SubscribeOptions{})
		must(t, err)
		must(t, c.DeleteQueue(t.Context(), q.Name, q.UID))
	}
}

// refuseQueueFile restarts a node with a file that exceeds the spool's quota.
func refuseQueueFile(t *testing.T, nodes []*parts.Node, _ server) {
	_, err := clientOf(t, nodes...).UpdateSpool(t.Context(), "default", client.SpoolSettings{MaxRetentionSeconds: new(60), Force: true})
	must(t, err)
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "archive.yaml"), []byte("retentionSeconds: 3600"), 0o600))
	nodes[0].Flags = []string{"--queues", dir}
	nodes[0].Restart(t)
}

// fillDiskWithCopies gives a node a small disk, and publishes to a subscribed queue without consumers
// until the queue takes more than a tenth of the disk. The alert under test also requires the free space
// to be less than twice the 64 MiB that the node keeps free. That is always true here, because the whole
// disk has only 128 MiB.
func fillDiskWithCopies(t *testing.T, nodes []*parts.Node, s server) {
	nodes[0].Kill()
	mountSmallDisk(t, nodes[0])
	nodes[0].Start(t)
	c := clientOf(t, nodes...)
	_, err := c.CreateTopic(t.Context(), "orders", client.TopicSettings{})
	must(t, err)
	_, err = c.CreateQueue(t.Context(), "slow", client.Settings{})
	must(t, err)
	_, err = c.Subscribe(t.Context(), "orders", "slow", client.SubscribeOptions{})
	must(t, err)
	for range 13 {
		_, err = c.Publish(t.Context(), "orders", client.Message{Payload: []byte(filler.Text(1 << 20))})
		must(t, err)
	}
	s.awaitData(t, "an alert names the slow subscriber", `ALERTS{alertname="SpoolraftSubscriberFillsNode", queue="slow", resource="disk"}`)
}
