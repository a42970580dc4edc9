package bench

import (
	"runtime"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// The histograms record latencies in microseconds, up to ten minutes, with three significant digits.
const (
	lowestMicros  = 1
	highestMicros = int64(10 * time.Minute / time.Microsecond)
	digits        = 3
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(lowestMicros, highestMicros, digits)
}

// tally holds the measurements of one period.
type tally struct {
	latencies  []*hdrhistogram.Histogram // one histogram per series; the first measures whole operations, and the others their individual requests
	operations int64                     // operations that succeeded completely
	messages   int64
	failures   map[string]int64 // counts by kind of failure
}

func newTally(series int) *tally {
	t := &tally{failures: make(map[string]int64)}
	for range series {
		t.latencies = append(t.latencies, newHistogram())
	}
	return t
}

func (t *tally) add(o *tally) {
	for i, h := range o.latencies {
		t.latencies[i].Merge(h)
	}
	t.operations += o.operations
	t.messages += o.messages
	for kind, n := range o.failures {
		t.failures[kind] += n
	}
}

func (t *tally) reset() {
	for _, h := range t.latencies {
		h.Reset()
	}
	t.operations, t.messages = 0, 0
	clear(t.failures)
}

func (t *tally) failed() (n int64) {
	for _, k := range t.failures {
		n += k
	}
	return n
}

// recorder collects the clients' measurements. It is sharded so that clients rarely contend for a lock.
// The number of shards is small, so that all histograms fit in the CPU cache.
type recorder struct {
	shards []*shard
	series int
}

type shard struct {
	mu sync.Mutex
	*tally
	from time.Time // the end of the warm-up; earlier operations are ignored
}

func newRecorder(series int, from time.Time) *recorder {
	r := &recorder{series: series}
	for range 2 * runtime.GOMAXPROCS(0) {
		r.shards = append(r.shards, &shard{tally: newTally(series), from: from})
	}
	return r
}

// of returns the shard that a client records to.
func (r *recorder) of(client int) *shard { return r.shards[client%len(r.shards)] }

// collect moves all measurements since the previous call into t.
func (r *recorder) collect(t *tally) {
	for _, s := range r.shards {
		s.mu.Lock()
		t.add(s.tally)
		s.tally.reset()
		s.mu.Unlock()
	}
}

// latency records an operation's duration in the given series. start is the operation's scheduled time. If
// start is within the warm-up, the operation is ignored.
func (s *shard) latency(series int, start time.Time, took time.Duration) {
	if start.Before(s.from) {
		return
	}
	micros := min(max(took.Microseconds(), lowestMicros), highestMicros)
	s.mu.Lock()
	_ = s.latencies[series].RecordValue(micros) // The value was clamped above, so this cannot fail.
	s.mu.Unlock()
}

// success counts an operation that began at start.
func (s *shard) success(start time.Time, messages int) {
	if start.Before(s.from) {
		return
	}
	s.mu.Lock()
	s.operations++
	s.messages += int64(messages)
	s.mu.Unlock()
}

// partly records the messages that were stored by an operation that partly failed.
func (s *shard) partly(start time.Time, messages int) {
	if start.Before(s.from) {
		return
	}
	s.mu.Lock()
	s.messages += int64(messages)
	s.mu.Unlock()
}

func (s *shard) failure(start time.Time, kind string, n int) {
	if start.Before(s.from) {
		return
	}
	s.mu.Lock()
	s.failures[kind] += int64(n)
	s.mu.Unlock()
}
