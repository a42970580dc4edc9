package cluster

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// nodeMetrics holds the metrics that a node updates as events happen. The node's other metrics are
// computed at each scrape by [stateCollector].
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

	// caughtUp says that a scrape has found the node ready. Until then, its state may be that of an old snapshot.
	caughtUp atomic.Bool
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
		commitSeconds:    histogram("spoolraft_raft_commit_seconds", "Time from proposing a log entry to its result.", latency),
		batchCommands:    histogram("spoolraft_raft_batch_commands", "Commands in a log entry.", prometheus.ExponentialBuckets(1, 2, 13)),
		fsyncSeconds:     histogram("spoolraft_log_fsync_seconds", "Time to store log entries, including the fsync.", latency),
		snapshotSeconds:  histogram("spoolraft_snapshot_seconds", "Time to write a snapshot.", prometheus.ExponentialBuckets(0.01, 2, 14)),
		snapshotBytes:    gauge("spoolraft_snapshot_bytes", "Size of the last snapshot that this process wrote."),
		snapshotFailures: counter("spoolraft_snapshot_failures_total", "Snapshots that this node failed to write, including those from the leader."),
		forwardedOut:     counter("spoolraft_forwarded_commands_total", "Commands that this node forwarded to the leader."),
		forwardedIn:      counter("spoolraft_forwarded_received_commands_total", "Commands that other nodes forwarded to this one."),
		divergences:      counter("spoolraft_state_divergences_total", "Times that another node's state differed at the same log index. Any value above 0 is a bug."),
		dedupHits: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "spoolraft_cluster_dedup_hits_total",
			Help: "Duplicate sends to any node, counted from the log since this node started. Every node counts the same ones, so do not sum over nodes.",
		}, []string{"spool"}),
		clockOffset: gauge("spoolraft_clock_offset_seconds", "How far the majority's clocks are ahead of this node's clock."),
	}
}

func (m *nodeMetrics) fsynced(took time.Duration) { m.fsyncSeconds.Observe(took.Seconds()) }

func (m *nodeMetrics) forwarded(commands int) { m.forwardedOut.Add(float64(commands)) }

func (m *nodeMetrics) received(commands int) { m.forwardedIn.Add(float64(commands)) }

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
	return append(n.repairCollectors(),
		m.commitSeconds, m.batchCommands, m.fsyncSeconds, m.snapshotSeconds, m.snapshotBytes, m.snapshotFailures,
		m.forwardedOut, m.forwardedIn, m.divergences, m.dedupHits, m.clockOffset, stateCollector{n},
	)
}

// repairCollectors returns the metrics of scrubbing and repair.
func (n *Node) repairCollectors() []prometheus.Collector {
	counter := func(name, help string, total *atomic.Int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(total.Load()) })
	}
	gauge := func(name, help string, of func(backlog.Health) int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(of(n.replica.Payloads().Health())) })
	}
	c := n.repair.Counters()
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "spoolraft_files_repaired_total", Help: "Repairs of missing or damaged files in the data directory, other than payload files.",
		}, func() float64 { return float64(n.store.Repairs()) }),
		counter("spoolraft_payload_scrubbed_bytes_total", "Bytes of payloads on disk that the scrubber has checked.", &c.ScrubbedBytes),
		counter("spoolraft_payload_scrub_passes_total", "Complete passes of the scrubber over all payloads on disk.", &c.ScrubPasses),
		counter("spoolraft_payloads_repaired_total", "Damaged payloads on this node's disk that were replaced with a copy from another node.", &c.Repaired),
		counter("spoolraft_payload_fetched_bytes_total", "Bytes of payloads that this node fetched from other nodes and stored, to catch up or to repair.", &c.FetchedBytes),
		counter("spoolraft_payload_read_errors_total", "Reads of payloads that failed with an I/O error.", &c.ReadErrors),
		gauge("spoolraft_payload_missing_bytes", "Bytes of payloads that this node has yet to fetch before it has caught up.",
			func(h backlog.Health) int64 { return h.MissingBytes }),
		gauge("spoolraft_payloads_unrepaired", "Payloads that this node cannot read and has so far failed to repair, other than unavailable and lost ones.",
			func(h backlog.Health) int64 { return int64(h.Unrepaired) }),
		gauge("spoolraft_payloads_unavailable", "Payloads of which no reachable node has a good copy, but an unreachable one may. Their delivery waits.",
			func(h backlog.Health) int64 { return int64(h.Unavailable.Count) }),
		gauge("spoolraft_payloads_lost", "Payloads of which no node has a good copy. Their messages are never delivered.",
			func(h backlog.Health) int64 { return int64(h.Lost.Count) }),
	}
}

