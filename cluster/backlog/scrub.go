package backlog

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

// The scrubber counts each payload and each read as at least this many bytes, so that its rate also
// limits the cost of very small or scattered payloads.
const (
	minPayloadCost = 64
	minReadCost    = 32 << 10
)

// Scrubber repeatedly reads every payload on disk, so that damage is found and repaired while other
// members still have good copies. Set all fields, then call [Scrubber.Run].
type Scrubber struct {
	Image    func() *fsm.Image                                       // returns the node's current state
	Next     func(dst []fsm.Stored, from fsm.MessageID) []fsm.Stored // see [fsm.Machine.NextStored]
	Rate     int64                                                   // bytes per second
	Interval time.Duration                                           // the minimum time between the starts of passes
	Counters *Counters
}

// Run scrubs until ctx ends. The first pass begins at a random position, so that the end of a large
// backlog is checked even if the node restarts often.
func (s *Scrubber) Run(ctx context.Context) {
	s.scrub(ctx, s.randomStart())
	for ctx.Err() == nil {
		begun := time.Now()
		if s.scrub(ctx, fsm.MessageID{}) {
			s.Counters.ScrubPasses.Add(1)
		}
		sleep.For(ctx, s.Interval-time.Since(begun))
	}
}

func (s *Scrubber) randomStart() (start fsm.MessageID) {
	seen := 0
	for _, extent := range s.Image().Extents() {
		if seen++; rand.IntN(seen) == 0 {
			start = extent.First
		}
	}
	return start
}

// scrub checks the stored payloads, starting at the given message id, and reports whether it reached the
// last payload. It does not retain a copy of the state (an [fsm.Image]) during the pass, because that copy
// would prevent the deletion of files whose messages have since been consumed.
func (s *Scrubber) scrub(ctx context.Context, from fsm.MessageID) bool {
	var extent []fsm.Stored
	for ctx.Err() == nil {
		if extent = s.Next(extent[:0], from); len(extent) == 0 {
			return true
		}
		bytes := s.check(extent)
		s.Counters.ScrubbedBytes.Add(bytes)
		from = extent[len(extent)-1].ID
		from.Message++
		cost := max(bytes, int64(len(extent))*minPayloadCost, minReadCost)
		clear(extent)
		sleep.For(ctx, time.Duration(float64(cost)/float64(s.Rate)*float64(time.Second)))
	}
	return false
}

// check reads the given payloads, which are all in one file, and returns the number of intact bytes that
// it read. It stops at the first bad payload, and the [Repairer] then checks the whole file.
func (s *Scrubber) check(extent []fsm.Stored) (bytes int64) {
	f, ok := extent[0].In.(*file)
	if !ok || f.unsound() {
		return 0
	}
	var reader fsm.PlaceReader // Its buffer must not outlast the check, because the scrubber mostly sleeps.
	for i := range extent {
		if _, err := reader.Check(&extent[i].Placed); err != nil {
			f.ReadFailed()
			break
		}
		bytes += int64(extent[i].Bytes)
	}
	last := &extent[len(extent)-1]
	f.evict(extent[0].At, last.At+int64(last.Bytes)-extent[0].At)
	return bytes
}
