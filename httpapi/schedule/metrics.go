package schedule

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/zones"
)

// maxNamed limits the schedules that have series of their own.
const maxNamed = 1000

var (
	descTicks = prometheus.NewDesc("spoolraft_schedule_ticks_total",
		"Ticks that this node sent or dropped while it led. A failover can leave a tick uncounted.", []string{"spool", "schedule", "outcome"}, nil)
	descBlocked = prometheus.NewDesc("spoolraft_schedule_blocked",
		"1 if this node leads and the schedule cannot store its message.", []string{"spool", "schedule"}, nil)
	descLastTick = prometheus.NewDesc("spoolraft_schedule_last_tick_timestamp_seconds",
		"The Unix time of the last tick that was stored, or 0 before the first.", []string{"spool", "schedule"}, nil)
)

// labels identify a series. Without a schedule, it covers those of the spool that are deleted or have no series of
// their own. Without a spool, it covers the deleted spools.
type labels struct{ spool, schedule string }

type tally struct {
	sent, dropped int64
	unreported    int64 // the dropped ticks that no scrape has seen
}

// blockage is why a schedule of a spool cannot store its message.
type blockage struct{ spool, cause string }

// metrics is what a runner reports. It is safe for concurrent use.
type metrics struct {
	node Node

	mu      sync.Mutex
	named   map[string]bool // for each spool, whether its schedules have series of their own
	ticks   map[labels]tally
	blocked map[string]blockage // by the schedule's id
}

// Collectors returns the runner's metrics.
func (r *Runner) Collectors() []prometheus.Collector {
	rules := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "spoolraft_time_zone_rules_info", Help: "Always 1. The label names the release of the time zone database that this node uses.",
		ConstLabels: prometheus.Labels{"version": zones.Current().Version},
	}, func() float64 { return 1 })
	return []prometheus.Collector{r.metrics, rules}
}

// chooseNamed gives series to the schedules of the smallest spools, as long as all of a spool's fit.
func (m *metrics) chooseNamed() {
	counts := m.node.ScheduleCounts()
	bySize := func(a, b string) int { return cmp.Or(cmp.Compare(counts[a], counts[b]), cmp.Compare(a, b)) }
	named := make(map[string]bool, len(counts))
	total := 0
	for _, spool := range slices.SortedFunc(maps.Keys(counts), bySize) {
		total += counts[spool]
		named[spool] = total <= maxNamed
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.named = named
}

func (m *metrics) count(l labels, sent, dropped int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(l, sent, dropped)
}

func (m *metrics) add(l labels, sent, dropped int64) {
	switch named, exists := m.named[l.spool]; {
	case !exists:
		l = labels{}
	case !named:
		l.schedule = ""
	}
	was := m.ticks[l]
	m.ticks[l] = tally{sent: was.sent + sent, dropped: was.dropped + dropped, unreported: was.unreported + dropped}
}

// end removes a series, and passes its unreported drops on to the series that covers it from now on.
func (m *metrics) end(l labels) {
	unreported := m.ticks[l].unreported
	delete(m.ticks, l)
	if unreported > 0 {
		m.add(labels{spool: l.spool}, 0, unreported)
	}
}

// forget removes what is known of a deleted schedule.
func (m *metrics) forget(s *Schedule) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end(labels{s.Spool, s.Name})
	delete(m.blocked, s.id)
}

// setCause records why a schedule is blocked, or "" if it is not. It reports whether that is news.
func (m *metrics) setCause(s *Schedule, cause string) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed = m.blocked[s.id].cause != cause
	if cause == "" {
		delete(m.blocked, s.id)
	} else {
		m.blocked[s.id] = blockage{s.Spool, cause}
	}
	return changed
}

func (m *metrics) countBlocked() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.blocked)
}

func (m *metrics) clearBlocked() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.blocked = map[string]blockage{}
}

// Describe implements [prometheus.Collector].
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descTicks
	ch <- descBlocked
	ch <- descLastTick
}

// Collect implements [prometheus.Collector].
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	for l, s := range m.sample() {
		ch <- prometheus.MustNewConstMetric(descTicks, prometheus.CounterValue, float64(s.sent), l.spool, l.schedule, "sent")
		ch <- prometheus.MustNewConstMetric(descTicks, prometheus.CounterValue, float64(s.dropped), l.spool, l.schedule, "dropped")
		ch <- prometheus.MustNewConstMetric(descBlocked, prometheus.GaugeValue, float64(s.blocked), l.spool, l.schedule)
		if l.schedule != "" {
			ch <- prometheus.MustNewConstMetric(descLastTick, prometheus.GaugeValue, float64(s.lastTick), l.spool, l.schedule)
		}
	}
}

type sample struct{ sent, dropped, blocked, lastTick int64 }

// sample returns the values of all series, and ends those of deleted schedules and spools.
func (m *metrics) sample() map[labels]sample {
	m.chooseNamed()
	m.mu.Lock()
	defer m.mu.Unlock()
	samples := map[labels]sample{}
	for spool, named := range m.named {
		if !named {
			samples[labels{spool: spool}] = sample{}
			continue
		}
		for name, lastTick := range m.lastTicks(spool) {
			samples[labels{spool, name}] = sample{lastTick: lastTick}
		}
	}
	for _, l := range slices.Collect(maps.Keys(m.ticks)) {
		_, continues := samples[l]
		_, spoolExists := m.named[l.spool]
		if coversDeleted := l.schedule == "" && (spoolExists || l.spool == ""); !continues && !coversDeleted {
			m.end(l)
		}
	}
	for l, t := range m.ticks {
		samples[l] = sample{sent: t.sent, dropped: t.dropped, lastTick: samples[l].lastTick}
		m.ticks[l] = tally{sent: t.sent, dropped: t.dropped}
	}
	for id, b := range m.blocked {
		l := labels{spool: b.spool}
		if m.named[b.spool] {
			l.schedule = strings.TrimPrefix(id, fsm.ScheduleID(b.spool, ""))
		}
		if s, exists := samples[l]; exists {
			s.blocked = 1
			samples[l] = s
		}
	}
	return samples
}

// lastTicks returns the last tick of each of a spool's schedules, by name.
func (m *metrics) lastTicks(spool string) map[string]int64 {
	const pageSize = 32 // A page that runs into the next spool wastes the rest.
	ticks := map[string]int64{}
	prefix := fsm.ScheduleID(spool, "")
	for after := prefix; len(ticks) < maxNamed; {
		page := m.node.Schedules(fsm.Query{Kind: fsm.QueryDocuments, After: after, Limit: pageSize})
		for _, d := range page {
			name, inSpool := strings.CutPrefix(d.Name, prefix)
			if !inSpool {
				return ticks
			}
			ticks[name] = d.LastTick
			after = d.Name
		}
		if len(page) < pageSize {
			break
		}
	}
	return ticks
}