// stateCollector reports the state of Raft and the state machine at the time of a scrape.
type stateCollector struct{ n *Node }

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	descTerm     = desc("spoolraft_raft_term", "Raft term.")
	descLeader   = desc("spoolraft_raft_is_leader", "1 if this node is the leader and is serving requests.")
	descKnown    = desc("spoolraft_raft_leader_known", "1 if this node knows a leader.")
	descApplied  = desc("spoolraft_raft_applied_index", "Index of the last log entry applied.")
	descCommit   = desc("spoolraft_raft_commit_index", "Index of the last log entry known to be committed.")
	descHashAt   = desc("spoolraft_state_hash_index", "The log index of the state digest, which is sampled every 256 entries.")
	descHashHi   = desc("spoolraft_state_hash_high", "The upper 32 bits of the state digest. Nodes that differ at the same index have diverged.")
	descHashLo   = desc("spoolraft_state_hash_low", "The lower 32 bits of the state digest.")
	descFull     = desc("spoolraft_disk_full", "1 if the disk is so full that this node avoids leading, and accepts no data as the leader.")
	descNodeFull = desc("spoolraft_node_full", "1 if this node has too little memory or disk to store more messages.", "resource")
	descMemory   = desc("spoolraft_memory_limit_bytes", "The memory budget of this process, or 0 if it is unlimited.")
	descUsed     = desc("spoolraft_memory_used_bytes", "Memory in use after the last garbage collection. It leaves out free memory that requests have borrowed.")
	descClients  = desc("spoolraft_memory_clients_bytes", "Estimated memory of client connections and requests in progress.")
	descKeyBytes = desc("spoolraft_dedup_key_bytes", "Estimated memory of the deduplication keys of all queues, topics and channels.")
	descKeyLimit = desc("spoolraft_dedup_key_limit_bytes", "The memory that the smallest member has for deduplication keys, or 0 if it is unlimited.")
	descKeyTrend = desc("spoolraft_dedup_key_projected_bytes", "The memory that deduplication keys will need if they keep arriving at their recent rate for a whole window.")
	descStored   = desc("spoolraft_payload_bytes", "The size of stored payloads after compression, by where this node keeps them: memory or disk.", "place")
	descOldData  = desc("spoolraft_disk_old_data_bytes", "The disk space of old data from a restore, a recovery or a reset, which spoolraft cluster prune frees.")
	descKept     = desc("spoolraft_disk_reserved_bytes", "The disk reserve. With less free space than this, the node is full.")
	descFree     = desc("spoolraft_disk_free_bytes", "Free space on the disk of the data directory. It is 0 while the disk refuses writes, as it does without inodes.")
	descLog      = desc("spoolraft_log_bytes", "The size of the Raft log on disk, including preallocated space.")
	descDamaged  = desc("spoolraft_file_damaged", "1 for a missing or damaged file that would keep this node from starting again. It is absent otherwise.", "file")
	descMember   = desc("spoolraft_member_reachable", "1 if this node has recently heard from the member.", "member")
	descLag      = desc("spoolraft_member_lag_entries", "Log entries by which a member is behind this node. It is absent while the member is unreachable.", "member")
	descBehind   = desc("spoolraft_member_behind", "1 if a reachable member does not keep up with the log, with the reason. It is absent otherwise.", "member", "reason")
	descOld      = desc("spoolraft_member_outdated", "1 if a member's version cannot read the log, so that nothing is replicated to it.", "member")
	descHeld     = desc("spoolraft_upgrade_held", "1 if the cluster keeps an earlier log version until spoolraft cluster finish-upgrade.")
	descClocks   = desc("spoolraft_clocks_disagree", "1 if no quorum of voters agrees on the time. Deadlines may then pass late, but never early.")
	descAhead    = desc("spoolraft_log_time_ahead_seconds", "How far log time is ahead of the clocks after they were set back. It reaches 0 within twice that time.")
	descSplit    = desc("spoolraft_cluster_split", "1 if this node's cluster has met another one that may serve.")
	descSetBack  = desc("spoolraft_member_set_back", "1 if a member recently started on an old copy of its data directory, or on a clone of one that is in use.", "member")
	descHealthy  = desc("spoolraft_cluster_healthy", "1 if writes work, as this node sees it.")
	descFault    = desc("spoolraft_cluster_fault", "1 for a leader whose writes are stalled, a slow disk, or a broken or slow link to a peer. It is absent otherwise.", "kind", "member", "peer")
	descMayFail  = desc("spoolraft_voters_may_fail", "How many more voters can fail without a loss of quorum, as this node sees it.")
)

