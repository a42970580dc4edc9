package monitoring

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

var kafkaMishaps = []mishap{
	{"other-reader", "SpoolraftChannelRecordsSkipped", `channel="other-reader"`, func(s scene) {
		k := startKafka(s, 2)
		s.putChannel(ingress(k.broker))
		newScene(s.t, s.node, "rival").putChannel(ingress(k.broker))
	}},
	{"no-broker", "SpoolraftChannelTopicUnread", `channel="no-broker"`, func(s scene) { s.putChannel(ingress(parts.RefusingAddress(s.t))) }},
	{"large-batch", "SpoolraftChannelPartitionWaiting", `channel="large-batch"`, func(s scene) {
		k := startKafka(s, 1)
		k.produce(strings.Repeat("a", 30<<20)) // more than a tenth of the node's memory
		s.putChannel(ingress(k.broker))
	}},
	{"full-destination", "SpoolraftChannelPartitionWaiting", `channel="full-destination"`, func(s scene) {
		k := startKafka(s, 1)
		k.produce("created", "paid")
		s.updateSpool(client.SpoolSettings{MaxMessages: new(int64(1))})
		s.putChannel(ingress(k.broker))
	}},
	{"slow-channel", "SpoolraftChannelLagNotShrinking", `channel="slow-channel"`, func(s scene) {
		k := startKafka(s, 1)
		k.produce(slices.Repeat([]string{"paid"}, 1000)...)
		s.repeat(func() { k.producer.Produce(s.t.Context(), kgo.StringRecord("paid"), nil) })
		s.putChannel(ingress(k.broker), `"rate_limit": {"per_second": 1, "burst": 1}`)
	}},
	{"moved-group", "SpoolraftChannelRecordsSkipped", `channel="moved-group"`, func(s scene) {
		k := startKafka(s, 1)
		k.produce("created")
		s.putChannel(ingress(k.broker))
		await.Until(s.t, "the channel has read the first record", func() bool {
			d, err := s.client.Receive(s.t.Context(), "orders", 0)
			return err == nil && d != nil
		})
		s.putChannel()
		admin := kadm.NewClient(k.producer)
		await.Until(s.t, "the channel has left the group", func() bool {
			groups, err := admin.DescribeGroups(s.t.Context(), "shop")
			return err == nil && len(groups["shop"].Members) == 0
		})
		k.produce("paid", "shipped")
		var end kadm.Offsets
		end.AddOffset("orders", 0, 3, -1)
		must(s.t, admin.CommitAllOffsets(s.t.Context(), "shop", end))
		s.putChannel(ingress(k.broker))
	}},
}

// kafkaTopic is the topic "orders" on a broker of its own.
type kafkaTopic struct {
	scene
	broker   string
	producer *kgo.Client
}

func startKafka(s scene, partitions int32) kafkaTopic {
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, "orders"))
	must(s.t, err)
	s.t.Cleanup(kafka.Close)
	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.DefaultProduceTopic("orders"),
		kgo.ProducerBatchMaxBytes(32<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	must(s.t, err)
	s.t.Cleanup(producer.Close)
	return kafkaTopic{s, kafka.ListenAddrs()[0], producer}
}

func (k kafkaTopic) produce(values ...string) {
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, kgo.StringRecord(value))
	}
	must(k.t, k.producer.ProduceSync(k.t.Context(), records...).FirstErr())
}

func ingress(broker string) string {
	return fmt.Sprintf(`"ingress": {"kafka": {"brokers": [%q], "topic": "orders", "group": "shop"}}`, broker)
}
