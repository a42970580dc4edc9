package faulttest

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// lanes is how many cases run side by side. Each lane has its own cluster, because cases kill nodes, close ports
// and set quotas. The six outages start at once, and the other cases pass through the remaining lanes meanwhile.
const lanes = 8

// runSideBySide runs the case without faults alone, and then the others in lanes. The cases that could not be judged
// in company come last, one after another.
func (t *Producer) runSideBySide(ctx context.Context, a *agenda) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	cases := a.unfinished()
	waiting := make(chan producerCase, len(cases))
	var others sync.WaitGroup
	for number := 1; number < min(lanes, len(cases)); number++ {
		others.Go(func() {
			if err := t.withLane(ctx, number, func(lane *Producer) error { return lane.work(ctx, a, waiting) }); err != nil {
				stop(err)
			}
		})
	}
	stop(t.withLane(ctx, 0, func(lane *Producer) error {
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
		if err := lane.work(ctx, a, waiting); err != nil {
			return err
		}
		others.Wait()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return lane.runInTurn(ctx, a)
	}))
	others.Wait()
	if err := context.Cause(ctx); err != context.Canceled {
		return err
	}
	return nil
}

// work runs waiting cases until there are no more.
func (t Producer) work(ctx context.Context, a *agenda, waiting <-chan producerCase) error {
	t.crowded = true
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case c, ok := <-waiting:
			if !ok {
				return nil
			}
			if err := t.complete(ctx, a, c); err != nil && !errors.Is(err, errCrowded) {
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