// Describe implements prometheus.Collector.
func (c stateCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descTerm, descLeader, descKnown, descApplied, descCommit, descHashAt, descHashHi, descHashLo, descFull, descNodeFull, descMemory, descUsed, descClients, descKeyBytes, descKeyLimit, descKeyTrend, descStored, descKept, descOldData, descFree, descLog, descDamaged, descMember, descLag, descBehind, descOld, descHealthy, descFault, descMayFail, descHeld, descClocks, descAhead, descSplit, descSetBack} {
		ch <- d
	}
	for _, d := range slices.Concat(queueDescs, topicDescs) {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c stateCollector) Collect(ch chan<- prometheus.Metric) {
	gauge := series(ch).gauge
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
	for _, sample := range c.n.replica.RecentHashes(1) {
		gauge(descHashAt, float64(sample.Index))
		gauge(descHashHi, float64(sample.Hash>>32))
		gauge(descHashLo, float64(sample.Hash&(1<<32-1)))
	}
	flag(descFull, s.DiskFull)
	flag(descHeld, len(c.n.versions.Holders()) > 0)
	flag(descClocks, c.n.logTime.Dispute() != nil)
	gauge(descAhead, c.n.logTimeAhead().Seconds())
	flag(descSplit, c.n.meetingView().IsSplit())
	flag(descNodeFull, c.n.cfg.Memory.Full(), fsm.OnMemory)
	flag(descNodeFull, c.n.disk.Low(), fsm.OnDisk)
	gauge(descMemory, float64(c.n.cfg.Memory.Limit()))
	gauge(descUsed, float64(c.n.cfg.Memory.Used()))
	gauge(descClients, float64(c.n.cfg.Memory.Clients()))
	gauge(descKeyBytes, float64(c.n.replica.KeyBytes()))
	gauge(descKeyLimit, float64(c.n.capacity.KeyLimit()))
	stored := c.n.replica.Shared().PayloadSizes()
	gauge(descStored, float64(stored.InMemory), "memory")
	gauge(descStored, float64(stored.Placed), "disk")
	gauge(descKept, float64(c.n.disk.ReservedBytes()))
	gauge(descOldData, float64(c.n.disk.OldBytes()))
	gauge(descFree, float64(c.n.disk.FreeBytes()))
	gauge(descLog, float64(c.n.disk.LogBytes()))
	for _, path := range c.n.store.Damaged() {
		gauge(descDamaged, 1, strings.ToValidUTF8(path, "?"))
	}
	c.members(gauge, flag)
	if s.Serving || c.n.Ready() == nil {
		c.n.metrics.caughtUp.Store(true)
	}
	if c.n.metrics.caughtUp.Load() {
		c.queues(max(s.NowMs, c.n.NowMs()), ch) // s.NowMs, the time of the last log entry, may be old, because an idle cluster writes no entries.
	}
}

func (c stateCollector) members(gauge func(*prometheus.Desc, float64, ...string), flag func(*prometheus.Desc, bool, ...string)) {
	o, faults := c.n.survey()
	flag(descHealthy, o.Healthy)
	for _, f := range faults {
		gauge(descFault, 1, f.Kind, f.Member.Node(), f.Peer.Node())
	}
	gauge(descMayFail, float64(o.MayFail))
	// Group the members by name, because a name appears twice while its node is being replaced.
	reachable, outdated, setBack, lag := make(map[string]bool), make(map[string]bool), make(map[string]bool), make(map[string]uint64)
	behind := make(map[string]string)
	for _, m := range o.Members {
		if m.Role == RoleJoining {
			continue
		}
		reachable[m.Name], outdated[m.Name] = reachable[m.Name] || m.Reachable, outdated[m.Name] || m.Outdated
		setBack[m.Name] = setBack[m.Name] || c.n.checker.Flagged(member.IDOf(m.Name, m.Instance))
		if m.Reachable {
			lag[m.Name], behind[m.Name] = m.LagEntries, m.Behind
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
		if reason := behind[name]; reason != "" {
			gauge(descBehind, 1, name, reason)
		}
	}
}
