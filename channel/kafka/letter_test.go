package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// fail is a channel that rejects every record.
func fail(context.Context, *channel.Delivery) ([]byte, error) {
	return nil, &channel.Refusal{Status: 413, Kind: channel.KindTooLarge}
}

func headerOf(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

func TestARejectedDeadLetterIsRetriedAsANewRecord(t *testing.T) {
	w := newWorld(t, 1)
	letters := w.config.DeadLetterOf(w.topic)
	w.create(letters, 1, []string{maxBytesSetting, "1"})
	i, _ := w.consume(fail)
	w.produce(0, "a", "b")
	awaitRejections := func(n uint64) {
		want := i.Status().DeadLetterFailures + n
		await.Until(w, "rejected dead letters", func() bool { return i.Status().DeadLetterFailures >= want })
	}
	awaitRejections(3)
	rejected := time.Now()
	awaitRejections(2) // The first of these attempts may have begun earlier, but the second has not.
	limit := "100000"
	_, err := w.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: maxBytesSetting, Value: &limit}}, letters)
	w.must(err)
	w.awaitCommitted(0, 2)
	// The Kafka client measures a record's timeout from the record's first attempt, so each retry of a dead
	// letter must create a new record. A reused record would keep the timestamp of its first attempt.
	if first := w.deadLetters(2)[0]; first.Timestamp.Before(rejected.Truncate(time.Millisecond)) {
		t.Errorf("the dead letter is of %v, when it could be none yet", first.Timestamp)
	}
}

func TestADeadLetterFitsItsTopicOrOmitsItsBody(t *testing.T) {
	for _, c := range []struct{ limit, dropped, key string }{
		{"", dropNothing, "k"}, // The dead-letter topic is created automatically, with a size limit that fits the source topic's records.
		{"1000", dropBody, "k"},
		{"300", dropAll, ""},
	} {
		t.Run("limit "+c.limit, func(t *testing.T) {
			w := newWorld(t, 1)
			if c.limit != "" {
				w.create(w.config.DeadLetterOf(w.topic), 1, []string{maxBytesSetting, c.limit})
			}
			bytes := make([]byte, 1_048_400) // just below Kafka's default limit
			_, _ = rand.NewChaCha8([32]byte{}).Read(bytes)
			trace, body := bytes[:200], bytes[200:]
			large := &kgo.Record{Topic: w.topic, Key: []byte("k"), Value: body, Headers: []kgo.RecordHeader{{Key: "trace", Value: trace}}}
			if err := w.client.ProduceSync(t.Context(), large).FirstErr(); err != nil {
				t.Fatal(err)
			}
			w.consume(fail)
			w.awaitCommitted(0, 1)
			letter := w.deadLetters(1)[0]
			whole := len(letter.Value) == len(body)
			if whole != (c.dropped == dropNothing) || headerOf(letter, droppedHeader) != c.dropped || string(letter.Key) != c.key ||
				headerOf(letter, originHeader) != w.topic+"/0/0" {
				t.Errorf("%d bytes with the key %q and %s", len(letter.Value), letter.Key, letter.Headers)
			}
		})
	}
}

// The record consists of distant repetitions, which only zstd finds, or of words, for which Snappy is too weak.
func TestARecordThatFitsOnlyCompressedKeepsItsBody(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	block := make([]byte, 200<<10)
	_, _ = random.Read(block)
	var words []byte
	for len(words) < 600<<10 {
		words = fmt.Appendf(words, `{"id": %d, "stock": %d},`, random.Uint64()%1e7, random.Uint64()%1e3)
	}
	for name, body := range map[string][]byte{"repetitions": slices.Repeat(block, 4), "words": words} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.create(w.config.DeadLetterOf(w.topic), 1, []string{maxBytesSetting, "220000"})
			w.must(w.client.ProduceSync(t.Context(), &kgo.Record{Topic: w.topic, Value: body}).FirstErr())
			w.consume(fail)
			w.awaitCommitted(0, 1)
			if letter := w.deadLetters(1)[0]; !slices.Equal(letter.Value, body) {
				t.Errorf("the letter has %d of %d bytes", len(letter.Value), len(body))
			}
		})
	}
}

