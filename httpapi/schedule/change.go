package schedule

import "slices"

// created completes the document of a new schedule. A start that has only just passed still ticks, because an
// application that means "now" names such a time.
func (d document) created(nowMs int64, setBack bool) document {
	switch startHasTick := d.StartAt.Unix() >= nowMs/1000-graceSeconds; {
	case startHasTick:
		d.SinceMs = min(nowMs, (d.StartAt.Unix()-1)*1000)
	case setBack:
		d.SinceMs = nowMs // The default is the log time of the change, which is in the future.
	}
	return d
}

func (d *document) ticksLike(other *document) bool {
	return d.Timing == other.Timing && d.StartAt.Equal(other.StartAt) && d.EndAt.Equal(other.EndAt) && d.Paused == other.Paused
}

// changedTo completes an edited document. A change applies from now on, so the ticks that are due stay due.
func (s Schedule) changedTo(d document, nowMs int64) document {
	d.EditedAtMs = 0
	if d.ticksLike(&s.document) {
		return d
	}
	now := nowMs / 1000
	s.Missed = d.Missed
	was := s.afterDrops(now)
	d.Dropped = was.Dropped
	d.DroppedCount = was.DroppedCount
	d.Owed = slices.Concat(was.ticksIn(was.doneThrough(), now), was.owedIn(max(now, was.doneThrough()), never))
	d.SinceMs = nowMs
	if d.Cron != s.Cron {
		d.RanThrough = 0
	}
	if shift := was.zoneShift(d.Timing, now); shift != 0 {
		// The new zone continues at the local time that the old one has reached.
		reached := max(now, was.RanThrough) + shift
		lastDue := slices.Max(append([]int64{was.LastTick, d.Dropped}, d.Owed...))
		d.RanThrough = reached
		d.SinceMs = min(nowMs, max(reached, lastDue)*1000)
	}
	return d
}

// zoneShift returns how much later a local time occurs under the given timing. It returns 0 unless only the zone differs,
// and the schedule ticks at certain hours of the day.
func (s *Schedule) zoneShift(to Timing, now int64) int64 {
	moved, err := to.compile()
	if err != nil || to.Cron != s.Cron || !s.clock.followsLocalTime() {
		return 0
	}
	return s.clock.offset(now) - moved.offset(now)
}
