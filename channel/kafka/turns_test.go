package kafka

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/spoolraft/spoolraft/channel"
)

func TestTurnsAreServedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns(1)
		var order log
		turns.take(t.Context())
		go func() {
			turns.take(t.Context())
			order.add("idle")
			turns.give()
		}()
		synctest.Wait()
		turns.give()
		turns.take(t.Context())
		order.add("busy")
		if got := order.String(); got != "idle busy" {
			t.Errorf("the turns went to %s", got)
		}
	})
}

func TestPartitionsRespectTheConcurrencyLimit(t *testing.T) {
	w := newWorld(t, 4)
	w.concurrency = 1
	for p := range int32(4) {
		w.produce(p, "a", "b")
	}
	var under atomic.Int32
	w.consume(func(context.Context, *channel.Delivery) ([]byte, error) {
		if under.Add(1) > 1 {
			t.Error("two at once")
		}
		under.Add(-1)
		return nil, nil
	})
	w.awaitAllCommitted()
}
