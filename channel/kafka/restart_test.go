package kafka

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/kafkatest"
)

// Every partition has a failing record, which needs a dead letter. The only broker restarts during the
// test, so for a while the dead letters cannot be written. Every partition must still be consumed to its
// end.
func TestARestartOfTheBrokerStopsNoPartition(t *testing.T) {
	t.Parallel()
	b := kafkatest.Start(t)
	w := newTopic(t, 4, []string{b.Plain})
	failing := make(chan struct{}, 100)
	w.consume(func(_ context.Context, d *channel.Delivery) ([]byte, error) {
		if strings.HasPrefix(string(d.Record.Key), "bad") {
			failing <- struct{}{}
			return nil, &channel.Refusal{Status: 413, Kind: channel.KindTooLarge}
		}
		return nil, nil
	})
	for p := range int32(4) {
		w.produce(p, "good", "bad", "good")
	}
	<-failing
	b.Kill()
	if err := b.Restart(); err != nil {
		t.Fatal(err)
	}
	w.awaitAllCommitted()
	// A dead letter is written twice if the response to the first write was lost.
	origins := func(letters []*kgo.Record) int {
		at := map[string]bool{}
		for _, letter := range letters {
			at[headerOf(letter, originHeader)] = true
		}
		return len(at)
	}
	if n := origins(w.lettersUntil(func(all []*kgo.Record) bool { return origins(all) == 4 })); n != 4 {
		t.Errorf("%d records have a dead letter, want 4", n)
	}
}
