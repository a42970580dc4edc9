package cluster

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func counterValue(t *testing.T, m prometheus.Metric) float64 {
	t.Helper()
	var d dto.Metric
	if err := m.Write(&d); err != nil {
		t.Fatal(err)
	}
	return d.GetCounter().GetValue()
}

// gathered returns a node's metrics. Each key is the name without "spoolraft_", followed by the
// label values.
func gathered(t *testing.T, n *Node) map[string]float64 {
	t.Helper()
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(n.Collectors()...)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := make(map[string]float64)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			id := f.GetName()
			for _, l := range m.GetLabel() {
				id += " " + l.GetValue()
			}
			got[strings.TrimPrefix(id, "spoolraft_")] = m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	return got
}

func TestARestartedNodeReportsNoCountsUntilItHasCaughtUp(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.leader(), "q")
		mustDo(t, c.leader(), keyed("q", "k", "x"))
		c.settled()
		c.stopAll()

		n := c.start("a")
		for id := range gathered(t, n) {
			if strings.HasPrefix(id, "spool_") || strings.HasPrefix(id, "queue") {
				t.Errorf("without a quorum, the node reports %s", id)
			}
		}

		c.start("b")
		const series = "queue_sent_total q default"
		await.Until(t, "the node reports its queue", func() bool {
			sent, isReported := gathered(t, n)[series]
			if isReported && sent != 1 {
				t.Fatalf("%s is %v", series, sent)
			}
			return isReported
		})

		c.stop("b")
		await.Until(t, "the node misses its quorum", func() bool { return n.Ready() != nil })
		if gathered(t, n)[series] != 1 {
			t.Error("a node that had caught up no longer reports its queue")
		}
	})
}

// The age of messages must keep growing while no client sends or receives.
func TestMessagesGrowOldWithoutTraffic(t *testing.T) {
	virtual(t, func(t *testing.T) {
		n := newCluster(t, 1, nil).nodes["a"]
		makeQueue(t, n, "q")
		mustDo(t, n, keyed("q", "k", "x"))
		await.Until(t, "the message has waited", func() bool {
			now := gathered(t, n)
			return now["spool_waiting_seconds default"] > 0.1 && now["queue_oldest_message_age_seconds q default"] > 0.1
		})
	})
}

func TestCollectors(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		mustDo(t, n, keyed("q", "k", "x"))
		mustDo(t, n, fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		mustDo(t, n, fsm.Command{Op: fsm.OpSetQuotas, Quotas: fsm.Quotas{MaxMessages: 2}})
		mustDo(t, n, fsm.Command{Op: fsm.OpCreateQueue, Queue: "held", Patch: fsm.Patch{Set: fsm.FieldPaused, To: fsm.Settings{Paused: true}}})
		for n.replica.AppliedIndex() < replica.HashEvery {
			if _, err := n.batcher.CatchUp(); err != nil {
				t.Fatal(err)
			}
		}
		hash, _ := n.replica.HashAt(replica.HashEvery)
		got := gathered(t, n)
		for id, want := range map[string]float64{
			"raft_is_leader": 1, "raft_leader_known": 1, "disk_full": 0, "cluster_split": 0, "state_divergences_total": 0, "queues_omitted": 0,
			"member_reachable a": 1, "member_lag_entries a": 0, "voters_may_fail": 0,
			"queue_messages q default pending": 1, "queue_messages q default visible": 0, "queue_dedup_keys q default": 1,
			"queue_paused q default": 0, "queue_paused held default": 1,
			"spool_messages default pending": 1, "spool_messages default failed": 0, "spool_waiting_seconds default": 0, "spool_used_ratio messages default": 0.5,
			"state_hash_index": replica.HashEvery, "state_hash_high": float64(hash >> 32), "state_hash_low": float64(uint32(hash)),
		} {
			if v, ok := got[id]; !ok || v != want {
				t.Errorf("%s is %v (reported: %v), want %v", id, v, ok, want)
			}
		}
		for _, id := range []string{"raft_term", "raft_applied_index", "log_fsync_seconds", "raft_commit_seconds", "raft_batch_commands", "disk_free_bytes", "log_bytes"} {
			if got[id] < 1 {
				t.Errorf("%s is %v", id, got[id])
			}
		}
	})
}

// Every node's metric counts every duplicate send, whichever node received the send. A restarted node must
// not count a duplicate twice.
func TestDedupHitsOfTheCluster(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		counted := func(want map[string]float64) {
			t.Helper()
			c.settled()
			for name, n := range c.nodes {
				hits := func() float64 { return counterValue(t, n.metrics.dedupHits.WithLabelValues(fsm.DefaultSpool)) }
				if await.Until(t, "the last is counted", func() bool { return hits() >= want[name] }); hits() != want[name] {
					t.Errorf("%s counts %v hits, want %v", name, hits(), want[name])
				}
			}
		}
		makeQueue(t, c.leader(), "q")
		for _, n := range c.nodes {
			mustDo(t, n, keyed("q", "k", "x"))
		}
		counted(map[string]float64{"a": 2, "b": 2, "c": 2})
		c.stop("a")
		mustDo(t, c.start("a"), keyed("q", "k", "x"))
		counted(map[string]float64{"a": 1, "b": 3, "c": 3})
	})
}
