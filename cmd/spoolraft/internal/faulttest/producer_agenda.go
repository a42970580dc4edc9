package faulttest

import (
	"slices"
	"sync"
)

// agenda collects the results of a producer's cases. It reports them in the order of the cases, whichever finishes
// first. It is safe for concurrent use.
type agenda struct {
	report func(Result) error

	mu         sync.Mutex
	unreported []producerCase
	results    map[string]Result
	// keyMistake is why the case "drop" has repeated messages, if it has. Such a producer repeats messages under most
	// faults, which is not their own mistake.
	keyMistake string
}

func newAgenda(cases []producerCase, report func(Result) error) *agenda {
	return &agenda{report: report, unreported: slices.Clone(cases), results: make(map[string]Result)}
}

func (a *agenda) isFinished(c producerCase) bool {
	_, ok := a.results[c.name]
	return ok
}

// finish records a result, and reports those that no unfinished case precedes.
func (a *agenda) finish(r Result) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.results[r.Case] = r
	return a.reportLeading()
}

// reportRest gives up on the unfinished cases, and reports the results that were waiting for them.
func (a *agenda) reportRest() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unreported = slices.DeleteFunc(a.unreported, func(c producerCase) bool { return !a.isFinished(c) })
	return a.reportLeading()
}

func (a *agenda) reportLeading() error {
	for len(a.unreported) > 0 && a.isFinished(a.unreported[0]) {
		r := a.results[a.unreported[0].name]
		a.unreported = a.unreported[1:]
		if r.Outcome == outcomeRepeated && r.Case == caseDrop {
			a.keyMistake = r.Mistake
		}
		if r.Outcome == outcomeRepeated && a.keyMistake != "" {
			r.Mistake = a.keyMistake
		}
		if err := a.report(r); err != nil {
			return err
		}
	}
	return nil
}
