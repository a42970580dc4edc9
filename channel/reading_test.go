package channel_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

func (m *machine) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	outcomes := make([]fsm.Outcome, len(cs))
	for n := range cs {
		outcomes[n].Result, outcomes[n].Err = m.Do(ctx, &cs[n])
	}
	return outcomes
}

// reader is a channel that reads records, such as those of a Kafka partition, into the queue "q".
type reader struct {
	*testing.T
	m       *machine
	reading *channel.Reading
	events  []channel.Event
}

func newReader(t *testing.T, fields ...string) *reader {
	r := &reader{T: t, m: newMachine(t, newClock())}
	adopt := fsm.AdoptRules(fsm.LastVersion, false)
	if _, err := r.m.Do(t.Context(), &adopt); err != nil {
		t.Fatal(err)
	}
	c, err := channel.Parse([]byte("{" + strings.Join(append(fields, `"steps": [{"enqueue": {"queue": "q"}}]`), ",") + "}"))
	if err != nil {
		t.Fatal(err)
	}
	ch := channel.New("in", c, channel.NewReplicatedStore(r.m), &channel.Env{
		Now: r.m.clock.Now, DoAll: r.m.DoAll,
		Observe: func(_ string, e channel.Event, _ error) { r.events = append(r.events, e) },
	})
	if r.reading, err = ch.Read(t.Context(), fsm.FingerprintOf("source")); err != nil {
		t.Fatal(err)
	}
	return r
}

// records returns consecutive records with the given keys, starting at offset. An empty key
// means that the record has none.
func records(offset int64, keys ...string) (all []*channel.Delivery) {
	for n, key := range keys {
		d := &channel.Delivery{Body: []byte("body"), Record: &channel.Record{Offset: offset + int64(n)}}
		if key != "" {
			d.Record.Key = []byte(key)
		}
		all = append(all, d)
	}
	return all
}

// want delivers a batch, and checks its outcomes and the total number of messages afterwards.
func (r *reader) want(ds []*channel.Delivery, messages uint64, outcomes ...channel.Outcome) {
	r.Helper()
	var got []channel.Outcome
	for _, err := range r.reading.Deliver(r.Context(), ds) {
		outcome, _ := channel.OutcomeOf(err)
		got = append(got, outcome)
	}
	if n := r.m.messages(); !slices.Equal(got, outcomes) || n != messages {
		r.Errorf("outcomes %v and %d messages, want %v and %d", got, n, outcomes, messages)
	}
}

func TestAReadingStoresEachRecordOnce(t *testing.T) {
	r := newReader(t)
	r.want(records(0, "", "", ""), 3, channel.Settled, channel.Settled, channel.Settled)
	r.want(records(1, "", "", ""), 4, channel.Settled, channel.Settled, channel.Settled)
	if r.reading.Next() != 4 || len(r.events) != 0 {
		t.Errorf("it goes on at %d, after the events %v", r.reading.Next(), r.events)
	}
}

func TestAReadingDetectsDuplicateKeys(t *testing.T) {
	r := newReader(t, dedup)
	r.want(records(0, "a", "a", "", "b"), 3, channel.Settled, channel.SettledBefore, channel.Settled, channel.Settled)
	want := []channel.Event{channel.EventClaimed, channel.EventSettled, channel.EventDuplicate, channel.EventClaimed, channel.EventSettled}
	if !slices.Equal(r.events, want) {
		t.Errorf("events %v, want %v", r.events, want)
	}
	r.m.clock.Advance(time.Hour) // let the deduplication window expire
	r.want(records(0, "a"), 3, channel.Settled)
}

