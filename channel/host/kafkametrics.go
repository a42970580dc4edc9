package host

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/channel"
)

// kafkaMetric describes one metric of a channel that consumes Kafka topics.
type kafkaMetric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(s *channel.KafkaStatus) float64 // returns a negative value if the figure is unknown
}

func kafkaGauge(name, help string, read func(s *channel.KafkaStatus) float64) kafkaMetric {
	return kafkaMetric{prometheus.NewDesc("spoolraft_channel_kafka_"+name, help, []string{"channel"}, nil), prometheus.GaugeValue, read}
}

func kafkaCounter(name, help string, read func(s *channel.KafkaStatus) uint64) kafkaMetric {
	m := kafkaGauge(name, help, func(s *channel.KafkaStatus) float64 { return float64(read(s)) })
	m.kind = prometheus.CounterValue
	return m
}

var kafkaMetrics = []kafkaMetric{
	kafkaGauge("lag_records", "Uncommitted records in the partitions that this node reads.",
		func(s *channel.KafkaStatus) float64 { return float64(s.Lag) }),
	kafkaGauge("topic_lag_records", "Uncommitted records in all partitions of the channel's topics. The same on every node.",
		func(s *channel.KafkaStatus) float64 { return float64(s.TopicLag) }),
	kafkaGauge("unread_partitions", "Partitions of the channel's topics that no member of its group reads, or whose lag this node cannot measure.",
		func(s *channel.KafkaStatus) float64 { return float64(s.UnreadPartitions) }),
	kafkaGauge("foreign_partitions", "Partitions of the channel's topics that another spoolraft cluster reads in the same consumer group.",
		func(s *channel.KafkaStatus) float64 { return float64(s.ForeignPartitions) }),
	kafkaGauge("waiting_partitions", "Partitions of this node whose next record cannot be read, delivered or dead-lettered yet.",
		func(s *channel.KafkaStatus) float64 { return float64(s.WaitingPartitions) }),
	kafkaGauge("missing_topics", "Topics of the channel that do not exist in Kafka, or that its Kafka user may not access. The same on every node.",
		func(s *channel.KafkaStatus) float64 { return float64(len(s.MissingTopics) + len(s.ForbiddenTopics)) }),
	kafkaGauge("brokers_away", "Unavailable brokers that hold replicas of the channel's topics, as this node sees them.",
		func(s *channel.KafkaStatus) float64 { return float64(s.BrokersAway) }),
	kafkaCounter("records_total", "Records that this node has moved past, including duplicates, dead letters and transaction markers.",
		func(s *channel.KafkaStatus) uint64 { return s.PassedRecords }),
	kafkaCounter("dead_letters_total", "Failed records that this node moved to a dead-letter topic.",
		func(s *channel.KafkaStatus) uint64 { return s.DeadLetters }),
	kafkaCounter("dead_letter_failures_total", "Failed attempts to write a dead letter. Its partition waits until one succeeds.",
		func(s *channel.KafkaStatus) uint64 { return s.DeadLetterFailures }),
	kafkaCounter("rebalances_total", "Rebalances of the channel's consumer group that this node took part in.",
		func(s *channel.KafkaStatus) uint64 { return s.Rebalances }),
	kafkaCounter("deleted_records_total", "Records that Kafka deleted before the channel read them, counted by the node that reads the partition.",
		func(s *channel.KafkaStatus) uint64 { return s.DeletedRecords }),
	kafkaCounter("jumps_total", "Times that this node repeated or skipped records of a partition, or may have. The channel's status has the offsets.",
		func(s *channel.KafkaStatus) uint64 { return s.Jumps }),
	kafkaCounter("group_skips_total", "Times that something else had moved the group's offset past unread records, or held a partition at a periodic check.",
		func(s *channel.KafkaStatus) uint64 { return s.GroupSkips }),
}

func collectKafka(ch chan<- prometheus.Metric, name string, s *channel.KafkaStatus) {
	for _, m := range kafkaMetrics {
		if v := m.read(s); v >= 0 {
			ch <- prometheus.MustNewConstMetric(m.desc, m.kind, v, name)
		}
	}
}
