package monitoring

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/client"
)

// readFaultyTopic starts a channel that makes a dead letter of an update of an order.
func readFaultyTopic(t *testing.T, c *client.Client) {
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "changes"))
	must(t, err)
	t.Cleanup(kafka.Close)
	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.DefaultProduceTopic("changes"))
	must(t, err)
	defer producer.Close()
	for _, value := range []string{"created", "paid", "too long for the channel"} {
		must(t, producer.ProduceSync(t.Context(), kgo.KeyStringRecord("order-7", value)).FirstErr())
	}
	_, err = c.CreateQueue(t.Context(), "changes", client.Settings{})
	must(t, err)
	_, err = c.PutChannel(t.Context(), "changes", fmt.Appendf(nil, `{"deduplication": {"header": "Event"}, "max_body_bytes": 10,
		"steps": [{"enqueue": {"queue": "changes"}}], "ingress": {"kafka": {"brokers": [%q], "topic": "changes", "group": "changes"}}}`, kafka.ListenAddrs()[0]))
	must(t, err)
}