// A batch stops at the first record that is not processed. A later batch can continue from that record.
func TestABatchStopsAtTheFirstUnprocessedRecord(t *testing.T) {
	t.Run("too large", func(t *testing.T) {
		r := newReader(t, `"max_body_bytes": 4`)
		ds := records(0, "", "", "")
		ds[1].Body = []byte("larger")
		r.want(ds, 1, channel.Settled, channel.FailedDelivery)
		r.want(ds[2:], 2, channel.Settled) // continue as if the large record had been dead-lettered
	})
	t.Run("rate limit", func(t *testing.T) {
		r := newReader(t, `"rate_limit": {"per_second": 1, "burst": 2}`)
		ds := records(0, "", "", "")
		r.want(ds, 2, channel.Settled, channel.Settled, channel.RefusedForNow)
		r.m.clock.Advance(time.Second)
		r.want(ds[2:], 3, channel.Settled)
	})
	t.Run("key in flight", func(t *testing.T) {
		r := newReader(t, dedup)
		other := channel.Claim{Channel: "in", Key: fsm.FingerprintOf("b"), Owner: fsm.Owner{1}}
		store := channel.NewReplicatedStore(r.m)
		if _, err := store.Claim(t.Context(), other, channel.Terms{Window: time.Minute, Lapse: time.Minute}); err != nil {
			t.Fatal(err)
		}
		ds := records(0, "a", "b", "c")
		r.want(ds, 1, channel.Settled, channel.InFlightOther)
		if err := store.Release(t.Context(), other); err != nil {
			t.Fatal(err)
		}
		r.want(ds[1:], 3, channel.Settled, channel.Settled)
	})
	t.Run("no queue", func(t *testing.T) {
		r := newReader(t)
		if _, err := r.m.Do(t.Context(), &fsm.Command{Op: fsm.OpDeleteQueue, Spool: fsm.DefaultSpool, Queue: "q"}); err != nil {
			t.Fatal(err)
		}
		r.want(records(0, "", ""), 0, channel.RefusedForNow)
	})
	t.Run("no leader", func(t *testing.T) {
		r := newReader(t)
		r.m.err = fsm.ErrNotApplied
		r.want(records(0, "", ""), 0, channel.RefusedForNow)
		r.m.err = nil
		r.want(records(0, "", ""), 2, channel.Settled, channel.Settled)
	})
}

func TestANewReadingReplacesThePreviousOne(t *testing.T) {
	r := newReader(t)
	r.want(records(0, ""), 1, channel.Settled)
	before := r.reading
	take := &fsm.Command{Op: fsm.OpMoveMark, Name: "in", Source: fsm.FingerprintOf("source")}
	if _, err := r.m.Do(t.Context(), take); err != nil {
		t.Fatal(err)
	}
	if errs := before.Deliver(t.Context(), records(1, "", "")); len(errs) != 1 || !errors.Is(errs[0], channel.ErrReplaced) {
		t.Errorf("a record ends with %v", errs)
	}
	if err := before.MoveTo(t.Context(), 0); !errors.Is(err, channel.ErrReplaced) {
		t.Errorf("the mark is moved with %v", err)
	}
}

// For a channel to process Kafka records exactly once, a record's message and deduplication key must be
// stored in one log entry. The test checks which configurations allow that.
func TestWhichChannelsReadOnce(t *testing.T) {
	m := newMachine(t, newClock())
	beside, elsewhere := channel.NewReplicatedStore(m), channel.NewMemoryStore(m.clock.Now)
	enqueue := `{"enqueue": {"queue": "q"}}`
	for _, c := range []struct {
		name, fields string
		store        channel.Store
		want         bool
	}{
		{"no keys", `"steps": [` + enqueue + `]`, nil, true},
		{"keys beside the queue", dedup + `, "steps": [` + enqueue + `]`, beside, true},
		{"keys elsewhere", dedup + `, "steps": [` + enqueue + `]`, elsewhere, false},
		{"two steps", `"steps": [` + enqueue + `,` + enqueue + `]`, nil, false},
		{"another step", httpStep, nil, false},
	} {
		config, err := channel.Parse([]byte("{" + c.fields + "}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := channel.New("in", config, c.store, &channel.Env{}).ReadsOnce(); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
