package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestTheKeyIsTheLastKeyHeaderOrElseTheRecordKey(t *testing.T) {
	headers := func(nameValues ...string) (all []kgo.RecordHeader) {
		for i := 0; i < len(nameValues); i += 2 {
			all = append(all, kgo.RecordHeader{Key: nameValues[i], Value: []byte(nameValues[i+1])})
		}
		return all
	}
	for _, c := range []struct {
		name, header string
		record       kgo.Record
		want         string // "-" if the record has no key
	}{
		{"the header", "Idempotency-Key", kgo.Record{Key: []byte("r"), Headers: headers("Idempotency-Key", "h")}, "h"},
		{"the last one", "Idempotency-Key", kgo.Record{Headers: headers("Idempotency-Key", "a", "Idempotency-Key", "b", "x", "c")}, "b"},
		{"in any case", "Idempotency-Key", kgo.Record{Headers: headers("idempotency-KEY", "h")}, "h"},
		{"one without a value", "Idempotency-Key", kgo.Record{Key: []byte("r"), Headers: []kgo.RecordHeader{{Key: "Idempotency-Key"}}}, ""},
		{"the record's key", "Idempotency-Key", kgo.Record{Key: []byte("r"), Headers: headers("x", "h")}, "r"},
		{"none", "Idempotency-Key", kgo.Record{}, "-"},
		{"an empty record's key", "Idempotency-Key", kgo.Record{Key: []byte{}}, "-"},
		{"no deduplication", "", kgo.Record{Headers: headers("", "h")}, "-"},
	} {
		t.Run(c.name, func(t *testing.T) {
			i := ingress{config: &channel.KafkaIngress{Fallback: channel.KeyAlone}, in: channel.Intake{KeyHeader: c.header}}
			got := i.keyOf(&c.record)
			if (got == nil) != (c.want == "-") || got != nil && string(got) != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// checked creates a channel that keeps its deduplication keys in store, and returns its Deliver method.
// The channel has one HTTP step, which calls step with the request body and fails if step returns an
// error.
func (w *world) checked(store channel.Store, step func(body string) error) deliver {
	w.Helper()
	c, err := channel.Parse([]byte(`{"deduplication": {"header": "Idempotency-Key", "window_secs": 3600}, "steps": [{"http": {"url": "http://server/"}}]}`))
	if err != nil {
		w.Fatal(err)
	}
	client := &http.Client{Transport: roundTripper(func(q *http.Request) (*http.Response, error) {
		body, _ := io.ReadAll(q.Body)
		status := http.StatusOK
		if step(string(body)) != nil {
			status = http.StatusInternalServerError
		}
		return &http.Response{StatusCode: status, Body: http.NoBody, Request: q}, nil
	})}
	return channel.New("in", c, store, &channel.Env{Now: time.Now, HTTP: client}).Deliver
}

type roundTripper func(q *http.Request) (*http.Response, error)

func (r roundTripper) RoundTrip(q *http.Request) (*http.Response, error) { return r(q) }

func TestASettledDuplicateIsSkippedAndCommitted(t *testing.T) {
	w := newWorld(t, 1)
	w.produce(0, "a", "a", "b", "a")
	var ran log
	w.consume(w.checked(channel.NewMemoryStore(time.Now), func(body string) error { ran.add(body); return nil }))
	w.awaitCommitted(0, 4)
	if ran.String() != "value of a value of b" {
		t.Errorf("processed %q", &ran)
	}
	if topics, err := w.admin.ListTopics(t.Context(), w.config.DeadLetterOf(w.topic)); err != nil || topics.Has(w.config.DeadLetterOf(w.topic)) {
		t.Errorf("there is a dead-letter topic (%v)", err)
	}
}

func TestAKeyInFlightElsewhereIsRetriedAndNotCommitted(t *testing.T) {
	w := newWorld(t, 1)
	store := channel.NewMemoryStore(time.Now)
	other := channel.Claim{Channel: "in", Key: fsm.FingerprintOf("a"), Owner: fsm.Owner{1}}
	if _, err := store.Claim(t.Context(), other, channel.Terms{Window: time.Hour, Lapse: time.Hour}); err != nil {
		t.Fatal(err)
	}
	ran := make(chan string, 1)
	i, clock := w.consume(w.checked(store, func(body string) error { ran <- body; return nil }))
	clock.onWait(func(n int) {
		if n == 3 {
			w.uncommitted(i, 0, 0)
			if err := store.Release(t.Context(), other); err != nil { // simulate a failure of the delivery that held the key
				t.Error(err)
			}
		}
	})
	w.produce(0, "a")
	w.awaitCommitted(0, 1)
	if body := <-ran; body != "value of a" || clock.waited() != "1s 2s 2s" {
		t.Errorf("processed %q after %s", body, clock.waited())
	}
}

func TestARecordResumesItsOwnClaimAfterACrash(t *testing.T) {
	w := newWorld(t, 1)
	store := channel.NewMemoryStore(time.Now)
	w.produce(0, "a")
	claimed := make(chan struct{})
	hasClaimed := sync.OnceFunc(func() { close(claimed) })
	dead, _ := w.consume(func(_ context.Context, d *channel.Delivery) ([]byte, error) {
		c := channel.Claim{Channel: "in", Key: fsm.FingerprintOf(string(d.Record.Key)), Owner: d.Record.Owner}
		if _, err := store.Claim(t.Context(), c, channel.Terms{Window: time.Hour, Lapse: time.Hour}); err != nil {
			t.Error(err)
		}
		hasClaimed()
		<-t.Context().Done() // this delivery keeps its key claimed, and never marks it as processed or releases it
		return nil, t.Context().Err()
	})
	<-claimed
	w.forget(dead)
	ran := make(chan string, 1)
	_, clock := w.consume(w.checked(store, func(body string) error { ran <- body; return nil }))
	w.awaitCommitted(0, 1)
	if body := <-ran; body != "value of a" || clock.waited() != "" {
		t.Errorf("processed %q after %s", body, clock.waited())
	}
}

func TestATemporaryRefusalBacksOffAndThenRewinds(t *testing.T) {
	w := newWorld(t, 1)
	w.produce(0, "a", "b", "c")
	var got log
	refused := 0
	var i *ingress
	started := make(chan struct{})
	i, clock := w.consume(func(_ context.Context, d *channel.Delivery) ([]byte, error) {
		<-started
		got.add(string(d.Record.Key))
		if string(d.Record.Key) == "b" && refused < 9 {
			refused++
			w.uncommitted(i, 0, 1)
			return nil, &channel.Refusal{Status: 503, Kind: channel.KindStoreDown, RetryAfter: time.Second}
		}
		return nil, nil
	})
	close(started)
	w.awaitCommitted(0, 3)
	if want := "1s 2s 4s 8s 16s 32s 1m0s 1s 2s"; clock.waited() != want {
		t.Errorf("waited %s, want %s", clock.waited(), want)
	}
	if want := "a" + strings.Repeat(" b", 10) + " c"; got.String() != want {
		t.Errorf("delivered %s, want %s", &got, want)
	}
}

func TestAFailingRecordIsRetriedThenDeadLetteredThenCommitted(t *testing.T) {
	w := newWorld(t, 1)
	w.produce(0, "bad", "good")
	attempts := 0
	_, clock := w.consume(func(_ context.Context, d *channel.Delivery) ([]byte, error) {
		if string(d.Record.Key) == "good" {
			return nil, nil
		}
		attempts++
		return nil, &channel.Refusal{Status: 502, Kind: channel.KindStepFailed, Message: "no."}
	})
	letter := w.deadLetters(1)[0]
	w.awaitCommitted(0, 2)
	if attempts != 3 || clock.waited() != "1s 2s" {
		t.Errorf("%d attempts, waited %s", attempts, clock.waited())
	}
	headers := fmt.Sprintf("%s", letter.Headers)
	want := fmt.Sprintf("[{trace t-bad} {Spoolraft-Error step_failed: no.} {Spoolraft-Origin %s/0/0} {Spoolraft-Group %s}]", w.topic, w.config.Group)
	if string(letter.Key) != "bad" || string(letter.Value) != "value of bad" || headers != want {
		t.Errorf("the dead letter is %s %s %s, want %s", letter.Key, letter.Value, headers, want)
	}
}

func TestAPermanentlyRejectedRecordIsNotRetried(t *testing.T) {
	w := newWorld(t, 1)
	w.produce(0, "large")
	_, clock := w.consume(func(context.Context, *channel.Delivery) ([]byte, error) {
		return nil, &channel.Refusal{Status: 413, Kind: channel.KindTooLarge}
	})
	w.deadLetters(1)
	w.awaitCommitted(0, 1)
	if clock.waited() != "" {
		t.Errorf("waited %s", clock.waited())
	}
}

// settling wraps a store of deduplication keys. It notifies the test before each call of Settle, which
// records a key as done.
type settling struct {
	channel.Store
	before func()
}

func (s settling) Settle(ctx context.Context, c channel.Claim, window time.Duration) error {
	s.before()
	return s.Store.Settle(ctx, c, window)
}

func TestSettleComesBeforeCommit(t *testing.T) {
	w := newWorld(t, 1)
	started := make(chan struct{})
	var i *ingress
	settled := int64(0)
	store := settling{channel.NewMemoryStore(time.Now), func() {
		<-started
		w.uncommitted(i, 0, settled)
		settled++
	}}
	i, _ = w.consume(w.checked(store, func(string) error { return nil }))
	close(started)
	w.produce(0, "a", "b", "c")
	w.awaitCommitted(0, 3)
	if settled != 3 {
		t.Errorf("%d settles", settled)
	}
}

func TestTheRepeatOfAFailedRecordIsProcessed(t *testing.T) {
	w := newWorld(t, 1)
	w.config.Attempts = 1
	w.produce(0, "a", "a")
	var ran log
	w.consume(w.checked(channel.NewMemoryStore(time.Now), func(body string) error {
		ran.add(body)
		if ran.String() == "value of a" {
			return errors.New("not the first one")
		}
		return nil
	}))
	w.awaitCommitted(0, 2)
	w.deadLetters(1)
	if ran.String() != "value of a value of a" {
		t.Errorf("processed %q", &ran)
	}
}

func TestPartitionsKeepTheirOrderAndDoNotBlockEachOther(t *testing.T) {
	w := newWorld(t, 3)
	for n := range 10 {
		for p := range int32(3) {
			w.produce(p, fmt.Sprintf("%d%d", p, n))
		}
	}
	var got [3]log
	refused := false
	_, clock := w.consume(func(_ context.Context, d *channel.Delivery) ([]byte, error) {
		key := string(d.Record.Key)
		if key == "00" && (!refused || w.committed(1) < 10 || w.committed(2) < 10) {
			refused = true
			return nil, &channel.Refusal{Status: 503, Kind: channel.KindOverloaded}
		}
		got[key[0]-'0'].add(key[1:])
		return nil, nil
	})
	for p := range int32(3) {
		w.awaitCommitted(p, 10)
		if want := "0 1 2 3 4 5 6 7 8 9"; got[p].String() != want {
			t.Errorf("partition %d was processed as %s", p, &got[p])
		}
	}
	if clock.waited() == "" {
		t.Error("no partition has waited")
	}
}
