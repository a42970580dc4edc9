package propose

import "iter"

// This file decides which calls may overtake others, and which are refused. The leader and the followers share it.

// lane is what a queue allows a command to do.
type lane uint8

const (
	laneExpress  lane = iota // It may overtake the ordinary lane.
	laneOrdinary             // It waits for its turn.
	laneClosed               // It is refused.
)

// expressPart sets aside 1/expressPart of the limiter's limit for the express lane.
const expressPart = 16

// withLanes yields the items in order, each with its kind and its lane. A call's lane depends on those that are
// queued already, so the caller must queue or refuse each item before it takes the next.
func (p *byteLimiter) withLanes(items []*Item) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		for len(items) > 0 {
			call := firstCall(items)
			items = items[len(call):]
			p.assign(call)
			for _, i := range call {
				if !yield(i) {
					return
				}
			}
		}
	}
}

// firstCall returns the leading items that belong to one call.
func firstCall(items []*Item) []*Item {
	n := 1
	for n < len(items) && !items[0].IsAlone() && items[n].call == items[0].call {
		n++
	}
	return items[:n]
}

// assign sets the kinds and lanes of one call's commands. The first command decides for the call, because a call that is
// partly accepted would learn of its refusal late. A large command never overtakes, whatever call it is part of.
func (p *byteLimiter) assign(call []*Item) {
	storedBytes := classify(call)
	shared := p.laneFor(call[0].kind, storedBytes)
	for _, i := range call {
		i.lane = shared
		if i.kind == kindLarge {
			i.lane = max(shared, laneOrdinary)
		}
	}
}

func (p *byteLimiter) laneFor(k kind, storedBytes int) lane {
	refuses := p.refuses()
	exempt := storedBytes == 0
	// A few small sends hardly delay the rest. Many would starve the large ones, and hold up the consumers.
	fitsExpressPart := !p.overloaded || p.express+storedBytes <= p.limit()/expressPart
	switch {
	case p.overtakes(k) && (exempt || fitsExpressPart):
		return laneExpress
	case exempt || !refuses:
		return laneOrdinary
	default:
		return laneClosed
	}
}

// overtakes reports whether a call of the given kind belongs in the express lane. A batch leaves that lane to small
// calls, unless it needs the lane to pass a larger kind.
func (p *byteLimiter) overtakes(k kind) bool { return k == kindSmall || k < p.kindToPass() }

// kindToPass returns the largest kind that stores something in the ordinary lane. Slow hardware counts as
// busy with the largest, so that batches keep their share of the few entries that it completes.
func (p *byteLimiter) kindToPass() kind {
	switch {
	case p.large > 0 || p.overloaded || p.limits():
		return kindLarge
	case p.open > p.express:
		return kindSendBatch
	default:
		return kindSmall
	}
}
