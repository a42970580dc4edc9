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

func kafkaGauge(name, help string, labels []string, read func(s *channel.KafkaStatus) float64) kafkaMetric {
	return kafkaMetric{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue, read}
}

func kafkaCounter(name, help string, labels []string, read func(s *channel.KafkaStatus) uint64) kafkaMetric {
	m := kafkaGauge(name, help, labels, func(s *channel.KafkaStatus) float64 { return float64(read(s)) })
	m.kind = prometheus.CounterValue
	return m
}

var kafkaMetrics = []kafkaMetric{
	kafkaGauge("spoolraft_channel_kafka_lag_records", "Uncommitted records in the partitions that this node reads.", []string{"channel"},
		func(s *channel.KafkaStatus) float64 { return float64(s.Lag) }),
	kafkaGauge("spoolraft_channel_kafka_topic_lag_records", "Uncommitted records in all partitions of the channel's topics. The same on every node.", []string{"channel"},
		func(s *channel.KafkaStatus) float64 { return float64(s.TopicLag) }),
	kafkaGauge("spoolraft_channel_kafka_unread_partitions", "Partitions of the channel's topics that no member of its group reads, or whose lag this node cannot measure. It is at least 1 if the node cannot connect.", []string{"channel"},
		func(s *channel.KafkaStatus) float64 { return float64(s.UnreadPartitions) }),
	kafkaGauge("spoolraft_channel_kafka_foreign_partitions", "Partitions of the channel's topics that another spoolraft cluster reads in the same consumer group.", []string{"channel"},
		func(s *channel.KafkaStatus) float64 { return float64(s.ForeignPartitions) }),
	kafkaGauge("spoolraft_channel_kafka_waiting_partitions", "Partitions of this node whose next record cannot be read, delivered or dead-lettered yet.", []string{"channel"},
		func(s *channel.KafkaStatus) float64 { return float64(s.WaitingPartitions) }),
	kafkaGauge("spoolraft_channel_kafka_missing_topics", "Topics of the channel that do not exist in Kafka, or that its Kafka user may not access. The same on every node.", []string{"channel"},
		func(s *channel.KafkaStatus) float64 { return float64(len(s.MissingTopics) + len(s.ForbiddenTopics)) }),
	kafkaGauge("spoolraft_channel_kafka_brokers_away", "Unavailable brokers that hold replicas of the channel's topics, as this node sees them.", []string{"channel"},
		func(s *channel.KafkaStatus) float64 { return float64(s.BrokersAway) }),
	kafkaCounter("spoolraft_channel_kafka_records_total", "Records that this node has moved past, including duplicates, dead letters and transaction markers.", []string{"channel"},
		func(s *channel.KafkaStatus) uint64 { return s.PassedRecords }),
	kafkaCounter("spoolraft_channel_kafka_dead_letters_total", "Failed records that this node moved to a dead-letter topic.", []string{"channel"},
		func(s *channel.KafkaStatus) uint64 { return s.DeadLetters }),
	kafkaCounter("spoolraft_channel_kafka_dead_letter_failures_total", "Failed attempts to write a dead letter. Its partition waits until one succeeds.", []string{"channel"},
		func(s *channel.KafkaStatus) uint64 { return s.DeadLetterFailures }),
	kafkaCounter("spoolraft_channel_kafka_rebalances_total", "Rebalances of the channel's consumer group that this node took part in.", []string{"channel"},
		func(s *channel.KafkaStatus) uint64 { return s.Rebalances }),
	kafkaCounter("spoolraft_channel_kafka_deleted_records_total", "Records that Kafka deleted before the channel read them, counted by the node that reads the partition.", []string{"channel"},
		func(s *channel.KafkaStatus) uint64 { return s.DeletedRecords }),
	kafkaCounter("spoolraft_channel_kafka_jumps_total", "Times that this node repeated or skipped records of a partition, or may have. The channel's status has the offsets.", []string{"channel"},
		func(s *channel.KafkaStatus) uint64 { return s.Jumps }),
	kafkaCounter("spoolraft_channel_kafka_group_skips_total", "Times that something else had moved the group's offset past unread records, or held a partition at a periodic check.", []string{"channel"},
		func(s *channel.KafkaStatus) uint64 { return s.GroupSkips }),
}

func collectKafka(ch chan<- prometheus.Metric, name string, s *channel.KafkaStatus) {
	for _, m := range kafkaMetrics {
		if v := m.read(s); v >= 0 {
			ch <- prometheus.MustNewConstMetric(m.desc, m.kind, v, name)
		}
	}
}
