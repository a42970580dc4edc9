package kafka

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// traffic produces Kafka records with consecutive deduplication keys, and tracks how they were processed.
// Every fifth record is also produced to a second partition, as a duplicate.
type traffic struct {
	*world
	keys int
	ran  log
	deliver

	mu         sync.Mutex
	deliveries map[fsm.Owner]int
}

func newTraffic(w *world) *traffic {
	x := &traffic{world: w, deliveries: map[fsm.Owner]int{}}
	channelDeliver := w.checked(channel.NewMemoryStore(time.Now), func(body string) error {
		x.ran.add(strings.TrimPrefix(body, "value of "))
		return nil
	})
	x.deliver = func(ctx context.Context, d *channel.Delivery) ([]byte, error) {
		response, err := channelDeliver(ctx, d)
		if outcome, _ := channel.OutcomeOf(err); outcome != channel.InFlightOther {
			x.mu.Lock()
			x.deliveries[d.Record.Owner]++
			x.mu.Unlock()
		}
		return response, err
	}
	return x
}

func (x *traffic) produce() {
	x.Helper()
	key := strconv.Itoa(x.keys)
	x.world.produce(int32(x.keys%4), key)
	if x.keys%5 == 0 {
		x.world.produce(int32((x.keys+1)%4), key)
	}
	x.keys++
}

// until produces records until done reports true.
func (x *traffic) until(what string, done func() bool) {
	x.Helper()
	await.Until(x, what, func() bool { x.produce(); return done() })
}

// check waits until every record is committed, and expects each key to have been processed
// once.
func (x *traffic) check() {
	x.Helper()
	x.awaitAllCommitted()
	ran := strings.Fields(x.ran.String())
	slices.Sort(ran)
	if distinct := slices.Compact(slices.Clone(ran)); len(ran) != x.keys || len(distinct) != x.keys {
		x.Errorf("%d runs of %d keys, want one for each of %d", len(ran), len(distinct), x.keys)
	}
}

func TestConsumersThatComeAndGoProcessEachRecordOnce(t *testing.T) {
	x := newTraffic(newWorld(t, 4))
	first, _ := x.consume(x.deliver)
	x.until("one member", func() bool { return x.members() == 1 })
	x.consume(x.deliver)
	x.until("a second member", func() bool { return x.members() == 2 })
	stopped := make(chan struct{})
	go func() { defer close(stopped); first.Stop(context.Background()) }()
	x.until("the first one gone", func() bool { return x.members() == 1 })
	<-stopped
	x.check()
	for owner, n := range x.deliveries {
		if n != 1 {
			t.Errorf("the record %x was delivered %d times", owner, n)
		}
	}
}

// freePort returns an address for a broker that the test starts and stops.
func freePort(t *testing.T) (address string, port int) {
	t.Helper()
	address = parts.FreeAddress(t)
	_, text, _ := net.SplitHostPort(address)
	port, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return address, port
}

func TestABrokerThatRestartsLosesAndRepeatsNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	address, port := freePort(t)
	broker := newFake(t, kfake.DataDir(dir), kfake.Ports(port))
	x := newTraffic(newTopic(t, 4, []string{address}))
	x.consume(x.deliver)
	for range 3 {
		before := len(strings.Fields(x.ran.String()))
		x.until("deliveries", func() bool { return len(strings.Fields(x.ran.String())) > before+20 })
		broker.Close()
		broker = newFake(t, kfake.DataDir(dir), kfake.Ports(port))
	}
	x.check()
}

func TestABrokerThatIsDownAtTheStartIsRetried(t *testing.T) {
	t.Parallel()
	address, port := freePort(t)
	w := &world{T: t, memory: newMemory(noBudget{}), config: &channel.KafkaIngress{Brokers: []string{address}, Topics: []string{"t"}, Group: "g"}}
	delivered := make(chan struct{})
	w.consume(func(context.Context, *channel.Delivery) ([]byte, error) { close(delivered); return nil, nil })
	newFake(t, kfake.Ports(port))
	later := newTopic(t, 1, w.config.Brokers)
	later.topic = "t"
	later.create("t", 1, nil)
	later.produce(0, "a")
	<-delivered
}

func TestStopCancelsASlowDeliveryAndDoesNotCommitIt(t *testing.T) {
	w := newWorld(t, 1)
	w.produce(0, "a", "b")
	ctx, cancel := context.WithCancel(t.Context())
	i, _ := w.consume(func(ctx context.Context, d *channel.Delivery) ([]byte, error) {
		if string(d.Record.Key) == "b" {
			cancel()
			<-ctx.Done()
			return nil, &channel.Refusal{Status: 502, Kind: channel.KindStepFailed}
		}
		return nil, nil
	})
	<-ctx.Done()
	i.Stop(ctx)
	if at := w.committed(0); at != 1 {
		t.Errorf("committed up to %d, want 1", at)
	}
}

func lagOf(i *ingress) int64 {
	i.check()
	return i.Status().Lag
}

func TestLagCountsUncommittedRecords(t *testing.T) {
	w := newWorld(t, 2)
	release := make(chan struct{})
	i, _ := w.consume(func(context.Context, *channel.Delivery) ([]byte, error) { <-release; return nil, nil })
	for n := range 6 {
		w.produce(int32(n%2), fmt.Sprint(n))
	}
	await.Until(w, "a lag of 6", func() bool { return lagOf(i) == 6 })
	close(release)
	w.awaitAllCommitted()
	if lag := lagOf(i); lag != 0 {
		t.Errorf("the lag is %d, want 0", lag)
	}
}
