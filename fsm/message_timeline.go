package fsm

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
type timeline struct{ table[[2]uint64, struct{}] }

func newTimeline(epoch uint64) timeline { return timeline{table[[2]uint64, struct{}]{epoch: epoch}} }

func (t *timeline) fork(epoch uint64) timeline { return timeline{t.table.fork(epoch)} }

func timedAt(k rowKey, ok bool) (timed, bool) { return timed{int64(k.first), k.second}, ok }

// Set adds a message.
func (t *timeline) Set(x timed) { t.set(&[2]uint64{uint64(x.atMs), x.number}, struct{}{}) }

// Delete removes a message.
func (t *timeline) Delete(x timed) { t.remove(rowKey{first: uint64(x.atMs), second: x.number}) }

// Min returns the earliest message.
func (t *timeline) Min() (timed, bool) { return timedAt(t.minKey()) }

// Max returns the latest message.
func (t *timeline) Max() (timed, bool) { return timedAt(t.maxKey()) }

// dueBy counts the messages whose time is not after nowMs.
func (t *timeline) dueBy(nowMs int64) int { return t.rank(rowKey{first: uint64(nowMs) + 1}) }
