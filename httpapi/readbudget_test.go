package httpapi

import (
	"context"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// queueWithJobs is a broker whose own state has a queue with a number of jobs.
type queueWithJobs struct {
	Broker
	jobs int
}

func (b queueWithJobs) ReadStale(context.Context, fsm.Query) (fsm.QueryResult, error) {
	return fsm.QueryResult{Jobs: make([]fsm.Job, b.jobs)}, nil
}

func TestAListingOfJobsReservesMemoryForTheJobsThatExist(t *testing.T) {
	for jobs, want := range map[int]int{0: 32, 32: 32, 100: 100, fsm.MaxJobs: fsm.MaxJobs} {
		s := &Server{broker: queueWithJobs{jobs: jobs}}
		one := s.resultBytes(fsm.Query{Kind: fsm.QueryJobs, Name: "one"})
		if got := s.resultBytes(fsm.Query{Kind: fsm.QueryJobs}) / one; got != want {
			t.Errorf("with %d jobs, a listing reserves memory for %d, want %d", jobs, got, want)
		}
	}
}
