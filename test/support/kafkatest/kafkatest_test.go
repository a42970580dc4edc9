package kafkatest

import "testing"

// This test downloads Kafka. With -v, it prints the reason if Kafka is unavailable.
func TestKafkaIsInstalled(t *testing.T) { Need(t) }
