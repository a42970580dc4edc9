package cluster

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/fsm"
)

var (
	descSpoolDepth        = desc("spoolraft_spool_messages", "Messages in a spool, by state. Every node reports the same value, so do not sum over nodes.", "spool", "state")
	descSpoolWaiting      = desc("spoolraft_spool_waiting_seconds", "The longest time that a deliverable message of a spool has waited for a consumer, or 0 if there is none.", "spool")
	descSpoolUnacked      = desc("spoolraft_spool_unacked_seconds", "The maximum of spoolraft_queue_unacked_seconds over all queues of a spool.", "spool")
	descSpoolUsed         = desc("spoolraft_spool_used_ratio", "The used fraction of a spool's quota of messages, data_bytes, dedup_keys, queues or schedules. It is absent if the quota is unlimited.", "spool", "cap")
	descSpoolFailedGroups = desc("spoolraft_spool_failed_groups", "Ordered groups of a spool that are blocked by a failed message.", "spool")
	descSpoolDeadLetters  = desc("spoolraft_spool_dead_letters", "Messages in the queues of a spool that another queue names as its dead-letter queue.", "spool")
	descSpoolStuck        = desc("spoolraft_spool_stuck_dead_letters", "Failed messages of a spool that cannot move because their dead-letter queue is missing or draining.", "spool")
	descSpoolExpired      = desc("spoolraft_spool_expired_messages", "Messages that have expired in the existing queues of a spool, by outcome: deleted or dead_lettered. It falls when a queue is deleted.", "spool", "outcome")
	descSpoolBlocked      = desc("spoolraft_spool_blocked_seconds", "The maximum of spoolraft_queue_blocked_seconds over all queues of a spool.", "spool")
	descSpoolBlockedRatio = desc("spoolraft_spool_blocked_retention_ratio", "The largest fraction of its queue's retention that a message of a spool has spent blocked in its ordered group. A queue without a retention counts as 0.", "spool")

	descDepth        = desc("spoolraft_queue_messages", "Messages in a queue, by state. Every node reports the same value, so do not sum over nodes.", "spool", "queue", "state")
	descOldest       = desc("spoolraft_queue_oldest_message_age_seconds", "The age of a queue's oldest message in any state.", "spool", "queue")
	descWaiting      = desc("spoolraft_queue_waiting_seconds", "The longest time that a deliverable message of a queue has waited for a consumer, or 0. Failed, delayed, leased and blocked messages do not count.", "spool", "queue")
	descUnacked      = desc("spoolraft_queue_unacked_seconds", "How long a queue has kept delivering without an ack, or 0.", "spool", "queue")
	descKeys         = desc("spoolraft_queue_dedup_keys", "Deduplication keys that a queue remembers.", "spool", "queue")
	descPaused       = desc("spoolraft_queue_paused", "1 while a queue is paused.", "spool", "queue")
	descNacked       = desc("spoolraft_queue_nacked_total", "Nacks since a queue was created.", "spool", "queue")
	descSent         = desc("spoolraft_queue_sent_total", "Messages sent or moved to a queue since it was created, without duplicates.", "spool", "queue")
	descReplaced     = desc("spoolraft_queue_replaced_total", "Messages that newer ones of their group replaced since a queue was created.", "spool", "queue")
	descAcked        = desc("spoolraft_queue_acked_total", "Acks since a queue was created.", "spool", "queue")
	descExpired      = desc("spoolraft_queue_expired_total", "Messages that expired since a queue was created, by outcome: deleted or dead_lettered.", "spool", "queue", "outcome")
	descBlocked      = desc("spoolraft_queue_blocked_seconds", "The longest time that a visible message has waited behind another of its ordered group, or 0 if a deliverable message has waited as long. It is absent without groups.", "spool", "queue")
	descBlockedPart  = desc("spoolraft_queue_blocked_retention_ratio", "The fraction of a queue's retention that spoolraft_queue_blocked_seconds has reached, or 0 without a retention. It is absent without groups.", "spool", "queue")
	descDeadLetters  = desc("spoolraft_queue_dead_letters", "Messages in a queue that another queue names as its dead-letter queue. It is absent for other queues.", "spool", "queue")
	descConsumers    = desc("spoolraft_queue_waiting_receives", "Long polls that are waiting for a queue at all nodes. Only the leader reports it.", "spool", "queue")
	descDemand       = desc("spoolraft_queue_demand_messages", "Messages of a queue that are leased or that more consumers could lease now. Only the leader reports it.", "spool", "queue")
	descLastReceive  = desc("spoolraft_queue_last_receive_timestamp_seconds", "The Unix time of a queue's last delivery. It is absent before the first.", "spool", "queue")
	descGroups       = desc("spoolraft_queue_groups", "Ordered groups of a queue, by the state of their first message: ready, failed, or busy (leased or delayed). It is absent without groups.", "spool", "queue", "state")
	descDeadLettered = desc("spoolraft_queue_dead_lettered_total", "Messages moved from a queue to its dead-letter queue since it was created.", "spool", "queue")
	descStuck        = desc("spoolraft_queue_stuck_dead_letters", "Failed messages of a queue that cannot move because its dead-letter queue is missing or draining.", "spool", "queue")
	descTenants      = desc("spoolraft_queue_tenants", "Named tenants that have messages in a queue. It is absent if there are none.", "spool", "queue")
	descQuietWaiting = desc("spoolraft_queue_quiet_waiting_seconds", "The longest time that a tenant below its limit has waited for its turn, or 0. It is absent without named tenants.", "spool", "queue")
	descOmitted      = desc("spoolraft_queues_omitted", "Queues that have no metrics of their own.")

	descHolderBytes = desc("spoolraft_full_holder_bytes", "What one of the ten largest queues, topics or channels that a full cluster rejects takes of a resource: memory, disk or keys. It is absent otherwise.", "resource", "spool", "queue", "topic", "channel")
	descHolderItems = desc("spoolraft_full_holder_items", "The messages, results and keys of a holder in spoolraft_full_holder_bytes.", "resource", "spool", "queue", "topic", "channel", "item")

	queueDescs = []*prometheus.Desc{
		descSpoolDepth, descSpoolWaiting, descSpoolUsed, descSpoolFailedGroups, descSpoolDeadLetters, descSpoolStuck,
		descSpoolExpired, descSpoolBlocked, descSpoolBlockedRatio, descSent, descAcked, descReplaced, descExpired, descBlocked,
		descDepth, descOldest, descWaiting, descKeys, descPaused, descNacked, descConsumers, descLastReceive, descGroups, descDeadLettered, descStuck, descOmitted,
		descTenants, descQuietWaiting, descDemand, descSpoolUnacked, descUnacked, descBlockedPart, descDeadLetters, descHolderBytes, descHolderItems,
	}
)

