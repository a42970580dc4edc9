package kafka

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
)

// A dead letter is a copy of a failed Kafka record in a dead-letter topic. It has the headers of that
// record, followed by these headers.
const (
	errorHeader  = "Spoolraft-Error"
	originHeader = "Spoolraft-Origin"
	// groupHeader names the consumer group in which the record failed. Several groups may share a dead-letter
	// topic.
	groupHeader = "Spoolraft-Group"
	// droppedHeader names the parts of the record that were omitted because the dead-lettered record was too
	// large for the dead-letter topic.
	droppedHeader = "Spoolraft-Dropped"
)

// These are the parts of a record that a dead letter can omit.
const (
	dropNothing = ""
	dropBody    = "body"
	dropAll     = "body, key and headers"
)

const (
	// produceTimeout bounds one attempt to write a dead letter.
	produceTimeout = 10 * time.Second
	// maxLetterBytes is the Kafka client's size limit for the records that it writes to a dead-letter topic.
	// It is high, so that the broker's limit and not the client's decides whether a record is too large.
	maxLetterBytes = 64 << 20
	// letterOverhead is the number of bytes allowed for the headers that are added to a Kafka record when it
	// is dead-lettered.
	letterOverhead = 64 << 10
)

// letterOptions returns the options of the client that writes dead letters. Idempotent writes
// are off, because the client would otherwise wait without limit for the outcome of a write to
// a broker that died. A letter can therefore be written twice.
func letterOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.DisableIdempotentWrite(),
		kgo.RecordDeliveryTimeout(produceTimeout),
		kgo.ProducerBatchMaxBytes(maxLetterBytes),
		kgo.WithCompressor(tightest{}),
	}
}

// tightest compresses a letter about as well as any producer did its record, because Kafka limits the compressed size.
type tightest struct{}

// gzipper is safe for concurrent use. Making it cannot fail, because its codec is valid.
var gzipper, _ = kgo.DefaultCompressor(kgo.GzipCompression().WithLevel(gzip.BestCompression))

// Compress implements [kgo.Compressor]. It prefers gzip, which every consumer reads, unless the result is large and zstd's smaller.
func (tightest) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	zipped, codec := gzipper.Compress(dst, src)
	if len(zipped) <= letterOverhead || slices.Contains(flags, kgo.CompressDisableZstd) {
		return zipped, codec
	}
	// The client's own encoder would miss the repetitions that lie more than 64 KiB apart. These options are valid.
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	if other := encoder.EncodeAll(src, nil); len(other) < len(zipped) {
		return other, kgo.CodecZstd
	}
	return zipped, codec
}

// deadLetter makes one attempt to write the run's first record, which has failed, to its dead-letter topic.
// It then moves past the record, or waits for the next attempt. It reports false if the run must end.
func (s *session) deadLetter(r *run) bool {
	r.shrink(s.ingress, 1)
	record, why := r.records[0], r.stalled.failure
	topic := s.config.DeadLetterOf(record.Topic)
	dropped, err := s.send(r.delivering, topic, record, why)
	if err == nil {
		s.warn(why, "a Kafka record failed and was moved to the dead-letter topic", "record", originOf(record), "topic", topic, "without", dropped)
		s.count(func(stats *channel.KafkaStatus) { stats.DeadLetters++ })
		s.pass(r)
		return true
	}
	s.warn(err, "cannot write a failed Kafka record to the dead-letter topic; its partition is waiting", "record", originOf(record), "topic", topic)
	s.count(func(stats *channel.KafkaStatus) { stats.DeadLetterFailures++ })
	r.waiting.Store(true)
	r.shrink(s.ingress, 0)
	return r.stalled.writing.pause(r.working, outageWait)
}

// send writes a copy of a failed record to the given dead-letter topic in Kafka. If the copy is too large
// for that topic, send omits parts of the record, and returns the names of those parts.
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
	i.made.Delete(topic) // the topic may have been deleted or recreated
	i.client.PurgeTopicsFromProducing(topic)
	if notMade != nil && !forbidden(err) {
		err = fmt.Errorf("%w; creating the topic failed: %w", err, notMade)
	}
	return dropped, err
}

// letterOf builds the copy of a failed record that is written to the dead-letter topic. Each attempt to
// write that copy needs a new [kgo.Record], because the Kafka client measures a record's timeout from that
// record's first attempt.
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
