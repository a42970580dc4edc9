package schedule

import (
	"cmp"
	"slices"
)

// startsNow reports whether the start is ahead, or has only just passed. Such a start ticks, because an application that
// means "now" names such a time.
func (d *document) startsNow(now int64) bool { return d.StartAt.Unix() >= now-graceSeconds }

// created completes the document of a new schedule.
func (d document) created(nowMs int64, setBack bool) document {
	switch {
	case d.startsNow(nowMs / 1000):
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
	lastDue := slices.Max(append([]int64{was.LastTick, d.Dropped}, d.Owed...))
	d.dropOwedBeyondEnd()

	since := now
	d.RunningSince = 0
	if d.Cron != s.Cron {
		d.RanThrough = 0
	}
	if shift := was.zoneShift(d.Timing, now); shift != 0 {
		// The new zone does not repeat a local time that has ticked, and makes up for those that the old one had yet to reach.
		d.RanThrough = was.ranThrough(lastDue) + shift
		d.RunningSince = cmp.Or(was.RunningSince, was.SinceMs/1000)
		since = max(now+shift, d.RunningSince)
	}
	if !d.StartAt.Equal(s.StartAt) && d.startsNow(now) {
		since = d.StartAt.Unix() - 1
	}
	d.SinceMs = nowMs
	if since < now {
		d.SinceMs = min(nowMs, max(since, lastDue)*1000)
	}
	return d
}

// dropOwedBeyondEnd drops the due ticks that a backdated end excludes.
func (d *document) dropOwedBeyondEnd() {
	if !d.EndAt.IsZero() {
		kept, _ := slices.BinarySearch(d.Owed, d.EndAt.Unix())
		d.DroppedCount += int64(len(d.Owed) - kept)
		d.Owed = d.Owed[:kept]
	}
}

// ranThrough returns the time at which the schedule's zone has the local time of its last due tick. That tick may be of
// a former zone.
func (s *Schedule) ranThrough(lastDue int64) int64 {
	if lastDue > s.RanThrough && s.clock.ticksAt(lastDue) {
		return lastDue
	}
	return s.RanThrough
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