// maxQueuesReported limits how many queues have their own metrics, which bounds the number of time series.
// Alerts fall back on the spool metrics, which cover every queue.
const maxQueuesReported = 1000

// queueSample holds the values that are reported for one queue in a metrics scrape.
type queueSample struct {
	saved            fsm.SavedQueue
	number           uint64
	spool, name      string
	stats            fsm.Stats
	paused, draining bool
	waitingMs        int64 // how long the next message to deliver has waited
	blockedMs        int64 // how long a message has waited behind another of its ordered group
	retentionMs      int64
	coalesces        bool
	deadLetterQueue  string // the name of this queue's dead-letter queue
	holdsDeadLetters bool   // another queue names this one as its dead-letter queue
	stuck            uint64 // failed messages whose dead-letter queue is missing or draining
}

// blockedRatio returns the fraction of the retention for which a message has been blocked, or 0 without a retention.
func (q *queueSample) blockedRatio() float64 {
	if q.retentionMs == 0 {
		return 0
	}
	return float64(q.blockedMs) / float64(q.retentionMs)
}

// spoolSample is the sum over a spool's queues.
type spoolSample struct {
	fsm.SpoolRecord
	stats                                 fsm.Stats
	queues, schedules, deadLetters, stuck uint64
	waitingMs, blockedMs                  int64   // the maximum of each over the spool's queues
	blockedRatio                          float64 // the maximum of blockedMs / retentionMs over the spool's queues
}

// series receives the metrics of one scrape.
type series chan<- prometheus.Metric

