package faulttest

import (
	"context"
	"slices"
	"sync"
)

// lanes is how many cases run side by side. Each lane has its own cluster, because cases kill nodes, close ports
// and set quotas. The six outages start at once, and the other cases pass through the remaining lanes meanwhile.
const lanes = 8

// runSideBySide runs the case without faults alone, and then the others in lanes.
func (t *Producer) runSideBySide(ctx context.Context, a *agenda, cases []producerCase) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	waiting := make(chan producerCase, len(cases))
	var others sync.WaitGroup
	for number := 1; number < min(lanes, len(cases)); number++ {
		others.Go(func() {
			if err := t.withLane(ctx, number, func(lane *Producer) error { return lane.work(ctx, a, waiting) }); err != nil {
				stop(err)
			}
		})
	}
	err := t.withLane(ctx, 0, func(lane *Producer) error {
		if cases[0].name == caseNone {
			if err := lane.complete(ctx, a, cases[0]); err != nil {
				return err
			}
			cases = cases[1:]
		}
		for _, c := range longestFirst(cases) {
			waiting <- c
		}
		close(waiting)
		return lane.work(ctx, a, waiting)
	})
	if err != nil {
		stop(err)
	}
	others.Wait()
	if err := context.Cause(ctx); err != context.Canceled {
		return err
	}
	return nil
}

// work runs waiting cases until there are no more.
func (t *Producer) work(ctx context.Context, a *agenda, waiting <-chan producerCase) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case c, ok := <-waiting:
			if !ok {
				return nil
			}
			if err := t.complete(ctx, a, c); err != nil {
				return err
			}
		}
	}
}

func longestFirst(cases []producerCase) []producerCase {
	rank := func(c producerCase) int {
		switch c.kind {
		case lasting, killsQuorum, killsAll:
			return 0
		case slow:
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(cases), func(a, b producerCase) int { return rank(a) - rank(b) })
}
