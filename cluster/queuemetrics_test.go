package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/history"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// If there are too many queues to report them all, the metrics must include the queues that have failed or
// waiting messages, wherever their names sort.
func TestManyQueues(t *testing.T) {
	t.Parallel()
	var queues []*queueSample
	for i := range 100 {
		queues = append(queues, &queueSample{number: uint64(i), name: fmt.Sprint(i)})
	}
	queues[97].stats = fsm.Stats{Total: 1, Failed: 1, OldestMs: 9}
	queues[98].stats = fsm.Stats{Total: 5, OldestMs: 9}
	queues[99].stats = fsm.Stats{Total: 1, OldestMs: 1}
	got := make(map[string]bool)
	for _, q := range selectQueues(queues, 6) {
		got[q.name] = true
	}
	if len(got) != 6 || !got["97"] || !got["98"] || !got["99"] {
		t.Errorf("reported are %v", got)
	}
	if got := selectQueues(queues, 100); len(got) != 100 {
		t.Errorf("of 100 queues %d are reported", len(got))
	}
}

// TestDeliveryMetrics follows a grouped message that fails while its dead-letter queue is
// draining, then missing, and then available again.
func TestDeliveryMetrics(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		expect := func(when string, want map[string]float64) {
			t.Helper()
			got := gathered(t, n)
			for id, want := range want {
				if v, ok := got[id]; !ok || v != want {
					t.Errorf("%s: %s is %v (reported: %v), want %v", when, id, v, ok, want)
				}
			}
		}
		makeQueue(t, n, "dead")
		mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: fsm.Patch{
			Set: fsm.FieldDeadLetterQueue | fsm.FieldMaxRetries, To: fsm.Settings{DeadLetterQueue: "dead"},
		}})
		mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "dead"})
		mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "dead", Drain: true})
		for _, group := range []string{"a", "a", "b"} {
			envelope, err := fsm.NewEnvelope(group, nil)
			if err != nil {
				t.Fatal(err)
			}
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Envelope: envelope})
		}
		expect("before any receive", map[string]float64{"queue_groups q default ready": 2, "spool_stuck_dead_letters default": 0, "queue_waiting_receives q default": 0})

		r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		mustDo(t, n, fsm.Command{Op: fsm.OpNack, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
		leave := n.Await(fsm.DefaultSpool, "q", func() {})
		expect("while the target drains", map[string]float64{
			"queue_groups q default ready": 0, "queue_groups q default busy": 1, "queue_groups q default failed": 1, "spool_failed_groups default": 1,
			"queue_stuck_dead_letters q default": 1, "spool_stuck_dead_letters default": 1, "queue_nacked_total q default": 1,
			"queue_waiting_receives q default": 1, "queue_waiting_seconds q default": 0, "queue_messages q default visible": 1,
		})
		leave()
		if at := gathered(t, n)["queue_last_receive_timestamp_seconds q default"]; at < 1e9 || at > 1e10 {
			t.Errorf("the last receive was at %v, which is not a time in seconds", at)
		}
		n.history.sample(n.NowMs() + history.Hour.Step().Milliseconds())
		past, err := n.History(within(t), history.Query{Spool: fsm.DefaultSpool, Queues: []string{"q"}})
		if err != nil {
			t.Fatal(err)
		}
		last := len(past.TimesMs) - 1
		if q, spool := past.Queues[0].Levels[last], past.Spool[last]; q.Nacked != 1 || q.WaitingSinceMs != 0 || spool.WaitingSinceMs == 0 {
			t.Errorf("the history has %+v for the blocked queue and %+v for the spool", q, spool)
		}

		mustDo(t, n, fsm.Command{Op: fsm.OpDeleteQueue, Queue: "dead"})
		expect("while the target is missing", map[string]float64{"spool_stuck_dead_letters default": 1, "spool_dead_letters default": 0, "queue_dead_lettered_total q default": 0})

		makeQueue(t, n, "dead")
		await.Until(t, "the message is dead-lettered", func() bool { return gathered(t, n)["queue_dead_lettered_total q default"] == 1 })
		expect("after the move", map[string]float64{
			"spool_stuck_dead_letters default": 0, "spool_dead_letters default": 1, "queue_dead_letters dead default": 1, "spool_failed_groups default": 0, "queue_groups q default ready": 1,
		})
	})
}

func TestExpiryMetrics(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var ahead atomic.Int64
		n := newCluster(t, 1, func(_ string, c *Config) {
			c.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			c.tuning.clockLimit = 24 * time.Hour
		}).nodes["a"]
		makeQueue(t, n, "dead")
		envelope, err := fsm.NewEnvelope("g", nil)
		if err != nil {
			t.Fatal(err)
		}
		for queue, keeps := range map[string]bool{"keeps": true, "deletes": false} {
			settings := fsm.Settings{RetentionSeconds: 10_000, DeadLetterQueue: "dead", DeadLetterExpired: keeps}
			patch := fsm.FullPatch(settings)
			patch.Set |= fsm.FieldDeadLetterExpired
			mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: queue, Patch: patch})
			for range 3 {
				mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: queue, Envelope: envelope})
			}
		}
		r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "keeps"})
		mustDo(t, n, fsm.Command{Op: fsm.OpAck, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
		mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "keeps"})

		ahead.Store(int64(time.Hour))
		got := gathered(t, n)
		if got["queue_blocked_seconds keeps default"] < 3_000 || got["queue_blocked_seconds deletes default"] != 0 ||
			got["spool_blocked_seconds default"] < 3_000 || got["spool_blocked_retention_ratio default"] < 0.3 {
			t.Errorf("with one leased and one deliverable head: %v", got)
		}

		ahead.Store(int64(3 * time.Hour))
		await.Until(t, "the expired messages are dead-lettered", func() bool { return gathered(t, n)["spool_dead_letters default"] == 2 })
		got = gathered(t, n)
		for id, want := range map[string]float64{
			"queue_sent_total keeps default": 3, "queue_acked_total keeps default": 1,
			"queue_expired_total dead_lettered keeps default": 2, "queue_expired_total deleted deletes default": 3,
			"spool_expired_messages dead_lettered default": 2, "spool_expired_messages deleted default": 3,
		} {
			if got[id] != want {
				t.Errorf("%s is %v, want %v", id, got[id], want)
			}
		}
	})
}