func (ch series) gauge(d *prometheus.Desc, v float64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (ch series) counter(d *prometheus.Desc, v uint64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

func (c stateCollector) queues(nowMs int64, ch series) {
	image := c.n.replica.ImageNow()
	queues, topics := sampleQueues(image, nowMs), sampleTopics(image, nowMs)
	ch.gauge(descKeyTrend, image.ProjectedKeyBytes(nowMs))
	spools := sumBySpool(image, queues)
	for _, t := range topics {
		spools[t.spool].stats.DedupKeys += t.DedupKeys
	}
	for _, s := range spools {
		s.report(ch)
	}
	reportHolders(c.n.capacity.Shortages(), ch)
	reportTopics(topics, maxTopicsReported, ch)
	reportSubscribers(topics, queues, spools, c.n.capacity.Resources(), image.PayloadSizes(), ch)
	shown, leads := selectQueues(queues, maxQueuesReported), c.n.raft.Serving()
	for _, q := range shown {
		q.report(nowMs, ch)
		if leads {
			ch.gauge(descConsumers, float64(c.n.waits.Count(q.spool, q.name)), q.spool, q.name)
			demand := q.stats.Pending
			if !spools[q.spool].Suspended {
				demand += q.saved.Leasable(nowMs)
			}
			ch.gauge(descDemand, float64(demand), q.spool, q.name)
		}
	}
	ch.gauge(descOmitted, float64(len(queues)-len(shown)))
}

func sampleQueues(image *fsm.Image, nowMs int64) []*queueSample {
	var queues []*queueSample
	named := make(map[[2]string]*queueSample)
	for q := range image.Queues() {
		r := q.Summary()
		s := &queueSample{
			saved: q, number: r.Number, spool: r.Spool, name: r.Name, stats: q.Stats(nowMs), retentionMs: q.RetentionMs(),
			paused: r.Settings.Paused, draining: r.State == fsm.QueueDraining, deadLetterQueue: r.Settings.DeadLetterQueue,
			coalesces: r.Settings.Coalesce != 0,
		}
		if since := waitingSince(q, nowMs); since != 0 {
			s.waitingMs = nowMs - since
		}
		if since, ok := q.BlockedSinceMs(); ok {
			s.blockedMs = max(0, nowMs-since)
		}
		queues = append(queues, s)
		named[[2]string{s.spool, s.name}] = s
	}
	for _, q := range queues {
		if q.deadLetterQueue == "" {
			continue
		}
		target := named[[2]string{q.spool, q.deadLetterQueue}]
		if target != nil {
			target.holdsDeadLetters = true
		}
		if target == nil || target.draining {
			q.stuck = q.stats.Failed
		}
	}
	return queues
}

func sumBySpool(image *fsm.Image, queues []*queueSample) map[string]*spoolSample {
	spools := make(map[string]*spoolSample)
	schedules := image.ScheduleCounts()
	for s := range image.Spools() {
		spools[s.Name] = &spoolSample{SpoolRecord: s, schedules: uint64(schedules[s.Name])}
	}
	for _, q := range queues {
		s := spools[q.spool]
		s.stats.Add(&q.stats)
		s.queues++
		s.stuck += q.stuck
		s.waitingMs, s.blockedMs = max(s.waitingMs, q.waitingMs), max(s.blockedMs, q.blockedMs)
		s.blockedRatio = max(s.blockedRatio, q.blockedRatio())
		if q.holdsDeadLetters {
			s.deadLetters += q.stats.Total
		}
	}
	return spools
}

func (s *spoolSample) report(ch series) {
	perState(&s.stats, func(state string, messages uint64) { ch.gauge(descSpoolDepth, float64(messages), s.Name, state) })
	ch.gauge(descSpoolWaiting, float64(s.waitingMs)/1000, s.Name)
	ch.gauge(descSpoolUnacked, float64(s.stats.UnackedMs)/1000, s.Name)
	ch.gauge(descSpoolFailedGroups, float64(s.stats.FailedGroups), s.Name)
	ch.gauge(descSpoolBlocked, float64(s.blockedMs)/1000, s.Name)
	ch.gauge(descSpoolBlockedRatio, s.blockedRatio, s.Name)
	perExpiry(&s.stats.Totals, func(outcome string, messages uint64) { ch.gauge(descSpoolExpired, float64(messages), s.Name, outcome) })
	ch.gauge(descSpoolDeadLetters, float64(s.deadLetters), s.Name)
	ch.gauge(descSpoolStuck, float64(s.stuck), s.Name)
	for _, of := range []struct {
		name      string
		used, cap uint64
	}{
		{"messages", s.stats.Total + s.stats.Finished, s.Quotas.MaxMessages},
		{"data_bytes", s.stats.DataBytes + s.stats.OutputBytes, s.Quotas.MaxDataBytes},
		{"dedup_keys", s.stats.DedupKeys, s.Quotas.MaxDedupKeys},
		{"queues", s.queues, s.Quotas.MaxQueues},
		{"schedules", s.schedules, s.Quotas.MaxSchedules},
	} {
		if of.cap > 0 {
			ch.gauge(descSpoolUsed, float64(of.used)/float64(of.cap), s.Name, of.name)
		}
	}
}

func (q *queueSample) report(nowMs int64, ch series) {
	s := &q.stats
	perState(s, func(state string, messages uint64) { ch.gauge(descDepth, float64(messages), q.spool, q.name, state) })
	var paused float64
	if q.paused {
		paused = 1
	}
	ch.gauge(descOldest, secondsSince(s.OldestMs, nowMs), q.spool, q.name)
	ch.gauge(descWaiting, float64(q.waitingMs)/1000, q.spool, q.name)
	ch.gauge(descUnacked, float64(s.UnackedMs)/1000, q.spool, q.name)
	ch.gauge(descKeys, float64(s.DedupKeys), q.spool, q.name)
	ch.gauge(descPaused, paused, q.spool, q.name)
	ch.counter(descSent, s.Totals.Added, q.spool, q.name)
	ch.counter(descAcked, s.Totals.Acked, q.spool, q.name)
	perExpiry(&s.Totals, func(outcome string, messages uint64) { ch.counter(descExpired, messages, q.spool, q.name, outcome) })
	ch.counter(descNacked, s.Totals.Nacked, q.spool, q.name)
	if q.coalesces {
		ch.counter(descReplaced, s.Totals.Replaced, q.spool, q.name)
	}
	if s.LastReceiveMs != 0 {
		ch.gauge(descLastReceive, float64(s.LastReceiveMs)/1000, q.spool, q.name)
	}
	if s.Groups > 0 {
		ch.gauge(descGroups, float64(s.ReadyGroups), q.spool, q.name, "ready")
		ch.gauge(descGroups, float64(s.FailedGroups), q.spool, q.name, "failed")
		ch.gauge(descGroups, float64(s.Groups-s.ReadyGroups-s.FailedGroups), q.spool, q.name, "busy")
		ch.gauge(descBlocked, float64(q.blockedMs)/1000, q.spool, q.name)
		ch.gauge(descBlockedPart, q.blockedRatio(), q.spool, q.name)
	}
	if q.holdsDeadLetters {
		ch.gauge(descDeadLetters, float64(s.Total), q.spool, q.name)
	}
	if s.Tenants > 0 {
		ch.gauge(descTenants, float64(s.Tenants), q.spool, q.name)
		ch.gauge(descQuietWaiting, secondsSince(s.QuietSinceMs, nowMs), q.spool, q.name)
	}
	if q.deadLetterQueue != "" {
		ch.counter(descDeadLettered, s.Totals.DeadLettered, q.spool, q.name)
		ch.gauge(descStuck, float64(q.stuck), q.spool, q.name)
	}
}

// secondsSince returns the seconds from the timestamp ms to nowMs, or 0 if ms is 0.
func secondsSince(ms, nowMs int64) float64 {
	if ms <= 0 {
		return 0
	}
	return max(0, float64(nowMs-ms)/1000)
}

func perState(s *fsm.Stats, yield func(state string, messages uint64)) {
	yield("delayed", s.Delayed)
	yield("visible", s.Visible)
	yield("pending", s.Pending)
	yield("failed", s.Failed)
}

func perExpiry(t *fsm.Totals, yield func(outcome string, messages uint64)) {
	yield("deleted", t.Expired)
	yield("dead_lettered", t.FailedByExpiry)
}

// selectQueues returns at most n queues. If there are more, it picks a third by the number of failed
// messages, a third by the total number of messages, and a third by the age of the oldest message.
func selectQueues(queues []*queueSample, n int) []*queueSample {
	if len(queues) <= n {
		return queues
	}
	for i, rank := range []func(s *fsm.Stats) uint64{
		func(s *fsm.Stats) uint64 { return s.Failed },
		func(s *fsm.Stats) uint64 { return s.Total },
		func(s *fsm.Stats) uint64 { return -uint64(s.OldestMs) }, // Negating ranks the oldest first. An empty queue has OldestMs 0, and ranks last.
	} {
		slices.SortFunc(queues[i*n/3:], func(a, b *queueSample) int {
			return cmp.Or(cmp.Compare(rank(&b.stats), rank(&a.stats)), cmp.Compare(a.number, b.number))
		})
	}
	return queues[:n]
}

// reportHolders reports the largest holders of each full resource.
func reportHolders(shortages []capacity.Shortage, ch series) {
	for _, s := range shortages {
		for _, h := range s.Largest {
			name := map[string]string{h.Kind: h.Name}
			labels := []string{string(s.Resource), h.Spool, name[fsm.HolderQueue], name[fsm.HolderTopic], name[fsm.HolderChannel]}
			ch.gauge(descHolderBytes, float64(s.Resource.Of(&h)), labels...)
			for item, count := range map[string]uint64{"messages": h.Messages, "results": h.Results, "keys": h.Keys} {
				ch.gauge(descHolderItems, float64(count), slices.Concat(labels, []string{item})...)
			}
		}
	}
}
