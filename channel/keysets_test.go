package channel_test

import (
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// Two senders that feed one queue may use the same deduplication key for different events. Neither event
// may be dropped as a duplicate. The test covers direct sends and each way in which a channel enqueues.
func TestEachChannelAndQueueHasItsOwnKeys(t *testing.T) {
	m := newMachine(t, newClock())
	do := func(c fsm.Command) {
		t.Helper()
		if r, _ := m.Do(t.Context(), &c); r.Code != fsm.CodeOK && r.Code != fsm.CodeDuplicate {
			t.Fatalf("command %d: code %d", c.Op, r.Code)
		}
	}
	do(fsm.AdoptRules(fsm.LastVersion, false))
	do(fsm.Command{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 60}}})
	channels := map[string]*channel.Channel{}
	env := &channel.Env{
		Now: m.clock.Now, NewOwner: func() fsm.Owner { return fsm.Owner{1} }, Append: channel.Append(m), DoAll: m.DoAll,
		Channel: func(name string) (*channel.Channel, bool) { ch, ok := channels[name]; return ch, ok },
	}
	add := func(name string, store channel.Store, step string) *channel.Channel {
		t.Helper()
		do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: name})
		c, err := channel.Parse([]byte(`{"deduplication": {"header": "Key"}, "steps": [` + step + `]}`))
		if err != nil {
			t.Fatal(err)
		}
		channels[name] = channel.New(name, c, store, env)
		return channels[name]
	}
	const enqueue = `{"enqueue": {"queue": "q"}}`
	replicated := channel.NewReplicatedStore(m)
	reading, err := add("topic", replicated, enqueue).Read(t.Context(), fsm.FingerprintOf("source"))
	if err != nil {
		t.Fatal(err)
	}
	deliver := func(ch *channel.Channel) func(int64) error {
		return func(int64) error {
			_, err := ch.Deliver(t.Context(), &channel.Delivery{Header: http.Header{"Key": {"k"}}})
			return err
		}
	}
	atOnce := add("entry", replicated, enqueue)
	stored := uint64(0)
	for _, way := range []struct {
		name string
		send func(time int64) error
	}{
		{"a send", func(int64) error {
			do(fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Keyed: true, Key: fsm.FingerprintOf("k")})
			return nil
		}},
		{"a delivery", deliver(atOnce)},
		{"a delivery whose keys are elsewhere", deliver(add("steps", channel.NewMemoryStore(m.clock.Now), enqueue))},
		{"a record", func(time int64) error { return reading.Deliver(t.Context(), records(time, "k"))[0] }},
		{"a call of another channel", deliver(add("calls", replicated, `{"channel_call": {"channel": "entry"}}`))},
	} {
		stored++
		for time := range int64(2) {
			err := way.send(time)
			if outcome, _ := channel.OutcomeOf(err); outcome != channel.Settled && (time == 0 || outcome != channel.SettledBefore) {
				t.Errorf("%s, time %d: %v", way.name, time, err)
			}
			if n := m.messages(); n != stored {
				t.Errorf("%s, time %d: %d messages, want %d", way.name, time, n, stored)
			}
		}
	}
}
