package history

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// Level holds the statistics of a queue or a spool at one time.
type Level struct {
	Total    uint64 `json:",omitempty"` // the number of messages
	Visible  uint64 `json:",omitempty"`
	Pending  uint64 `json:",omitempty"`
	Failed   uint64 `json:",omitempty"`
	Added    uint64 `json:",omitempty"` // counted since the queue was created
	Acked    uint64 `json:",omitempty"`
	OldestMs int64  `json:",omitempty"` // when the oldest message was created; 0 if there is none

	Nacked         uint64 `json:",omitempty"`
	WaitingSinceMs int64  `json:",omitempty"` // when the longest-waiting deliverable message became ready; 0 if there is none
}

func (l *Level) add(o *Level) {
	l.Total += o.Total
	l.Visible += o.Visible
	l.Pending += o.Pending
	l.Failed += o.Failed
	l.Added += o.Added
	l.Acked += o.Acked
	l.Nacked += o.Nacked
	l.OldestMs = earlier(l.OldestMs, o.OldestMs)
	l.WaitingSinceMs = earlier(l.WaitingSinceMs, o.WaitingSinceMs)
}

// earlier returns the earlier of two times, where 0 stands for none.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// line is the history of one queue or spool, with a point for each recorded change of its statistics. The
// first point holds the statistics at the start of the time span that the history covers.
type line struct {
	points []point
	seenMs int64
}

type point struct {
	atMs int64
	Level
}

func (l *line) last() *point { return &l.points[len(l.points)-1] }

// forget drops the points that are not needed to report the statistics from fromMs on. Of the points at or
// before fromMs, it keeps only the last, which holds the statistics that apply at fromMs.
func (l *line) forget(fromMs int64) {
	over := 0
	for over+1 < len(l.points) && l.points[over+1].atMs <= fromMs {
		over++
	}
	if l.points = slices.Delete(l.points, 0, over); cap(l.points) > 4*len(l.points) {
		l.points = slices.Clone(l.points)
	}
}

// levels returns the level at each of the given times.
func (l *line) levels(timesMs []int64) []Level {
	all := make([]Level, len(timesMs))
	if l == nil {
		return all
	}
	next := 0
	for i, atMs := range timesMs {
		for next < len(l.points) && l.points[next].atMs <= atMs {
			next++
		}
		if next > 0 {
			all[i] = l.points[next-1].Level
		}
	}
	return all
}

// lines holds a time series of statistics for each queue, or for each spool. A queue or spool that has
// always been empty has no entry.
type lines[K comparable] map[K]*line

// reading holds the current statistics of a queue or spool, and the time since which that queue or spool
// has existed.
type reading struct {
	sinceMs int64
	Level
}

// note records the statistics at atMs of every queue, or of every spool, and forgets the history before
// fromMs. Each has its own time series. A new series always gets its first point. Of the existing series
// whose statistics have changed, at most limit get a new point, starting with those whose last point is
// oldest.
func (ls lines[K]) note(atMs, fromMs int64, now iter.Seq2[K, reading], limit int) {
	type change struct {
		*line
		to Level
	}
	var changes []change
	for key, r := range now {
		l := ls[key]
		if l == nil {
			if r.Level == (Level{}) {
				continue
			}
			l = new(line)
			ls[key] = l
		}
		l.seenMs = atMs
		if len(l.points) == 0 || l.last().atMs < r.sinceMs {
			l.points = []point{{atMs, r.Level}}
			continue
		}
		l.forget(fromMs)
		if l.last().Level != r.Level {
			changes = append(changes, change{l, r.Level})
		}
	}
	slices.SortFunc(changes, func(a, b change) int { return cmp.Compare(a.last().atMs, b.last().atMs) })
	for _, c := range changes[:min(len(changes), limit)] {
		c.points = append(c.points, point{atMs, c.to})
	}
	maps.DeleteFunc(ls, func(_ K, l *line) bool { return l.seenMs != atMs })
}
