package host_test

import (
	"log/slog"
	"testing"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestAnIngressCountsTheMessagesOfTheQueuesThatItFills(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]int64{
		`{"enqueue": {"queue": "q"}}`:                                         1,
		`{"enqueue": {"queue": "missing"}}`:                                   0,
		`{"publish": {"topic": "t"}}`:                                         2,
		`{"publish": {"topic": "missing"}}`:                                   0,
		`{"channel_call": {"channel": "inner"}}, {"publish": {"topic": "t"}}`: 3,
		`{"channel_call": {"channel": "inner"}}, {"enqueue": {"queue": "q"}}`: 1,
	} {
		t.Run(steps, func(t *testing.T) {
			n := newNode(t, false)
			n.do(fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "subscriber"})
			n.do(fsm.Command{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "t"})
			n.do(fsm.Command{Op: fsm.OpSubscribe, Spool: fsm.DefaultSpool, Topic: "t", Queue: "subscriber", Subscription: &fsm.Subscription{}})
			for _, queue := range []string{"q", "subscriber", "subscriber"} {
				n.do(fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: queue, Payload: "x"})
			}
			n.do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "inner", Payload: `{"steps": [{"enqueue": {"queue": "q"}}]}`})
			n.do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in",
				Payload: `{"steps": [` + steps + `], "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}}`})
			started := make(chan channel.Intake, 1)
			h := host.Start(host.Config{Node: n, Logger: slog.New(slog.DiscardHandler), Kafka: func(_ *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
				started <- in
				return &topic{in, make(chan struct{})}, nil
			}})
			defer h.Close(t.Context())
			await.Until(t, "both channels", func() bool {
				s, _ := h.Status("in")
				_, inner := h.Status("inner")
				return inner && s.Lag > 0
			})
			if got, err := (<-started).Unconsumed(t.Context()); got != want || err != nil {
				t.Errorf("%d messages, %v; want %d", got, err, want)
			}
		})
	}
}