func TestACreatedDeadLetterTopicIsAsSafeAsItsSource(t *testing.T) {
	const week, month = "604800000", "2592000000"
	for name, c := range map[string]struct{ source, sharer, want map[string]string }{
		"retained":  {source: map[string]string{retentionSetting: month}, want: map[string]string{retentionSetting: month}},
		"brief":     {source: map[string]string{retentionSetting: "3600000"}, want: map[string]string{retentionSetting: week}},
		"compacted": {source: map[string]string{cleanupSetting: "compact"}, want: map[string]string{retentionSetting: "-1", cleanupSetting: "delete"}},
		"shared":    {sharer: map[string]string{retentionSetting: "-1"}, want: map[string]string{retentionSetting: "-1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const replicas = 2 // The fake's default is one for each broker.
			w := newTopic(t, 1, newFake(t, kfake.NumBrokers(3)).ListenAddrs())
			w.topic += "-source"
			w.config.Topics = []string{w.topic, "sharer"}
			w.config.DeadLetter = "letters"
			for topic, values := range map[string]map[string]string{w.topic: c.source, "sharer": c.sharer} {
				settings := map[string]*string{}
				for key, value := range values {
					settings[key] = &value
				}
				_, err := w.admin.CreateTopic(t.Context(), 1, replicas, settings, topic)
				w.must(err)
			}
			w.produce(0, "a")
			w.consume(fail)
			w.awaitCommitted(0, 1)
			letters := w.config.DeadLetterOf(w.topic)
			topics, err := w.admin.ListTopics(t.Context(), letters)
			w.must(err)
			if got := topics[letters].Partitions.NumReplicas(); got != replicas {
				t.Errorf("the topic has %d replicas", got)
			}
			configs, err := w.admin.DescribeTopicConfigs(t.Context(), letters)
			w.must(err)
			got := map[string]string{}
			for _, setting := range configs[0].Configs {
				got[setting.Key] = setting.MaybeValue()
			}
			for key, want := range c.want {
				if got[key] != want {
					t.Errorf("%s is %q, want %q", key, got[key], want)
				}
			}
		})
	}
}

func TestADeadLetterNeverGoesToItsSourceTopic(t *testing.T) {
	w := newWorld(t, 1)
	w.config.DeadLetter = w.topic
	w.produce(0, "a")
	w.consume(fail)
	w.awaitCommitted(0, 1)
	w.deadLetters(1)
	if ends, err := w.admin.ListEndOffsets(t.Context(), w.topic); err != nil || ends[w.topic][0].Offset != 1 {
		t.Errorf("the topic ends at %d, want 1 (%v)", ends[w.topic][0].Offset, err)
	}
}

func TestADeadLetterTopicIsCreatedEvenIfItsLimitIsRejected(t *testing.T) {
	t.Parallel()
	broker := newFake(t)
	w := newTopic(t, 1, broker.ListenAddrs())
	broker.ControlKey(kmsg.CreateTopics.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		asked := q.(*kmsg.CreateTopicsRequest)
		if len(asked.Topics[0].Configs) == 0 {
			return nil, nil, false
		}
		topic := kmsg.NewCreateTopicsResponseTopic()
		topic.Topic, topic.ErrorCode = asked.Topics[0].Topic, kerr.PolicyViolation.Code
		response := asked.ResponseKind().(*kmsg.CreateTopicsResponse)
		response.Topics = append(response.Topics, topic)
		return response, nil, true
	})
	w.produce(0, "a")
	w.consume(fail)
	w.awaitCommitted(0, 1)
	w.deadLetters(1)
}

func TestARecreatedDeadLetterTopicReceivesLetters(t *testing.T) {
	w := newWorld(t, 1)
	letters := w.config.DeadLetterOf(w.topic)
	// state returns the dead-letter topic's ID and its number of records. The ID changes when the topic is
	// recreated.
	state := func() (id kadm.TopicID, n int64) {
		topics, err := w.admin.ListTopics(t.Context(), letters)
		ends, noEnds := w.admin.ListEndOffsets(t.Context(), letters)
		if errors.Join(err, noEnds, topics.Error(), ends.Error()) != nil {
			return id, 0
		}
		ends.Each(func(end kadm.ListedOffset) { n += end.Offset })
		return topics[letters].ID, n
	}
	w.consume(fail)
	w.produce(0, "a")
	w.awaitCommitted(0, 1)
	var before kadm.TopicID
	await.Until(w, "the first letter", func() bool {
		id, n := state()
		before = id
		return n > 0
	})
	if _, err := w.admin.DeleteTopic(t.Context(), letters); err != nil {
		t.Fatal(err)
	}
	await.Until(w, "a letter in another topic", func() bool {
		w.produce(0, "b") // keep producing, because a dead letter that is written during the deletion is lost with the old topic
		id, n := state()
		return n > 0 && id != before
	})
}
