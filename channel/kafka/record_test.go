package kafka

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestARecordsKeyAndHeadersBecomeGroupAndAttributes(t *testing.T) {
	t.Parallel()
	for _, steps := range []bool{false, true} {
		q, _ := fakeQueue(t, 1)
		q.steps, q.config.KeyAsGroup = steps, true
		q.produce(0, "order-7", "", "a key", "a key")
		q.consume(func(in *channel.Intake) { in.ForwardHeaders = []string{"Trace"} })
		await.Until(q, "four messages", func() bool { return len(q.stored()) == 4 })
		var groups, traces []string
		for _, m := range q.do(fsm.Command{Op: fsm.OpReceiveMany, MaxBytes: 1 << 10, Spool: fsm.DefaultSpool, Queue: "q", Count: 4, PerGroup: 2}).Deliveries {
			groups, traces = append(groups, m.Envelope.Group()), append(traces, m.Envelope.Attributes()["trace"])
		}
		if groups[0] != "order-7" || groups[1] != "" || len(groups[2]) != 32 || groups[3] != groups[2] {
			t.Errorf("the groups are %q", groups)
		}
		if !slices.Equal(traces, []string{"t-order-7", "t-", "t-a key", "t-a key"}) {
			t.Errorf("the attributes are %q", traces)
		}
	}
}

func TestAnUnavailableServerCausesNoDeadLetters(t *testing.T) {
	t.Parallel()
	w := newTopic(t, 1, newFake(t).ListenAddrs())
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		switch (int(requests.Add(1)) - 1) / (2 * w.config.Attempts) {
		case 0:
			response.WriteHeader(http.StatusBadGateway)
		case 1:
			response.WriteHeader(http.StatusGatewayTimeout)
		case 2:
			panic(http.ErrAbortHandler) // closes the connection
		}
	}))
	defer server.Close()
	config, err := channel.Parse([]byte(`{"steps": [{"http": {"url": "` + server.URL + `"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	w.produce(0, "a")
	i, _ := w.consume(channel.New("in", config, nil, &channel.Env{Now: time.Now, HTTP: server.Client()}).Deliver)
	w.awaitCommitted(0, 1)
	if n := i.Status().DeadLetters; n != 0 || int(requests.Load()) != 6*w.config.Attempts+1 {
		t.Errorf("%d dead letters after %d requests", n, requests.Load())
	}
}

func TestAMissingQueueIsReportedAtOnceAndCausesNoDeadLetters(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.do(fsm.Command{Op: fsm.OpDeleteQueue, Spool: fsm.DefaultSpool, Queue: "q"})
	var node atomic.Pointer[ingress]
	attempts := 0
	node.Store(q.consume(func(in *channel.Intake) {
		deliver := in.DeliverAll
		in.DeliverAll = func(ctx context.Context, r *channel.Reading, ds []*channel.Delivery) []error {
			switch attempts++; attempts {
			case 2:
				if lastError := node.Load().Status().LastError; !strings.Contains(lastError, partitionWaits) {
					t.Errorf("the last error after one attempt is %q", lastError)
				}
			case 4 * q.config.Attempts:
				if n := node.Load().Status().WaitingPartitions; n != 1 {
					t.Errorf("%d partitions are waiting, want 1", n)
				}
				q.do(fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"})
			}
			return deliver(ctx, r, ds)
		}
	}))
	q.produce(0, "a", "b")
	q.awaitStored("a b")
	await.Until(q, "no waiting partition", func() bool { return node.Load().Status().WaitingPartitions == 0 })
}

func TestStoppingBeforeKafkaHasRespondedIsNoError(t *testing.T) {
	t.Parallel()
	q, broker := fakeQueue(t, 1)
	broker.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		return nil, nil, true // no response
	})
	i := q.consume()
	i.Stop(t.Context())
	if lastError := i.Status().LastError; lastError != "" {
		t.Errorf("the last error is %q", lastError)
	}
}
