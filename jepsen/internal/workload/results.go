package workload

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// results is the workload that sends jobs, works on them and waits for their results. A job's key is also its
// payload, to which a second stage adds [history.Forwarded].
type results struct {
	leases sync.Map // the latest [client.Token] of each message, by id

	mu   sync.Mutex
	jobs []client.Job
}

const (
	firstStage  = "first-stage"
	secondStage = "second-stage"

	// resultWaitSeconds is long enough that a busy machine cannot be mistaken for a lost wake-up.
	resultWaitSeconds = 5
	recentJobs        = 30
)

// Queues implements Workload.
func (*results) Queues() []Queue {
	s := settings(2, 1000, 24*3600)
	s.ResultRetentionSeconds = 24 * 3600
	return []Queue{{Name: firstStage, Settings: s}, {Name: secondStage, Settings: s}}
}

// Unit implements Workload. It works on any jobs until its own wait is over, even after the run.
func (w *results) Unit(_ context.Context, s *Session) {
	working, stop := context.WithCancel(requestContext())
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() {
		defer stop()
		w.submit(newResolver(s.fork(0)))
	})
	for working.Err() == nil {
		got := s.API.Recv(requestContext(), s.anywhere(), s.Client, dice.Pick(s.Dice, []string{firstStage, secondStage}), 0)
		if got.MessageID == "" {
			wait(working, shortBackoff)
		} else {
			w.work(newResolver(s), got)
		}
	}
}

// submit sends a job, sometimes cancels it, and waits for it.
func (w *results) submit(s resolver) {
	r := client.SendRequest{Queue: firstStage, Key: s.name("job"), Payload: s.name("job")}
	waitsAtOnce := s.Dice.Chance(0.3)
	sent := s.resolve(func(at client.Target) *history.Op {
		if waitsAtOnce {
			return s.API.SendAndWait(requestContext(), at, s.Client, r, resultWaitSeconds)
		}
		return s.API.Send(requestContext(), at, s.Client, r)
	})
	if sent.Outcome != history.OK {
		return
	}
	job := client.Job{Queue: firstStage, Key: r.Key, ID: sent.MessageID}
	recent := w.remember(job)
	if s.Dice.Chance(0.15) {
		s.API.Cancel(requestContext(), s.anywhere(), s.Client, job)
	}
	if s.Dice.Chance(0.5) {
		job.ID = ""
	}
	s.API.Wait(requestContext(), s.anywhere(), s.Client, []client.Job{job}, resultWaitSeconds)
	s.API.Wait(requestContext(), s.anywhere(), s.Client, recent[s.Dice.IntN(len(recent)):], 0)
}

// remember adds a job to those that Finish reads, and returns the latest ones.
func (w *results) remember(job client.Job) []client.Job {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.jobs = append(w.jobs, job)
	return w.jobs[max(len(w.jobs)-recentJobs, 0):]
}

// work handles a received message. It first tries the message's previous lease, which is stale.
func (w *results) work(s resolver, got *history.Op) {
	lease := client.LeaseOf(got)
	lease.Repeatable = true
	output := func(kind string) string { return fmt.Sprintf("%s-%d~%d", kind, got.ID, s.Dice.IntN(2000)) }
	if stale, ok := w.leases.Swap(got.MessageID, lease); ok {
		s.API.Report(requestContext(), s.anywhere(), s.Client, stale.(client.Token), output("stale-progress"))
		s.API.AckWithResult(requestContext(), s.anywhere(), s.Client, stale.(client.Token), output("stale-result"))
	}
	if s.Dice.Chance(0.5) {
		s.API.Report(requestContext(), s.anywhere(), s.Client, lease, output("progress"))
	}
	switch n := s.Dice.IntN(100); {
	case n == 0: // The lease expires.
	case n < 15:
		s.settle(client.SettleRequest{Kind: history.Release, Token: lease})
	case n < 45 && got.Queue == firstStage:
		next := client.SendRequest{Queue: secondStage, Payload: got.Payload + history.Forwarded}
		s.resolve(func(at client.Target) *history.Op {
			return s.API.AckAndSend(requestContext(), at, s.Client, lease, next)
		})
	default:
		result := output("result")
		acked := s.resolve(func(at client.Target) *history.Op {
			return s.API.AckWithResult(requestContext(), at, s.Client, lease, result)
		})
		s.API.Wait(requestContext(), s.elsewhere(acked.Node), s.Client, []client.Job{{Queue: firstStage, Key: history.JobOf(got)}}, 0)
	}
}

// Finish implements Workload. It reads the status of every job at every node.
func (w *results) Finish(_ context.Context, s *Session) {
	for jobs := range slices.Chunk(w.jobs, 1000) {
		for _, at := range s.Targets {
			newResolver(s).resolve(func(client.Target) *history.Op { return s.API.Wait(requestContext(), at, s.Client, jobs, 0) })
		}
	}
}
