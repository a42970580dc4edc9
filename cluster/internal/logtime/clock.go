package logtime

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Clock is the source of log time, which is the time that stamps log entries. Messages, keys and leases
// expire early if log time is wrong in either direction. If it runs ahead, those that are already stored
// expire at once. If it lags, new ones get old timestamps and expire when log time catches up.
//
// Log time therefore follows the wall clocks if a quorum of the voters agrees on the time. Without such a
// quorum, log time is estimated as the last agreed time plus the time that has since elapsed on the
// monotonic clock. Log time is not trusted if no running node remembers an agreement, or if the wall
// clocks are far ahead of the estimate. While it is not trusted, the leader proposes no commands.
type Clock struct {
	read  func() time.Time
	limit time.Duration

	comparing sync.Mutex
	last      atomic.Pointer[comparison]
}

// comparison is the result of comparing the voters' clocks.
type comparison struct {
	at     time.Time     // when the clocks were compared, by the monotonic clock
	own    time.Time     // this node's wall clock at that moment
	time   time.Time     // log time at that moment
	offset time.Duration // how far the quorum's clocks are ahead of this node's, or 0 if this node's agrees with them
	basis  basis

	behind  bool     // log time may be lagging: no reachable voter's wall clock agrees with it, and at least one is ahead of it
	dispute *Dispute // set if a quorum of voters has reported the time, but their clocks disagree
}

// basis says where log time comes from.
type basis uint8

const (
	byNothing     basis = iota // this node knows of no time at which a quorum of clocks agreed, so log time is not trusted
	byElapsedTime              // log time is the time on which a quorum of clocks last agreed, plus the time elapsed since
	byQuorum                   // a quorum of clocks agrees
	byOwnClock                 // there is no other voter
)

// clockReading is what is known of one voter's time.
type clockReading struct {
	name    string
	wall    time.Time
	logTime time.Time // zero if the voter does not trust its log time, or does not report it
}

// NewClock returns a clock that is not trusted until a [Monitor] has compared it with the other voters'
// clocks. The function read returns this node's wall clock. Two clocks agree if they differ by no more
// than limit.
func NewClock(read func() time.Time, limit time.Duration) *Clock {
	c := &Clock{read: read, limit: limit}
	c.last.Store(&comparison{at: time.Now(), time: time.UnixMilli(0)})
	return c
}

// timeOfDay returns the wall clock time with its monotonic reading stripped. Otherwise, subtracting two
// such times would use the monotonic clock and hide a step of the wall clock.
func (c *Clock) timeOfDay() time.Time { return c.read().Round(0) }

// Now returns log time, whether or not it is trusted.
func (c *Clock) Now() time.Time {
	last := c.last.Load()
	if last.basis == byOwnClock {
		return c.timeOfDay()
	}
	steady := last.time.Add(time.Since(last.at))
	if now := c.timeOfDay().Add(last.offset); last.basis == byQuorum && now.Sub(steady).Abs() <= c.limit {
		return now
	}
	return steady
}

// Trusted reports whether log time, the cluster-wide clock, may be used as the timestamp of an entry. If
// the cluster has other voters and this node's wall clock steps forward, Trusted reports false until the
// voters' clocks are compared again. Such a step may mean that the host was suspended. The monotonic clock
// does not advance during a suspension, so this node's log time would then be behind.
func (c *Clock) Trusted() bool {
	switch last := c.last.Load(); last.basis {
	case byNothing:
		return false
	case byOwnClock:
		return true
	default:
		return !last.behind && c.timeOfDay().Sub(last.own)-time.Since(last.at) <= c.limit
	}
}

// TrustedMs returns log time for reporting to peers. It returns 0 while this node's log time may be wrong;
// see [Clock.Trusted].
func (c *Clock) TrustedMs() int64 {
	if !c.Trusted() {
		return 0
	}
	return c.Now().UnixMilli()
}

// Dispute returns the disagreement that the last comparison found, or nil.
func (c *Clock) Dispute() *Dispute { return c.last.Load().dispute }

// ErrClocksUnknown means that fewer than a quorum of voters have reported their time.
var ErrClocksUnknown = errors.New("the clocks of a quorum are not known yet")

// compare updates log time, the time that stamps log entries, from the clock readings of the reachable
// voters. The argument own is this node's wall clock at the moment of those readings. compare returns how
// far the time on which a quorum of the clocks agrees is from own.
func (c *Clock) compare(own time.Time, readings []clockReading, quorum int) (time.Duration, error) {
	if len(readings) < quorum {
		return 0, ErrClocksUnknown
	}
	c.comparing.Lock()
	defer c.comparing.Unlock()
	next := &comparison{at: time.Now(), own: own, time: c.Now(), basis: min(c.last.Load().basis, byElapsedTime)}
	defer c.last.Store(next)

	clocks := new(Dispute)
	for _, r := range readings {
		clocks.names, clocks.offsets = append(clocks.names, r.name), append(clocks.offsets, r.wall.Sub(own))
	}
	if offset, ok := agreement(clocks.offsets, quorum, c.limit, next.time.Sub(own)); ok {
		if offset.Abs() > c.limit {
			next.offset = offset
		}
		next.time, next.basis = own.Add(next.offset), byQuorum
		return offset, nil
	}

	for _, r := range readings {
		// If a peer's log time is ahead of ours, it stems from a more recent agreement among a quorum of the
		// clocks. Adopt it.
		if r.logTime.Sub(next.time) > c.limit {
			next.time, next.basis = r.logTime, byElapsedTime
		}
	}
	confirms := func(r clockReading) bool { return r.wall.Sub(next.time).Abs() <= c.limit }
	ahead := func(r clockReading) bool { return r.wall.After(next.time) }
	next.behind = slices.ContainsFunc(readings, ahead) && !slices.ContainsFunc(readings, confirms)
	next.dispute, clocks.blocking = clocks, next.behind || next.basis == byNothing
	return 0, clocks
}

// Dispute is the error that reports that no quorum of the voters' clocks agrees on the time.
type Dispute struct {
	names    []string
	offsets  []time.Duration // each clock's offset from this node's
	blocking bool            // whether log time is untrusted as a result
}

// Error lists the offset of each clock, and explains the effect of the disagreement and how to fix it.
func (d *Dispute) Error() string {
	clocks := make([]string, len(d.names))
	for i, name := range d.names {
		clocks[i] = fmt.Sprintf("%s %+.1f s", name, d.offsets[i].Seconds())
	}
	effect := "Log time continues from the last agreement"
	if d.blocking {
		effect = "Requests are rejected, because new messages and deduplication keys could expire early"
	}
	return fmt.Sprintf("no majority of the voters agrees on the time: the clocks differ by %s. %s. "+
		"Fix time synchronisation on these machines, or start the voters that are down", strings.Join(clocks, ", "), effect)
}

// agreement finds the largest group of offsets that differ from each other by at most limit. If that group
// is a quorum, agreement returns its median. If there are several such groups, it returns the median that
// is closest to the previous offset (before).
func agreement(offsets []time.Duration, quorum int, limit, before time.Duration) (offset time.Duration, ok bool) {
	offsets = slices.Sorted(slices.Values(offsets))
	for size := len(offsets); size >= quorum && !ok; size-- {
		for i := range len(offsets) - size + 1 {
			group := offsets[i : i+size]
			if group[size-1]-group[0] > limit {
				continue
			}
			for _, middle := range group[(size-1)/2 : size/2+1] {
				if !ok || (middle-before).Abs() < (offset-before).Abs() {
					offset, ok = middle, true
				}
			}
		}
	}
	return offset, ok
}