// Only some of 10,000 queues get metrics of their own. The last queue must be among them, because it has a
// failed message. A spool whose name sorts last must be reported too.
func TestTenThousandQueues(t *testing.T) {
	long(t)
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		for thousand := range 10 {
			creates := make([]fsm.Command, 1000)
			for i := range creates {
				creates[i] = fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: fmt.Sprintf("q%d%03d", thousand, i)}
			}
			for _, o := range n.DoAll(within(t), creates) {
				if o.Err != nil || o.Result.Code != fsm.CodeOK {
					t.Fatalf("%+v", o)
				}
			}
		}
		mustDo(t, n, fsm.Command{Op: fsm.OpCreateSpool, Spool: "zoo"})
		mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q9999"})
		r := mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q9999"})
		mustDo(t, n, fsm.Command{Op: fsm.OpFail, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
		got := gathered(t, n)
		for id, want := range map[string]float64{
			"queues_omitted": 9000, "queue_messages q9999 default failed": 1, "spool_messages default failed": 1, "spool_messages zoo failed": 0,
		} {
			if v, ok := got[id]; !ok || v != want {
				t.Errorf("%s is %v (reported: %v), want %v", id, v, ok, want)
			}
		}
	})
}

func TestTenantMetrics(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		makeQueue(t, n, "q")
		if _, ok := gathered(t, n)["queue_tenants q default"]; ok {
			t.Error("a queue without tenants reports their number")
		}
		for _, tenant := range []string{"a", "a", "b"} {
			envelope, err := fsm.Envelope{}.WithTenant(tenant)
			if err != nil {
				t.Fatal(err)
			}
			mustDo(t, n, fsm.Command{Op: fsm.OpSend, Queue: "q", Envelope: envelope})
		}
		await.Until(t, "a tenant without leases has waited", func() bool { return gathered(t, n)["queue_quiet_waiting_seconds q default"] > 0 })
		for range 3 {
			mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		}
		got := gathered(t, n)
		if quiet, ok := got["queue_quiet_waiting_seconds q default"]; !ok || quiet != 0 || got["queue_tenants q default"] != 2 {
			t.Errorf("with every message leased, %v tenants have waited %v seconds (reported: %v)", got["queue_tenants q default"], quiet, ok)
		}
	})
}

func TestDemandCountsWhatCanBeLeased(t *testing.T) {
	limit := fsm.Settings{TenantConcurrency: 3}
	rate := func(burst uint64) fsm.Settings {
		return fsm.Settings{RecvRateLimit: fsm.RateLimit{IntervalMicros: 1e6, Burst: burst}}
	}
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		for name, c := range map[string]struct {
			settings        fsm.Settings // applied after the leases are taken
			groups, tenants int          // each gets 10 messages
			leases, later   int          // the receives before and after the settings apply
			want            float64
		}{
			"plain":        {leases: 2, want: 10},
			"paused":       {settings: fsm.Settings{Paused: true}, leases: 2, want: 2},
			"groups":       {groups: 3, leases: 1, want: 3},
			"limit":        {settings: limit, leases: 1, want: 3},
			"above-limit":  {settings: limit, leases: 5, want: 5},
			"free-tenants": {tenants: 4, leases: 5, want: 40},
			"tenants":      {settings: limit, tenants: 4, leases: 5, want: 12},
			"few-messages": {settings: fsm.Settings{TenantConcurrency: 50}, tenants: 4, leases: 5, want: 40},
			"many-tenants": {settings: limit, tenants: 120, want: 100*3 + 20},
			"rate-spent":   {settings: rate(2), leases: 3, later: 2, want: 5},
			"rate-unused":  {settings: rate(1), leases: 3, want: 6},
		} {
			makeQueue(t, n, name)
			var sends []fsm.Command
			for i := range 10 * max(1, c.groups, c.tenants) {
				send := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: name}
				if c.groups > 0 {
					send.Envelope, _ = fsm.NewEnvelope(fmt.Sprint(i/10), nil)
				} else if c.tenants > 0 {
					send.Envelope, _ = fsm.Envelope{}.WithTenant(fmt.Sprint(i / 10))
				}
				sends = append(sends, send)
			}
			n.DoAll(within(t), sends)
			receive := func(times int) {
				for range times {
					mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: name})
				}
			}
			receive(c.leases)
			mustDo(t, n, fsm.Command{Op: fsm.OpUpdateQueue, Queue: name, Patch: fsm.Patch{Set: fsm.FieldPaused | fsm.FieldTenantConcurrency | fsm.FieldRecvRateLimit, To: c.settings}})
			receive(c.later)
			if got := gathered(t, n)["queue_demand_messages "+name+" default"]; got != c.want {
				t.Errorf("%s: the demand is %v, want %v", name, got, c.want)
			}
		}
	})
}
