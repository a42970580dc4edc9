package history

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Period is how far back a query reaches.
type Period uint8

// These are the periods.
const (
	Hour Period = 0
	Day  Period = 1
)

// resolutions has the length of each period, and the step between its samples.
var resolutions = [...]struct{ length, step time.Duration }{
	Hour: {time.Hour, 15 * time.Second},
	Day:  {24 * time.Hour, 10 * time.Minute},
}

// Step returns the time between two samples.
func (p Period) Step() time.Duration { return resolutions[p].step }

// Each periodic sample of the statistics records only the queues and spools whose counts have changed.
// These constants limit how many of them one sample records, and the others wait for a later sample. With
// these limits, the samples of the last hour and the last day together use at most about 8 MB.
const (
	maxQueueChanges = 200
	maxSpoolChanges = 50
)

// Memory holds past samples of the message counts of all queues and spools (namespaces of queues). It is
// safe for concurrent use.
type Memory struct {
	mu      sync.Mutex
	periods [len(resolutions)]past
}

type past struct {
	timesMs []int64 // the times of the samples
	queues  lines[uint64]
	spools  lines[string]
}

// New returns an empty Memory.
func New() *Memory {
	m := new(Memory)
	for p := range m.periods {
		m.periods[p].queues, m.periods[p].spools = make(lines[uint64]), make(lines[string])
	}
	return m
}

// MaxQueues is the number of queues that a query may name. It limits the response to a few megabytes,
// which is small enough to send between nodes.
const MaxQueues = 100

// Query asks for the history of a spool and of some of its queues.
type Query struct {
	Period Period
	Spool  string
	Queues []string `json:",omitempty"`
}

// Result is the response to a [Query]. Spool and the Levels of each queue are parallel to TimesMs: element
// i holds the message counts at TimesMs[i]. If a sample was missed, TimesMs omits its time.
type Result struct {
	TimesMs []int64
	Spool   []Level
	Queues  []QueuePast `json:",omitempty"`
	Whole   bool        // whether the history is complete, so that no other node can have an older sample
}

// Beyond reports whether this answer's samples start earlier than the samples of b.
func (a *Result) Beyond(b *Result) bool {
	return len(a.TimesMs) > 0 && (len(b.TimesMs) == 0 || a.TimesMs[0] < b.TimesMs[0])
}

// QueuePast is the history of a queue's statistics. The entries of Levels are zero for times before the
// queue was created.
type QueuePast struct {
	Name, UID string
	Levels    []Level
}

// Queue is a sample of one queue.
type Queue struct {
	Number  uint64
	Spool   string
	SinceMs int64 // when the queue was created
	Level
}

// due reports whether period p needs a new sample. Time is divided into intervals of length p.Step(), and
// each interval gets one sample.
func (past *past) due(p Period, nowMs int64) bool {
	n, step := len(past.timesMs), p.Step().Milliseconds()
	return n == 0 || nowMs/step > past.timesMs[n-1]/step
}

// Due reports whether it is time for a sample.
func (m *Memory) Due(nowMs int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.periods[Hour].due(Hour, nowMs)
}

// Note takes a sample of all queues.
func (m *Memory) Note(nowMs int64, queues []Queue) {
	spools := make(map[string]reading)
	for i := range queues {
		q := &queues[i]
		s, ok := spools[q.Spool]
		if !ok || q.SinceMs < s.sinceMs {
			s.sinceMs = q.SinceMs
		}
		s.add(&q.Level)
		spools[q.Spool] = s
	}
	each := func(yield func(uint64, reading) bool) {
		for i := range queues {
			if q := &queues[i]; !yield(q.Number, reading{q.SinceMs, q.Level}) {
				return
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range m.periods {
		past := &m.periods[p]
		if !past.due(Period(p), nowMs) {
			continue
		}
		fromMs := nowMs - resolutions[p].length.Milliseconds()
		past.timesMs = append(slices.DeleteFunc(past.timesMs, func(ms int64) bool { return ms < fromMs }), nowMs)
		past.queues.note(nowMs, past.timesMs[0], each, maxQueueChanges)
		past.spools.note(nowMs, past.timesMs[0], maps.All(spools), maxSpoolChanges)
	}
}

// Past returns the samples from sinceMs on, for a spool and for the queues whose numbers are given.
func (m *Memory) Past(p Period, spool string, sinceMs int64, queues []uint64) Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	past := &m.periods[p]
	first, _ := slices.BinarySearch(past.timesMs, sinceMs)
	a := Result{TimesMs: slices.Clone(past.timesMs[first:]), Whole: first > 0 || past.whole(p)}
	a.Spool = past.spools[spool].levels(a.TimesMs)
	for _, number := range queues {
		a.Queues = append(a.Queues, QueuePast{Levels: past.queues[number].levels(a.TimesMs)})
	}
	return a
}

// whole reports whether the samples cover the whole period.
func (past *past) whole(p Period) bool {
	n := len(past.timesMs)
	length := resolutions[p].length - 2*p.Step()
	return n > 0 && past.timesMs[n-1]-past.timesMs[0] >= length.Milliseconds()
}
