package cluster

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// nodeMetrics are what a node counts as it goes; what it can tell when asked is
// gathered by stateCollector.
type nodeMetrics struct {
	commitSeconds    prometheus.Histogram
	batchCommands    prometheus.Histogram
	fsyncSeconds     prometheus.Histogram
	snapshotSeconds  prometheus.Histogram
	snapshotBytes    prometheus.Gauge
	snapshotFailures prometheus.Counter
	forwardedOut     prometheus.Counter
	forwardedIn      prometheus.Counter
	divergences      prometheus.Counter
	dedupHits        *prometheus.CounterVec
	clockOffset      prometheus.Gauge
}

func newNodeMetrics() *nodeMetrics {
	latency := prometheus.ExponentialBuckets(0.0001, 2, 16)
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	return &nodeMetrics{
		commitSeconds:    histogram("spoolraft_raft_commit_seconds", "Time from proposing a log entry to its outcome.", latency),
		batchCommands:    histogram("spoolraft_raft_batch_commands", "Commands in a log entry.", prometheus.ExponentialBuckets(1, 2, 13)),
		fsyncSeconds:     histogram("spoolraft_log_fsync_seconds", "Time that storing log entries took, flush included.", latency),
		snapshotSeconds:  histogram("spoolraft_snapshot_seconds", "Time that writing a snapshot took.", prometheus.ExponentialBuckets(0.01, 2, 14)),
		snapshotBytes:    gauge("spoolraft_snapshot_bytes", "Size of the last snapshot that this process wrote."),
		snapshotFailures: counter("spoolraft_snapshot_failures_total", "Snapshots that could not be taken."),
		forwardedOut:     counter("spoolraft_forwarded_commands_total", "Commands that this node forwarded to the leader."),
		forwardedIn:      counter("spoolraft_forwarded_received_commands_total", "Commands that other nodes forwarded to this one."),
		divergences:      counter("spoolraft_state_divergences_total", "Times that another node's state differed at the same log index. Anything but 0 is a bug."),
		dedupHits: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "spoolraft_cluster_dedup_hits_total",
			Help: "Keyed sends, to whichever node, that met a remembered key, by the log since this node started. Every node counts the same ones: do not add them up.",
		}, []string{"spool"}),
		clockOffset: gauge("spoolraft_clock_offset_seconds", "How far the clocks of the majority are ahead of this node's."),
	}
}

func (m *nodeMetrics) fsynced(took time.Duration) { m.fsyncSeconds.Observe(took.Seconds()) }

func (m *nodeMetrics) committed(commands int, took time.Duration) {
	m.commitSeconds.Observe(took.Seconds())
	m.batchCommands.Observe(float64(commands))
}

func (m *nodeMetrics) snapshotted(bytes int64, took time.Duration) {
	m.snapshotSeconds.Observe(took.Seconds())
	m.snapshotBytes.Set(float64(bytes))
}

// Collectors returns the node's metrics, for a registry.
func (n *Node) Collectors() []prometheus.Collector {
	m := n.metrics
	return []prometheus.Collector{
		m.commitSeconds, m.batchCommands, m.fsyncSeconds, m.snapshotSeconds, m.snapshotBytes, m.snapshotFailures,
		m.forwardedOut, m.forwardedIn, m.divergences, m.dedupHits, m.clockOffset, stateCollector{n},
	}
}

// stateCollector tells what raft and the machine are like at the moment of a
// scrape.
type stateCollector struct{ n *Node }

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("spoolraft_"+name, help, labels, nil)
}

