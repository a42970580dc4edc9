package checker

import (
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// job makes the story one of the workload "results", in which the job "a" is sent and then received at 20.
func (s *story) job() (lease *history.Op) {
	s.h.Header.Workload = workload.Results
	s.send(0, 10, "a", "a", 201, "1-1")
	return s.recv(10, 20, "1-1", "a")
}

// output adds an ack with a result, or a report.
func (s *story) output(start, end int64, lease *history.Op, kind history.Kind, text string, status int) {
	s.settle(start, end, lease, kind, status).Payload = text
}

// wait adds a wait for the job "a".
func (s *story) wait(start, end int64, status history.Status) *history.Op {
	status.Job = "a"
	return s.add(history.Op{Kind: history.Wait, Status: 200, WaitSeconds: 5, Statuses: []history.Status{status}}, start, end)
}

func (s *story) cancel(start, end int64, state string) {
	s.add(history.Op{Kind: history.Cancel, Key: "a", Status: 200, Statuses: []history.Status{{Job: "a", State: state}}}, start, end)
}

func succeeded(result string) history.Status {
	return history.Status{State: history.Succeeded, Result: result}
}

func running(progress string) history.Status {
	return history.Status{State: history.Running, Progress: progress}
}

func TestResultStories(t *testing.T) {
	checkStories(t, []storyCase{
		{"running during the ack, and its result afterwards", func(s *story) {
			lease := s.job()
			s.output(20, 30, lease, history.Report, "half", 0)
			s.output(40, 60, lease, history.Ack, "r", 204)
			s.wait(50, 70, running("half"))
			s.cancel(70, 80, history.Succeeded)
			s.wait(80, 90, succeeded("r"))
		}, nil},
		{"the result of a second stage, whose ack has no response", func(s *story) {
			s.move(30, 40, s.job(), "a+", 201, "2-1")
			s.output(60, 70, s.recv(40, 50, "2-1", "a+"), history.Ack, "r", 0)
			s.wait(80, 90, running(""))
			s.wait(90, 100, succeeded("r"))
		}, nil},
		{"running after the ack", func(s *story) {
			s.output(30, 40, s.job(), history.Ack, "r", 204)
			s.wait(50, 60, running(""))
		}, []string{"results/ending-missed"}},
		{"a send-and-wait that gives up after the ack", func(s *story) {
			s.output(30, 40, s.job(), history.Ack, "r", 204)
			s.wait(50, 60, running("")).Status = 202
		}, nil},
		{"no result for an acked job", func(s *story) {
			s.output(30, 40, s.job(), history.Ack, "r", 204)
			s.wait(50, 60, succeeded(""))
		}, []string{"results/result-invented"}},
		{"the results of two acks without responses", func(s *story) {
			s.output(30, 40, s.job(), history.Ack, "r", 0)
			s.output(60, 70, s.recv(40, 50, "1-1", "a"), history.Ack, "other", 0)
			s.wait(80, 90, succeeded("r"))
			s.wait(80, 90, succeeded("other"))
		}, []string{"results/two-endings"}},
		{"cancelled and acked", func(s *story) {
			s.output(30, 40, s.job(), history.Ack, "r", 204)
			s.cancel(30, 40, history.Cancelled)
		}, []string{"results/two-endings"}},
		{"cancelled by nobody", func(s *story) {
			s.job()
			s.wait(50, 60, history.Status{State: history.Cancelled})
		}, []string{"results/job-lost"}},
		{"not found", func(s *story) {
			s.job()
			s.wait(50, 60, history.Status{Kind: "message_not_found"})
		}, []string{"results/job-lost"}},
		{"the progress of a refused report", func(s *story) {
			s.output(30, 40, s.job(), history.Report, "half", 410)
			s.wait(50, 60, running("half"))
		}, []string{"results/progress-invented"}},
		{"a report during the next receive", func(s *story) {
			s.output(40, 60, s.job(), history.Report, "half", 204)
			s.recv(30, 50, "1-1", "a")
		}, nil},
		{"a release that is repeated after the next receive", func(s *story) {
			lease := s.job()
			s.settle(20, 30, lease, history.Release, 0)
			s.recv(30, 50, "1-1", "a")
			s.settle(60, 70, lease, history.Release, 204)
		}, nil},
		{"a report after the next receive", func(s *story) {
			s.output(60, 70, s.job(), history.Report, "half", 204)
			s.recv(30, 50, "1-1", "a")
		}, []string{"results/stale-lease-works"}},
		{"a wait that ends only with its time", func(s *story) {
			s.output(30, 40, s.job(), history.Ack, "r", 204)
			s.wait(20, 5020, succeeded("r"))
		}, []string{"results/waiter-not-woken"}},
		{"a long wait after a fault", func(s *story) {
			s.h.Faults = []history.Fault{{Name: "partition", Start: ms(25), End: ms(5000)}}
			s.output(30, 40, s.job(), history.Ack, "r", 204)
			s.wait(20, 5020, succeeded("r"))
		}, nil},
	})
}
