package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
)

// Headers that a dead letter has behind those of its record.
const (
	errorHeader   = "Spoolraft-Error"
	originHeader  = "Spoolraft-Origin"
	groupHeader   = "Spoolraft-Group"   // that gave it up. Several may share a topic, and then its dead letters
	droppedHeader = "Spoolraft-Dropped" // where it would not have fitted into its topic
)

// What a dead letter goes without.
const (
	dropNothing = ""
	dropBody    = "body"
	dropAll     = "body, key and headers"
)

const (
	// produceTimeout bounds an attempt at a dead letter.
	produceTimeout = 10 * time.Second
	// maxLetterBytes leaves it to the broker what is too large.
	maxLetterBytes = 64 << 20
	// letterRoom is for what a dead letter has beyond its record.
	letterRoom = 64 << 10
	// maxBytesSetting is a topic's limit for what is written at once.
	maxBytesSetting = "max.message.bytes"
)

// letterOptions make the client one whose attempts end: it can't wait for the outcome
// of one that a broker took along. Then a letter comes twice.
func letterOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.DisableIdempotentWrite(),
		kgo.RecordDeliveryTimeout(produceTimeout),
		kgo.ProducerBatchMaxBytes(maxLetterBytes),
	}
}

// bury puts a record that failed into its dead-letter topic, however long that
// takes, and reports whether it did.
func (s *session) bury(r *run, record *kgo.Record, why error) bool {
	topic := s.config.DeadLetterOf(record.Topic)
	for wait := s.newBackoff(); ; {
		dropped, err := s.send(r.delivering, topic, record, why)
		if err == nil {
			s.warn(why, "a Kafka record failed and was moved to the dead-letter topic", "record", originOf(record), "topic", topic, "without", dropped)
			s.count(func(told *channel.KafkaStatus) { told.DeadLetters++ })
			return true
		}
		s.warn(err, "cannot write a failed Kafka record to the dead-letter topic; its partition is waiting", "record", originOf(record), "topic", topic)
		s.count(func(told *channel.KafkaStatus) { told.DeadLetterFailures++ })
		r.waiting.Store(true)
		if !wait.pause(r.going, awayWait) {
			return false
		}
	}
}

// send produces a dead letter, and says what it had to go without.
func (i *ingress) send(ctx context.Context, topic string, record *kgo.Record, why error) (dropped string, err error) {
	notMade := i.makeTopic(ctx, topic, record.Topic)
	for _, dropped = range []string{dropNothing, dropBody, dropAll} {
		err = i.client.ProduceSync(ctx, i.letterOf(topic, record, why, dropped)).FirstErr()
		if !errors.Is(err, kerr.MessageTooLarge) && !errors.Is(err, kerr.RecordListTooLarge) {
			break
		}
	}
	if err == nil {
		i.made.Store(topic, true)
		return dropped, nil
	}
	i.made.Delete(topic) // it may have been deleted or recreated
	i.client.PurgeTopicsFromProducing(topic)
	if notMade != nil && !forbidden(err) {
		err = fmt.Errorf("%w; creating the topic failed: %w", err, notMade)
	}
	return dropped, err
}

// letterOf makes a dead letter. Each attempt takes another, since the client counts the
// time of a record from its first.
func (i *ingress) letterOf(topic string, record *kgo.Record, why error, dropped string) *kgo.Record {
	letter := &kgo.Record{Topic: topic, Key: record.Key, Value: record.Value, Headers: slices.Clone(record.Headers)}
	if dropped != dropNothing {
		letter.Value = []byte{}
	}
	if dropped == dropAll {
		letter.Key, letter.Headers = nil, nil
	}
	letter.Headers = append(letter.Headers,
		kgo.RecordHeader{Key: errorHeader, Value: []byte(why.Error())},
		kgo.RecordHeader{Key: originHeader, Value: []byte(originOf(record))},
		kgo.RecordHeader{Key: groupHeader, Value: []byte(i.config.Group)},
	)
	if dropped != dropNothing {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: droppedHeader, Value: []byte(dropped)})
	}
	return letter
}

func originOf(r *kgo.Record) string { return fmt.Sprintf("%s/%d/%d", r.Topic, r.Partition, r.Offset) }

// makeTopic creates a dead-letter topic that has room for the records of another, unless it
// exists. A user without permission to create it gets an error even then.
func (i *ingress) makeTopic(ctx context.Context, topic, of string) (err error) {
	if _, made := i.made.Load(topic); made {
		return nil
	}
	var settings []map[string]*string
	if limit := i.maxBytes(ctx, of); limit > 0 {
		text := strconv.Itoa(min(limit+letterRoom, math.MaxInt32))
		settings = append(settings, map[string]*string{maxBytesSetting: &text})
	}
	for _, s := range append(settings, nil) { // some Kafkas don't let their users have such a limit
		if _, err = i.admin.CreateTopic(ctx, -1, -1, s, topic); err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
	}
	return err
}

// maxBytes is a topic's limit, 0 where this client may not know.
func (i *ingress) maxBytes(ctx context.Context, topic string) (limit int) {
	resources, err := i.admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return 0
	}
	for _, r := range resources {
		for _, c := range r.Configs {
			if c.Key == maxBytesSetting {
				limit, _ = strconv.Atoi(c.MaybeValue())
			}
		}
	}
	return limit
}
