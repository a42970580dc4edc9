package history

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
)

const (
	stepMs  = 15_000
	startMs = 1_800_000_000_000 // a multiple of the sampling intervals of both Hour and Day
)

// totals returns the message count of each sample.
func totals(levels []Level) (all []uint64) {
	for _, l := range levels {
		all = append(all, l.Total)
	}
	return all
}

func queue(number uint64, spool string, sinceMs int64, total uint64) Queue {
	return Queue{number, spool, sinceMs, Level{Total: total}}
}

func TestPast(t *testing.T) {
	m := New()
	const old = startMs - 1e9
	for i, total := range []uint64{0, 5, 5, 9} {
		nowMs := startMs + int64(i)*stepMs
		if !m.Due(nowMs) {
			t.Fatalf("no sample is due at step %d", i)
		}
		queues := []Queue{queue(1, "a", old, total), queue(2, "a", old, 100), queue(3, "b", old, 7)}
		m.Note(nowMs, queues)
		if m.Due(nowMs + stepMs - 1) {
			t.Errorf("another sample is due in step %d", i)
		}
		m.Note(nowMs+1, nil) // This sample is ignored, because the current step already has one.
	}
	a := m.Past(Hour, "a", old, []uint64{1, 2, 9})
	if want := []int64{startMs, startMs + stepMs, startMs + 2*stepMs, startMs + 3*stepMs}; !slices.Equal(a.TimesMs, want) || a.Whole {
		t.Errorf("the times are %v, whole: %v", a.TimesMs, a.Whole)
	}
	for i, want := range []string{"[0 5 5 9]", "[100 100 100 100]", "[0 0 0 0]"} {
		if got := fmt.Sprint(totals(a.Queues[i].Levels)); got != want {
			t.Errorf("queue %d is %s, want %s", i, got, want)
		}
	}
	if got := fmt.Sprint(totals(a.Spool)); got != "[100 105 105 109]" {
		t.Errorf("the spool is %s", got)
	}
	if a := m.Past(Day, "b", old, nil); len(a.TimesMs) != 1 || a.Spool[0].Total != 7 {
		t.Errorf("the day is %+v", a)
	}
}

func TestSpoolHasTheSumOfNacksAndTheLongestWait(t *testing.T) {
	m := New()
	m.Note(startMs, []Queue{
		{1, "a", 1, Level{Nacked: 2, WaitingSinceMs: 70}}, {2, "a", 1, Level{Nacked: 3, WaitingSinceMs: 50}}, {3, "a", 1, Level{Nacked: 4}},
	})
	if got, want := m.Past(Hour, "a", 1, nil).Spool[0], (Level{Nacked: 9, WaitingSinceMs: 50}); got != want {
		t.Errorf("the spool is %+v, want %+v", got, want)
	}
}

// A recreated queue or spool does not show the history of its predecessor with the same name.
func TestTheSameName(t *testing.T) {
	m := New()
	m.Note(startMs, []Queue{queue(1, "a", 1, 5)})
	m.Note(startMs+stepMs, []Queue{queue(1, "a", 1, 5)})
	again := int64(startMs + stepMs + 7) // when the queue, or the whole spool, is recreated
	if a := m.Past(Hour, "a", again, []uint64{2}); len(a.TimesMs) != 0 || !a.Whole {
		t.Errorf("before the next sample the spool was %+v", a)
	}
	m.Note(startMs+2*stepMs, []Queue{queue(2, "a", again, 5)})
	a := m.Past(Hour, "a", again, []uint64{1, 2})
	if len(a.TimesMs) != 1 || a.Spool[0].Total != 5 || a.Queues[0].Levels[0].Total != 0 || a.Queues[1].Levels[0].Total != 5 {
		t.Errorf("after it, %+v", a)
	}
}

// The history covers its whole period, for both changing and idle queues, and its size stays
// bounded.
func TestLength(t *testing.T) {
	m := New()
	const steps = 2 * 24 * 240
	for i := range uint64(steps) {
		m.Note(startMs+int64(i)*stepMs, []Queue{queue(1, "a", 1, i), queue(2, "a", 1, i/1000), queue(3, "a", 1, 3)})
	}
	for period, want := range map[Period]struct{ samples, step uint64 }{Hour: {241, 1}, Day: {144, 40}} {
		a := m.Past(period, "a", 1, []uint64{1, 2, 3})
		if got := uint64(len(a.TimesMs)); got < want.samples-1 || got > want.samples+1 || !a.Whole {
			t.Errorf("period %d has %d samples, whole: %v", period, got, a.Whole)
		}
		for i, atMs := range a.TimesMs {
			step := uint64(atMs-startMs) / stepMs
			if got, want := a.Queues[0].Levels[i].Total, step; got != want {
				t.Fatalf("period %d: %d messages at step %d", period, got, step)
			}
			if got, want := a.Queues[1].Levels[i].Total, step/1000; got != want {
				t.Fatalf("period %d: %d messages at step %d of what seldom changes", period, got, step)
			}
			if got := a.Queues[2].Levels[i].Total; got != 3 {
				t.Fatalf("period %d: %d messages at step %d of what never changes", period, got, step)
			}
			if i > 0 && uint64(atMs-a.TimesMs[i-1]) != want.step*stepMs {
				t.Fatalf("period %d: sample %d is %d ms after the last", period, i, atMs-a.TimesMs[i-1])
			}
		}
		for number, l := range m.periods[period].queues {
			if cap(l.points) > 1024 || number == 3 && cap(l.points) > 4 {
				t.Errorf("period %d: queue %d takes %d points", period, number, cap(l.points))
			}
		}
	}
}

// If more queues change than one sample can record, their changes are recorded in later samples, but no
// queue is left out. The sum over all queues of the spool is always correct.
func TestManyQueues(t *testing.T) {
	m := New()
	const busy, steps = 10 * maxQueueChanges, 60
	queues := make([]Queue, busy)
	for step := range uint64(steps) {
		for i := range queues {
			queues[i] = queue(uint64(i+1), "a", 1, 1+step)
		}
		m.Note(startMs+int64(step)*stepMs, queues)
	}
	kept := 0
	for number, l := range m.periods[Hour].queues {
		kept += len(l.points)
		if late := (steps - 1) - (l.last().Total - 1); late >= busy/maxQueueChanges {
			t.Errorf("queue %d is %d steps late", number, late)
		}
	}
	if limit := busy + steps*maxQueueChanges; kept > limit {
		t.Errorf("%d points are kept, more than %d", kept, limit)
	}
	for i, l := range m.Past(Hour, "a", 1, nil).Spool {
		if want := uint64(busy * (1 + i)); l.Total != want {
			t.Fatalf("the spool had %d messages at step %d, want %d", l.Total, i, want)
		}
	}
}

// BenchmarkNote samples 10,000 queues that change constantly, and reports the memory that it
// retains. With -benchtime 5760x, it covers a day.
func BenchmarkNote(b *testing.B) {
	kept := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}
	queues, nowMs := make([]Queue, 10_000), int64(startMs)
	before, m := kept(), New()
	for b.Loop() {
		nowMs += stepMs
		for i := range queues {
			queues[i] = queue(uint64(i+1), "a", 1, uint64(nowMs))
		}
		m.Note(nowMs, queues)
	}
	b.ReportMetric(kept()-before, "MB")
	runtime.KeepAlive(m)
}
