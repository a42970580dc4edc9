package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// timed pairs the number of a message or a queue with a time.
type timed struct {
	atMs   int64
	number uint64
}

func lessTimed(a, b timed) bool {
	if a.atMs != b.atMs {
		return a.atMs < b.atMs
	}
	return a.number < b.number
}

// timeline is a set of messages ordered by a time, and then by number.
type timeline struct {
	table.Table[[2]uint64, struct{}]
}

func newTimeline(epoch uint64) timeline { return timeline{table.New[[2]uint64, struct{}](epoch)} }

func (t *timeline) fork(epoch uint64) timeline { return timeline{t.Table.Fork(epoch)} }

func timedAt(k table.Key, ok bool) (timed, bool) { return timed{int64(k.First), k.Second}, ok }

// Set adds a message.
func (t *timeline) Set(x timed) { t.Table.Set(&[2]uint64{uint64(x.atMs), x.number}, struct{}{}) }

// Delete removes a message.
func (t *timeline) Delete(x timed) { t.Remove(table.Key{First: uint64(x.atMs), Second: x.number}) }

// Min returns the earliest message.
func (t *timeline) Min() (timed, bool) { return timedAt(t.MinKey()) }

// Max returns the latest message.
func (t *timeline) Max() (timed, bool) { return timedAt(t.MaxKey()) }

// dueBy counts the messages whose time is not after nowMs.
func (t *timeline) dueBy(nowMs int64) int { return t.Rank(table.Key{First: uint64(nowMs) + 1}) }
