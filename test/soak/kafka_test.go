//go:build docker

package soak

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/kafkatest"
)

const (
	partitions = 24
	// copies is how often a record repeats its payload, so that it expands to many times its size in Kafka.
	copies = 128
)

// topic is a Kafka topic that a channel copies into the queue "records".
type topic struct {
	broker   string
	producer *kgo.Client
}

func (c *cluster) startKafka() {
	broker := kafkatest.Start(c.t).Plain
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic("changes"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	must(c.t, err)
	c.t.Cleanup(producer.Close)
	_, err = kadm.NewClient(producer).CreateTopic(c.t.Context(), partitions, 1, nil, "changes")
	must(c.t, err)
	c.kafka = topic{broker, producer}
	c.readTopic()
}

func (c *cluster) readTopic() {
	c.putChannel("changes", object{"steps": enqueue("records"),
		"ingress": object{"kafka": object{"brokers": []string{c.kafka.broker}, "topic": "changes", "group": "soak"}}})
}

func (y *cycle) sendRecords(ctx context.Context, ids ...string) error {
	var records []*kgo.Record
	for _, id := range ids {
		records = append(records, kgo.KeySliceRecord([]byte(id), bytes.Repeat(payload(id, messageBytes), copies)))
	}
	return y.ledger.send(ids, []string{"records"}, func() error { return y.kafka.producer.ProduceSync(ctx, records...).FirstErr() })
}

func (y *cycle) sendRecord(ctx context.Context, id string) error { return y.sendRecords(ctx, id) }

func (y *cycle) enterRecord(d *client.Delivery) error {
	body := d.Payload
	if first := body[:len(body)/copies]; bytes.Equal(body, bytes.Repeat(first, copies)) {
		body = first
	}
	y.ledger.receive("records", body)
	return nil
}

// catchUpWithKafka pauses the channel while the topic gains twice the queue's backlog, and lets it read that.
func (y *cycle) catchUpWithKafka() {
	y.putChannel("changes", object{"steps": enqueue("records")})
	ids := make([]string, 2**backlogMiB*mib/(messageBytes*copies))
	for i := range ids {
		ids[i] = fmt.Sprint("change-", y.number, "-", i)
	}
	for batch := range slices.Chunk(ids, 100*partitions) {
		must(y.t, y.sendRecords(y.t.Context(), batch...))
	}
	resumed := time.Now()
	y.readTopic()
	y.awaitDeliveries("records", resumed, resumed.Add(max(patience, *cycleTime/2)))
}
