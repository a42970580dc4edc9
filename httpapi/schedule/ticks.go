package schedule

import (
	"math"
	"slices"
)

// never stands for the tick after a schedule's last one.
const never = math.MaxInt64

// phase returns how much later than the multiples of its interval a schedule ticks.
func (s *Schedule) phase() int64 {
	if s.EverySeconds == 0 || s.StartAt.IsZero() {
		return 0
	}
	return s.StartAt.Unix() % int64(s.EverySeconds)
}

// bounds returns the period (after, until] in which the current timing ticks.
func (s *Schedule) bounds() (after, until int64) {
	if s.Paused || s.broken != nil {
		return 0, 0
	}
	after = max(s.SinceMs/1000, s.RanThrough, s.StartAt.Unix()-1)
	if s.EndAt.IsZero() {
		return after, never
	}
	return after, s.EndAt.Unix() - 1
}

// next returns the first tick after the given time, or never.
func (s *Schedule) next(after int64) int64 {
	if i, _ := slices.BinarySearch(s.Owed, after+1); i < len(s.Owed) {
		return s.Owed[i]
	}
	from, until := s.bounds()
	from = max(from, after)
	if from >= until {
		return never
	}
	if tick := s.clock.next(from-s.phase()) + s.phase(); tick <= until {
		return tick
	}
	return never
}

// drop passes over all but the newest keep ticks in (after, until]. It returns their number and the last of them.
func (s *Schedule) drop(after, until, keep int64) (count, last int64) {
	from, end := s.bounds()
	from = max(from, after)
	end = min(end, until)
	owed := s.owedIn(after, until)
	if from < end {
		count, last = s.clock.drop(from-s.phase(), end-s.phase(), keep)
	}
	if count > 0 {
		return count + int64(len(owed)), last + s.phase()
	}
	if len(owed) == 0 {
		return 0, 0
	}
	count = int64(len(s.ticksIn(after, until))) - keep
	if count <= 0 {
		return 0, 0
	}
	return count, owed[count-1]
}

func (s *Schedule) owedIn(after, until int64) []int64 {
	return slices.DeleteFunc(slices.Clone(s.Owed), func(tick int64) bool { return tick <= after || tick > until })
}

func (s *Schedule) ticksIn(after, until int64) (ticks []int64) {
	for tick := s.next(after); tick <= until; tick = s.next(tick) {
		ticks = append(ticks, tick)
	}
	return ticks
}

// doneThrough returns the time up to which every tick was stored or dropped.
func (s *Schedule) doneThrough() int64 {
	last := max(s.LastTick, s.Dropped)
	// A tick of the former timing can be stored while a change is on its way into the log.
	if ofThisTiming := last > s.SinceMs/1000+graceSeconds; ofThisTiming {
		return max(last, s.clock.counterpart(last))
	}
	return last
}

func (s *Schedule) firstUnsent() int64 { return s.next(s.doneThrough()) }

// afterSetback returns the schedule without what it has dropped or owes in the future, which it reached while the clocks
// were ahead. The coming ticks are then sent.
func (s Schedule) afterSetback(now int64) *Schedule {
	if ahead := s.owedIn(max(s.doneThrough(), now+graceSeconds), never); len(ahead) > 0 {
		s.DroppedCount += int64(len(ahead))
		s.Owed = s.owedIn(0, now+graceSeconds)
	}
	if s.Dropped > now {
		_, s.Dropped = s.drop(s.LastTick, now-graceSeconds-1, 0)
	}
	return &s
}

// afterDrops returns the schedule with the missed ticks dropped that its policy does not keep.
func (s *Schedule) afterDrops(now int64) *Schedule {
	after := s.afterSetback(now)
	if count, last := after.drop(after.doneThrough(), now-graceSeconds-1, keptTicks[s.Missed]); count > 0 {
		after.Dropped = last
		after.DroppedCount += count
		after.Owed = after.owedIn(last, never)
	}
	return after
}

// countUnsent returns the number of due ticks that are neither stored nor dropped.
func (s *Schedule) countUnsent(now int64) int64 {
	count, _ := s.drop(s.doneThrough(), now, 0)
	return count
}

// Ended reports whether the schedule has stored or dropped its last tick.
func (s *Schedule) Ended() bool { return !s.Paused && s.broken == nil && s.firstUnsent() == never }

// NextTicks returns the first ticks after now. A paused schedule has none.
func (s *Schedule) NextTicks(now int64, count int) (ticks []int64) {
	if s.Paused {
		return nil
	}
	for tick := s.next(max(now, s.afterSetback(now).doneThrough())); tick != never && len(ticks) < count; tick = s.next(tick) {
		ticks = append(ticks, tick)
	}
	return ticks
}
