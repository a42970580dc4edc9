package kafka

import (
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
)

// events produces one record for each name. All have the same record key, as the events of one
// order do.
func (w *world) events(names ...string) {
	w.Helper()
	for _, name := range names {
		r := &kgo.Record{Topic: w.topic, Key: []byte("order-1"), Value: []byte(name)}
		if err := w.client.ProduceSync(w.Context(), r).FirstErr(); err != nil {
			w.Fatal(err)
		}
	}
}

func TestARecordIsSkippedOnlyIfItRepeatsAnEvent(t *testing.T) {
	for fallback, want := range map[channel.KeyFallback]string{
		channel.KeyAndValue: "created paid shipped",
		channel.KeyAlone:    "created",
		channel.NoFallback:  "created created paid shipped paid",
	} {
		t.Run(want, func(t *testing.T) {
			w := newWorld(t, 1)
			w.config.Fallback = fallback
			w.events("created", "created", "paid", "shipped", "paid")
			var ran log
			w.consume(w.checked(channel.NewMemoryStore(time.Now), func(body string) error { ran.add(body); return nil }))
			w.awaitCommitted(0, 5)
			if ran.String() != want {
				t.Errorf("processed %q", &ran)
			}
		})
	}
}

func TestRecordsThatDifferHaveDifferentDigests(t *testing.T) {
	i := &ingress{config: &channel.KafkaIngress{}}
	seen := map[string]bool{}
	texts := []string{"a", "b", "aa", "ab", "1 a"}
	for _, key := range texts {
		values := [][]byte{nil, {}}
		for _, text := range texts {
			values = append(values, []byte(text))
		}
		for _, value := range values {
			for _, topic := range []string{"paid", "shipped"} {
				record := &kgo.Record{Topic: topic, Key: []byte(key), Value: value}
				letter := i.letterOf("letters", record, io.EOF, dropNothing)
				again := i.letterOf("letters", letter, io.EOF, dropNothing)
				digest := string(digestOf(record))
				if seen[digest] || string(digestOf(letter)) != digest || string(digestOf(again)) != digest {
					t.Errorf("the key %q with the value %#v in %s has another record's digest, or its letters differ", key, value, topic)
				}
				seen[digest] = true
			}
		}
	}
}
