package schedule

import (
	"errors"
	"fmt"
	"regexp"
	"time"
	_ "time/tzdata" // The container image has no zone files for time.LoadLocation.

	"github.com/spoolraft/spoolraft/internal/zones"
)

// Timing says when a schedule ticks. It has either Cron and TimeZone, or EverySeconds.
type Timing struct {
	Cron         string `json:"cron,omitempty"`
	TimeZone     string `json:"timeZone,omitempty"`
	EverySeconds uint32 `json:"everySeconds,omitempty"`
}

// Check returns an error that begins with the name of an invalid field, or nil.
func (t Timing) Check() error {
	_, err := t.compile()
	return err
}

// zoneName excludes the files beside a system's zones, such as localtime, which differ between nodes.
var zoneName = regexp.MustCompile(`^[A-Z][\w+-]*(/[\w+-]+)*$`)

func (t Timing) compile() (clock, error) {
	if t.EverySeconds > 0 {
		return clock{every: int64(t.EverySeconds)}, nil
	}
	c, err := parseCron(t.Cron)
	if err != nil {
		return clock{}, fmt.Errorf("cron is invalid: %w", err)
	}
	if t.TimeZone != "Local" && zoneName.MatchString(t.TimeZone) {
		if zone, err := zones.Current().Load(t.TimeZone); err == nil {
			return clock{cron: c, zone: zone}, nil
		}
	}
	return clock{}, errors.New("timeZone must be a name in the IANA time zone database, such as Europe/Berlin or UTC")
}

// clock computes the ticks of a [Timing].
type clock struct {
	every int64 // 0 for cron
	cron  *cron
	zone  *time.Location
}

// next returns the first tick that is later than after. For cron, it searches the periods in which the
// zone's offset is constant, one by one.
func (c clock) next(after int64) int64 {
	if c.every > 0 {
		return (after/c.every + 1) * c.every
	}
	for at := after + 1; ; {
		start, end := time.Unix(at, 0).In(c.zone).ZoneBounds()
		offset := c.offset(at)
		from := at + offset
		if c.cron.hours != allHours && !start.IsZero() {
			// Continue from the wall time at which the previous period ended. That includes the times that
			// the change skipped, and excludes those that it repeats.
			reached := start.Unix() + c.offset(start.Unix()-1)
			if at == start.Unix() || from < reached {
				from = reached
			}
		}
		until := end.Unix()
		if end.IsZero() {
			until = at + longestGap
		} else if until <= at { // On the last day of a leap year, ZoneBounds can return an end that has passed.
			until = at - at%day + day
		}
		if tick := max(at, c.cron.first(from, until+offset)-offset); tick < until {
			return tick
		}
		at = until
	}
}

// counterpart returns the tick that stands for the same local time as a past one. The two differ if other zone rules
// computed the past one.
func (c clock) counterpart(past int64) int64 {
	const hour = 3600
	if !c.followsLocalTime() || c.ticksAt(past) {
		return past
	}
	// A stored tick may come from the rules that Go's own LoadLocation chooses.
	if zone, err := time.LoadLocation(c.zone.String()); err == nil {
		if former := (clock{cron: c.cron, zone: zone}); former.ticksAt(past) {
			return past + former.offset(past) - c.offset(past)
		}
	}
	// Rules nearly always move by an hour, so the candidate whose distance is closest to that wins.
	best, bestMismatch := past, int64(day)
	for tick := c.next(past - day); tick < past+day; tick = c.next(tick) {
		distance := max(tick-past, past-tick)
		if mismatch := max(distance-hour, hour-distance); mismatch <= bestMismatch { // In doubt, the later one repeats nothing.
			best, bestMismatch = tick, mismatch
		}
	}
	return best
}

// followsLocalTime reports whether the clock ticks at certain hours of its zone's day.
func (c clock) followsLocalTime() bool { return c.cron != nil && c.cron.hours != allHours }

func (c clock) ticksAt(at int64) bool { return c.next(at-1) == at }

func (c clock) offset(at int64) int64 {
	_, offset := time.Unix(at, 0).In(c.zone).Zone()
	return int64(offset)
}

// drop passes over all but the newest keep ticks in (after, until]. It returns their number and the last
// of them, or 0 and after.
func (c clock) drop(after, until, keep int64) (count, last int64) {
	if c.every > 0 {
		if count = until/c.every - after/c.every - keep; count <= 0 {
			return 0, after
		}
		return count, (after/c.every + count) * c.every
	}
	var kept []int64
	last = after
	for tick := c.next(after); tick <= until; tick = c.next(tick) {
		if kept = append(kept, tick); int64(len(kept)) > keep {
			count, last, kept = count+1, kept[0], kept[1:]
		}
	}
	return count, last
}