var (
	descTerm    = desc("raft_term", "Raft term.")
	descLeader  = desc("raft_is_leader", "1 where this node leads and serves.")
	descKnown   = desc("raft_leader_known", "1 where this node knows a leader.")
	descApplied = desc("raft_applied_index", "Index of the last log entry applied.")
	descCommit  = desc("raft_commit_index", "Index of the last log entry known to be committed.")
	descHashAt  = desc("state_hash_index", "Index of the log entry, one in 256, after which the state had the digest of the next two.")
	descHashHi  = desc("state_hash_high", "Upper 32 bits of that digest. Nodes that differ at the same index have different states.")
	descHashLo  = desc("state_hash_low", "Lower 32 bits of that digest.")
	descFull    = desc("disk_full", "1 where the disk is so full that a leader refuses writes.")
	descNoRoom  = desc("node_full", "1 where the node has too little of it to store more, so that sends are refused.", "resource")
	descMemory  = desc("memory_limit_bytes", "Memory that the process may use; 0: there is no limit.")
	descUsed    = desc("memory_used_bytes", "Memory that the process keeps, as of the last collection. Beyond 70% of the limit sends are refused.")
	descStored  = desc("payload_bytes", "Payloads of stored messages, by where this node has them: in memory, or on the disk beside the log.", "place")
	descKept    = desc("disk_reserved_bytes", "Space on the disk of the data directory that is kept for making room: with less, sends are refused.")
	descFree    = desc("disk_free_bytes", "Space left on the disk of the data directory.")
	descLog     = desc("log_bytes", "Size of the replicated log on disk; segments are made in full size.")
	descMember  = desc("member_reachable", "1 where this node has heard of the member just now.", "member")
	descLag     = desc("member_lag_entries", "Log entries that a member is behind this node, as it last told; absent where it has not been heard of just now.", "member")
	descOld     = desc("member_outdated", "1 where a member runs a version that cannot read the log any more, so that it gets none of it.", "member")
	descClocks  = desc("clocks_disagree", "1 where no majority of the voters agrees on the time, as this node hears them: nothing ends early then, but may end late.")
	descApart   = desc("cluster_split", "1 where a node that this one is told to join, or that has the name of a member, belongs to another cluster.")
	descSetBack = desc("member_set_back", "1 where the member was lately started on an older copy of its data directory, or on a copy of one that is in use.", "member")
	descMayFail = desc("voters_may_fail", "How many more voters the cluster can lose and go on, as this node sees it.")
)

// Describe implements prometheus.Collector.
func (c stateCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descTerm, descLeader, descKnown, descApplied, descCommit, descHashAt, descHashHi, descHashLo, descFull, descNoRoom, descMemory, descUsed, descStored, descKept, descFree, descLog, descMember, descLag, descOld, descMayFail, descClocks, descApart, descSetBack} {
		ch <- d
	}
	for _, d := range queueDescs {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c stateCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	flag := func(d *prometheus.Desc, on bool, labels ...string) {
		v := 0.0
		if on {
			v = 1
		}
		gauge(d, v, labels...)
	}
	s := c.n.Status()
	gauge(descTerm, float64(s.Term))
	flag(descLeader, s.Serving)
	flag(descKnown, s.LeaderID != "")
	gauge(descApplied, float64(s.AppliedIndex))
	gauge(descCommit, float64(s.CommitIndex))
	for _, sample := range c.n.replica.hashes.latest(1) {
		gauge(descHashAt, float64(sample.Index))
		gauge(descHashHi, float64(sample.Hash>>32))
		gauge(descHashLo, float64(sample.Hash&(1<<32-1)))
	}
	flag(descFull, s.DiskFull)
	flag(descClocks, c.n.clock.last.Load().dispute != nil)
	flag(descApart, c.n.apart() != "")
	flag(descNoRoom, c.n.room.memory.Full(), fsm.OnMemory)
	flag(descNoRoom, c.n.room.disk.low.Load(), fsm.OnDisk)
	gauge(descMemory, float64(c.n.room.memory.Limit()))
	gauge(descUsed, float64(c.n.room.memory.Used()))
	stored := c.n.replica.shared().PayloadSizes()
	gauge(descStored, float64(stored.InMemory), "memory")
	gauge(descStored, float64(stored.Placed), "disk")
	gauge(descKept, float64(c.n.room.disk.keptBytes.Load()))
	gauge(descFree, float64(c.n.room.disk.freeBytes.Load()))
	gauge(descLog, float64(c.n.room.disk.logBytes.Load()))
	c.members(gauge, flag)
	c.queues(max(s.NowMs, c.n.NowMs()), gauge, flag) // no entry may have come for long
}

func (c stateCollector) members(gauge func(*prometheus.Desc, float64, ...string), flag func(*prometheus.Desc, bool, ...string)) {
	o := c.n.ownView()
	gauge(descMayFail, float64(o.MayFail))
	// By name: one can be there twice while it is replaced.
	reachable, outdated, setBack, lag := make(map[string]bool), make(map[string]bool), make(map[string]bool), make(map[string]uint64)
	for _, m := range o.Members {
		if m.Role == RoleJoining {
			continue
		}
		reachable[m.Name], outdated[m.Name] = reachable[m.Name] || m.Reachable, outdated[m.Name] || m.Outdated
		setBack[m.Name] = setBack[m.Name] || c.n.witness.lapsed(member.IDOf(m.Name, m.Instance))
		if m.Reachable {
			lag[m.Name] = m.LagEntries
		}
	}
	for name, on := range reachable {
		flag(descMember, on, name)
		flag(descSetBack, setBack[name], name)
	}
	for name, on := range outdated {
		flag(descOld, on, name)
	}
	for name, entries := range lag {
		gauge(descLag, float64(entries), name)
	}
}
