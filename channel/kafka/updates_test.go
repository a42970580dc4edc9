package kafka

import (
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

func TestAnUpdateThatIsSkippedAsARepeatIsReported(t *testing.T) {
	w := newWorld(t, 1)
	w.events("created", "created", "paid", "shipped")
	var ran log
	i, _ := w.consume(w.checked(channel.NewMemoryStore(time.Now), func(body string) error { ran.add(body); return nil }))
	w.awaitCommitted(0, 4)
	if lost := i.Status().LostUpdates; ran.String() != "created" || lost != 2 {
		t.Errorf("processed %q, and %d updates are told as lost, want 2", &ran, lost)
	}
}

func TestTheRecordKeyCanBeIgnored(t *testing.T) {
	w := newWorld(t, 1)
	w.config.HeaderOnly = true
	w.events("created", "paid", "paid")
	var ran log
	i, _ := w.consume(w.checked(channel.NewMemoryStore(time.Now), func(body string) error { ran.add(body); return nil }))
	w.awaitCommitted(0, 3)
	if lost := i.Status().LostUpdates; ran.String() != "created paid paid" || lost != 0 {
		t.Errorf("processed %q, and %d updates are told as lost", &ran, lost)
	}
}
