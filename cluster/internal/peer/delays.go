package peer

import (
	"slices"
	"sync"
	"time"
)

// delayPeriod is the length of a sampling period. A sample affects the estimate during its own
// period and the next.
const delayPeriod = 2 * time.Second

// delays estimates the network round trip to each follower that has a [pipeline], an open stream of
// AppendEntries requests. It uses the shortest recent sample, because the longer samples include delays
// from load on either node.
type delays struct {
	mu sync.Mutex
	of map[*pipeline]shortestDelay
}

type shortestDelay struct {
	current, previous time.Duration // the shortest round trips of the last two periods
	since             time.Time
}

func (d *delays) observe(p *pipeline, roundTrip time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.of == nil {
		d.of = make(map[*pipeline]shortestDelay)
	}
	s, known := d.of[p]
	switch now := time.Now(); {
	case !known:
		s = shortestDelay{roundTrip, roundTrip, now}
	case now.Sub(s.since) > delayPeriod:
		s = shortestDelay{roundTrip, s.current, now}
	default:
		s.current = min(s.current, roundTrip)
	}
	d.of[p] = s
}

func (d *delays) forget(p *pipeline) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.of, p)
}

// RoundTrip estimates how much of a commit's latency is due to the network. A commit needs responses from
// half of the followers, so the estimate is the median round trip of the followers. It returns 0 if no
// follower has a pipeline.
func (t *Transport) RoundTrip() time.Duration {
	all := make([]time.Duration, 0, 8)
	t.delays.mu.Lock()
	for _, s := range t.delays.of {
		all = append(all, max(0, min(s.current, s.previous)))
	}
	t.delays.mu.Unlock()
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[(len(all)-1)/2]
}
