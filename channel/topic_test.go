package channel_test

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

const publishStep = `"steps": [{"publish": {"topic": "t"}}]`

// must applies a command to the default spool.
func (m *machine) must(t *testing.T, c fsm.Command) {
	t.Helper()
	c.Spool = fsm.DefaultSpool
	if r, err := m.Do(t.Context(), &c); err != nil || r.Code != fsm.CodeOK {
		t.Fatalf("command %d: code %d, %v", c.Op, r.Code, err)
	}
}

// subscribeTwoQueues subscribes the queue "q" and a new one to the topic "t".
func (m *machine) subscribeTwoQueues(t *testing.T) {
	m.must(t, fsm.Command{Op: fsm.OpCreateQueue, Queue: "second"})
	for _, queue := range []string{"q", "second"} {
		m.must(t, fsm.Command{Op: fsm.OpSubscribe, Topic: "t", Queue: queue, Subscription: &fsm.Subscription{}})
	}
}

// channelOf returns a channel named "in" that stores both its keys and its messages in m.
func (m *machine) channelOf(t *testing.T, fields string) *channel.Channel {
	t.Helper()
	c, err := channel.Parse([]byte("{" + fields + "}"))
	if err != nil {
		t.Fatal(err)
	}
	return channel.New("in", c, channel.NewReplicatedStore(m), &channel.Env{
		Now: m.clock.Now, DoAll: m.DoAll, Append: channel.Append(m), NewOwner: func() fsm.Owner { return fsm.Owner{1} },
	})
}

func TestADeliveryIsPublishedOnceInOneCommand(t *testing.T) {
	m := newMachine(t, newClock())
	m.must(t, fsm.Command{Op: fsm.OpCreateTopic, Topic: "t"})
	m.subscribeTwoQueues(t)
	ch := m.channelOf(t, dedup+","+publishStep)
	m.ops = nil
	for _, want := range []channel.Outcome{channel.Settled, channel.SettledBefore} {
		_, err := ch.Deliver(t.Context(), keyed("a"))
		if got, _ := channel.OutcomeOf(err); got != want || m.messages() != 2 {
			t.Errorf("outcome %v (%v) with %d messages, want %v with 2", got, err, m.messages(), want)
		}
	}
	if !slices.Equal(m.ops, []fsm.Op{fsm.OpClaimAndSend, fsm.OpClaimAndSend}) {
		t.Errorf("the deliveries used the commands %v", m.ops)
	}
	if _, err := ch.Deliver(t.Context(), keyed()); err != nil || m.messages() != 4 {
		t.Errorf("a delivery without a key: %v, with %d messages, want 4", err, m.messages())
	}
}

func TestARecordWaitsForItsTopicAndASubscription(t *testing.T) {
	r := &reader{T: t, m: newMachine(t, newClock())}
	var err error
	if r.reading, err = r.m.channelOf(t, dedup+","+publishStep).Read(t.Context(), fsm.FingerprintOf("source")); err != nil {
		t.Fatal(err)
	}
	r.want(records(0, "a", ""), 0, channel.RefusedForNow)
	r.m.must(t, fsm.Command{Op: fsm.OpCreateTopic, Topic: "t", TopicPatch: &fsm.TopicPatch{RequireMatch: new(true)}})
	r.want(records(0, "a", ""), 0, channel.RefusedForNow)
	r.m.subscribeTwoQueues(t)
	r.want(records(0, "a", ""), 4, channel.Settled, channel.Settled)
	r.want(records(0, "a", "", "a"), 4, channel.Settled, channel.Settled, channel.SettledBefore)
}
