package cluster

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/fsm"
)

var (
	descSpoolDepth   = desc("spool_messages", "Messages in a spool, by state. Every node tells the same ones: do not add them up.", "spool", "state")
	descSpoolWaiting = desc("spool_waiting_seconds", "For how long a message of a spool could have been received, at most; 0: none can be.", "spool")
	descSpoolUsed    = desc("spool_used_ratio", "How much of a cap of a spool is used, 1 for all; absent without a cap.", "spool", "cap")

	descDepth   = desc("queue_messages", "Messages in a queue, by state. Every node tells the same ones: do not add them up.", "spool", "queue", "state")
	descOldest  = desc("queue_oldest_message_age_seconds", "Age of the oldest message of a queue.", "spool", "queue")
	descKeys    = desc("queue_dedup_keys", "Keys that a queue remembers.", "spool", "queue")
	descPaused  = desc("queue_paused", "1 while a queue is paused, and delivers nothing.", "spool", "queue")
	descOmitted = desc("queues_omitted", "Queues beyond the 1,000 that are reported one by one: those with the most failed messages, the most messages, and the oldest.")

	queueDescs = []*prometheus.Desc{descSpoolDepth, descSpoolWaiting, descSpoolUsed, descDepth, descOldest, descKeys, descPaused, descOmitted}
)

// maxQueuesReported bounds the series that a cluster with many queues makes.
const maxQueuesReported = 1000

// queueSample is a queue at the moment of a scrape.
type queueSample struct {
	number      uint64
	spool, name string
	stats       fsm.Stats
	paused      bool
}

// spoolSample is the sum over a spool's queues.
type spoolSample struct {
	fsm.SpoolRecord
	stats     fsm.Stats
	queues    uint64
	waitingMs int64 // of the message that has waited longest
}

func (c stateCollector) queues(nowMs int64, gauge func(*prometheus.Desc, float64, ...string), flag func(*prometheus.Desc, bool, ...string)) {
	image := c.n.replica.imageNow()
	var spools []*spoolSample
	named := make(map[string]*spoolSample)
	for s := range image.Spools() {
		spools = append(spools, &spoolSample{SpoolRecord: s})
		named[s.Name] = spools[len(spools)-1]
	}
	var queues []*queueSample
	for q := range image.Queues() {
		r, stats := q.Record(), q.Stats(nowMs)
		queues = append(queues, &queueSample{r.Number, r.Spool, r.Name, stats, r.Settings.Paused})
		s := named[r.Spool]
		s.stats.Add(&stats)
		s.queues++
		if since, ok := q.FirstVisibleMs(); ok {
			s.waitingMs = max(s.waitingMs, nowMs-since)
		}
	}
	for _, s := range spools {
		perState(&s.stats, func(state string, messages uint64) { gauge(descSpoolDepth, float64(messages), s.Name, state) })
		gauge(descSpoolWaiting, float64(s.waitingMs)/1000, s.Name)
		for _, of := range []struct {
			name      string
			used, cap uint64
		}{
			{"messages", s.stats.Total, s.Caps.MaxMessages},
			{"data_bytes", s.stats.DataBytes, s.Caps.MaxDataBytes},
			{"dedup_keys", s.stats.DedupKeys, s.Caps.MaxDedupKeys},
			{"queues", s.queues, s.Caps.MaxQueues},
		} {
			if of.cap > 0 {
				gauge(descSpoolUsed, float64(of.used)/float64(of.cap), s.Name, of.name)
			}
		}
	}
	shown := mostTelling(queues, maxQueuesReported)
	for _, q := range shown {
		perState(&q.stats, func(state string, messages uint64) { gauge(descDepth, float64(messages), q.spool, q.name, state) })
		gauge(descKeys, float64(q.stats.DedupKeys), q.spool, q.name)
		flag(descPaused, q.paused, q.spool, q.name)
		age := 0.0
		if q.stats.OldestMs > 0 {
			age = max(0, float64(nowMs-q.stats.OldestMs)/1000)
		}
		gauge(descOldest, age, q.spool, q.name)
	}
	gauge(descOmitted, float64(len(queues)-len(shown)))
}

func perState(s *fsm.Stats, yield func(state string, messages uint64)) {
	yield("delayed", s.Delayed)
	yield("visible", s.Visible)
	yield("pending", s.Pending)
	yield("failed", s.Failed)
}

// mostTelling returns at most n of the queues: a third of them for their failed messages,
// the next for how many they have, and the last for how old these are.
func mostTelling(queues []*queueSample, n int) []*queueSample {
	if len(queues) <= n {
		return queues
	}
	for i, rank := range []func(s *fsm.Stats) uint64{
		func(s *fsm.Stats) uint64 { return s.Failed },
		func(s *fsm.Stats) uint64 { return s.Total },
		func(s *fsm.Stats) uint64 { return -uint64(s.OldestMs) }, // 0 for none, and least
	} {
		slices.SortFunc(queues[i*n/3:], func(a, b *queueSample) int {
			return cmp.Or(cmp.Compare(rank(&b.stats), rank(&a.stats)), cmp.Compare(a.number, b.number))
		})
	}
	return queues[:n]
}
