package snapshot_test

import (
	"bytes"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// topicMachine returns a state machine with a topic that has subscriptions and deduplication keys. Two
// subscribed queues hold messages that were published to the topic.
func topicMachine(t testing.TB) *fsm.Machine {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(fsm.Topics, false))
	f.create("billing", fsm.DefaultSettings())
	topic := f.do(fsm.Command{Op: fsm.OpCreateTopic, Topic: "orders", Metadata: &fsm.Metadata{Text: "{}"}}).Topic
	f.create("orders", fsm.DefaultSettings())
	f.do(fsm.Command{Op: fsm.OpSubscribe, Topic: "orders", Queue: "orders", Subscription: &fsm.Subscription{SNSEnvelope: true}})
	f.do(fsm.Command{Op: fsm.OpSend, Topic: "orders", Payload: "first", Keyed: true, Key: fsm.FingerprintOf("call"), Attempt: 1})
	filtered := f.do(fsm.Command{
		Op: fsm.OpSubscribe, Topic: "orders", Queue: "billing", Metadata: &fsm.Metadata{Text: "note"},
		Subscription: &fsm.Subscription{Filter: `{"paid":[true]}`, FilterOnPayload: true},
	})
	filters := fsm.FilterVersion{Topic: topic.Number, Revision: filtered.Version}
	f.do(fsm.Command{Op: fsm.OpSend, Topic: "orders", Payload: "second", Keyed: true, Key: fsm.FingerprintOf("key"), Route: &fsm.Route{Filters: filters}})
	f.do(fsm.Command{Op: fsm.OpSend, Topic: "orders", Payload: "third", Route: &fsm.Route{Filters: filters, Excluded: []uint64{filtered.ID.Message}}})
	return f.m
}

func TestGoldenTopics(t *testing.T) { checkGolden(t, "testdata/v5-topics.snapshot", topicMachine(t)) }

// The largest possible topic is stored as one record, which is many times larger than an ordinary block.
func TestTheLargestTopicIsRestored(t *testing.T) {
	f := newFeeder(t)
	f.apply(fsm.AdoptRules(fsm.Topics, false))
	name := strings.Repeat("t", fsm.MaxTopicNameBytes)
	f.do(fsm.Command{Op: fsm.OpCreateTopic, Topic: name, Metadata: &fsm.Metadata{Text: strings.Repeat("m", fsm.MaxMetadataBytes)}})
	for i := range fsm.MaxSubscriptions {
		queue := strings.Repeat("q", fsm.MaxNameBytes-3) + strconv.Itoa(100+i)
		f.create(queue, fsm.DefaultSettings())
		f.do(fsm.Command{
			Op: fsm.OpSubscribe, Topic: name, Queue: queue, Subscription: &fsm.Subscription{Filter: strings.Repeat("f", fsm.MaxFilterBytes)},
			Metadata: &fsm.Metadata{Text: strings.Repeat("m", fsm.MaxSubscriptionMetadataBytes)},
		})
	}
	data := write(t, f.m)
	if _, _, err := snapshot.Scan(bytes.NewReader(data), nil); err != nil {
		t.Fatal(err)
	}
	restored, err := snapshot.Read(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	query := fsm.Query{Kind: fsm.QueryTopic, Spool: fsm.DefaultSpool, Topic: name}
	if got, want := restored.Read(0, query), f.m.Read(0, query); !reflect.DeepEqual(got, want) || len(got.Topics[0].Subscriptions) != fsm.MaxSubscriptions {
		t.Error("the restored topic differs")
	}
}
