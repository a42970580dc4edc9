package checker

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// hitAfterOutages returns a function that builds a test history with one power failure for each time in
// recoveredMs. A keyed send is in flight during the first failure, and the client's retry at hitMs is
// reported as a duplicate. The power returns a second after failure i begins, but the cluster stores
// nothing until recoveredMs[i]. The next failure begins right after that.
func hitAfterOutages(hitMs int64, recoveredMs ...int64) func(*story) {
	return func(s *story) {
		s.send(10, 40, "k", "p1", 0, "").Queue = "short"
		failedMs := int64(30)
		for i, atMs := range recoveredMs {
			s.h.Faults = append(s.h.Faults, history.Fault{Name: "power-all", Start: ms(failedMs), End: ms(failedMs + 1000)})
			s.send(atMs, atMs+10, fmt.Sprint("other", i), fmt.Sprint("p", i+2), 201, fmt.Sprint("1-", i+2)).Queue = "short"
			failedMs = atMs + 20
		}
		s.send(hitMs, hitMs+10, "k", "retry", 200, "1-1").Queue = "short"
		for n := range int64(len(recoveredMs) + 1) {
			atMs := hitMs + 100*(n+1)
			got := s.recv(atMs, atMs+10, fmt.Sprint("1-", n+1), fmt.Sprint("p", n+1))
			got.Queue = "short"
			s.settle(atMs+20, atMs+30, got, history.Ack, 204)
		}
	}
}

func TestKeyStories(t *testing.T) {
	checkStories(t, []storyCase{
		{"a retry is a hit", func(s *story) {
			s.send(10, 20, "k", "a", 0, "")
			s.send(30, 40, "k", "b", 200, "1-1")
			s.received(50, "1-1", "a")
			s.send(90, 95, "k", "c", 200, "1-1")
		}, nil},
		{"a key forgotten", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1")
			s.send(30, 40, "k", "b", 201, "1-2")
			s.received(50, "1-1", "a")
			s.received(90, "1-2", "b")
		}, []string{"keys/appended-twice", "linearizable/no-order"}},
		{"both unknown attempts were appended", func(s *story) {
			s.send(10, 20, "k", "a", 0, "")
			s.send(30, 40, "k", "b", 0, "")
			s.received(50, "1-1", "a")
			s.received(90, "1-2", "b")
		}, []string{"keys/appended-twice", "linearizable/no-order"}},
		{"a new message after the window", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1").Queue = "short"
			s.send(3100, 3110, "k", "b", 201, "1-2").Queue = "short"
			s.received(3200, "1-1", "a")
			s.received(3300, "1-2", "b")
			for _, o := range s.h.Ops[len(s.h.Ops)-4:] {
				o.Queue = "short"
			}
		}, nil},
		{"a hit after the window", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1").Queue = "short"
			s.send(3100, 3110, "k", "b", 200, "1-1").Queue = "short"
			s.recv(3200, 3210, "1-1", "a").Queue = "short"
			s.settle(3220, 3230, s.h.Ops[len(s.h.Ops)-1], history.Ack, 204)
		}, []string{"keys/remembered-too-long"}},
		{"a hit after a window that an outage prolonged", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1").Queue = "short"
			s.h.Faults = append(s.h.Faults, history.Fault{Name: "power-all", Start: ms(30), End: ms(2000)})
			s.send(3100, 3110, "k", "b", 200, "1-1").Queue = "short"
			s.recv(3200, 3210, "1-1", "a").Queue = "short"
			s.settle(3220, 3230, s.h.Ops[len(s.h.Ops)-1], history.Ack, 204)
		}, nil},
		{"a hit after the window, with a send before the outage", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1").Queue = "short"
			s.send(300, 310, "other", "c", 201, "1-2").Queue = "short"
			s.h.Faults = append(s.h.Faults, history.Fault{Name: "power-all", Start: ms(320), End: ms(2000)})
			s.send(3100, 3110, "k", "b", 200, "1-1").Queue = "short"
			for i, payload := range []string{"a", "c"} {
				s.recv(int64(3200+100*i), int64(3210+100*i), fmt.Sprintf("1-%d", i+1), payload).Queue = "short"
				s.settle(int64(3220+100*i), int64(3230+100*i), s.h.Ops[len(s.h.Ops)-1], history.Ack, 204)
			}
		}, []string{"keys/remembered-too-long"}},
		{"a hit in a window that began after a slow restart", hitAfterOutages(9000, 7000), nil},
		{"a hit after a window that began after a slow restart", hitAfterOutages(10100, 7000), []string{"keys/remembered-too-long"}},
		{"a hit in a window that two outages prolonged", hitAfterOutages(16000, 7000, 14000), nil},
		{"a hit after a window that two outages prolonged", hitAfterOutages(17100, 7000, 14000), []string{"keys/remembered-too-long"}},
		{"a duplicate of nothing", func(s *story) {
			s.send(10, 20, "k", "a", 0, "")
			s.send(30, 40, "k", "b", 200, "1-1")
		}, []string{"keys/never-stored", "linearizable/no-order"}},
		{"a duplicate of another key's", func(s *story) {
			s.send(10, 20, "other", "a", 201, "1-1")
			s.send(30, 40, "k", "b", 200, "1-1")
			s.received(50, "1-1", "a")
		}, []string{"keys/foreign-original", "linearizable/no-order"}},
		{"a duplicate whose payload is there", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1")
			s.send(30, 40, "k", "b", 200, "1-1")
			s.received(50, "1-1", "a")
			s.received(90, "1-2", "b")
		}, []string{"messages/duplicate-but-there", "keys/appended-twice"}},
		{"in flight beside another send", func(s *story) {
			s.send(10, 50, "k", "a", 201, "1-1")
			s.send(20, 30, "k", "b", 409, "").ErrorKind = "dedup_in_flight"
			s.received(60, "1-1", "a")
		}, nil},
		{"in flight after everything was answered", func(s *story) {
			s.send(10, 20, "k", "a", 503, "")
			s.send(30, 40, "k", "b", 409, "").ErrorKind = "dedup_in_flight"
		}, []string{"keys/stuck-in-flight"}},
		{"in flight long after an unknown outcome", func(s *story) {
			s.send(10, 20, "k", "a", 0, "")
			s.send(30_000, 30_010, "k", "b", 409, "").ErrorKind = "dedup_in_flight"
		}, []string{"keys/stuck-in-flight"}},
		{"a changed window forgets", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1")
			s.window(30, 40, 3600, 7200, 200)
			s.send(50, 60, "k", "b", 201, "1-2")
			s.received(70, "1-1", "a")
			s.received(110, "1-2", "b")
		}, nil},
		{"a changed window keeps a key", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1")
			s.window(30, 40, 3600, 7200, 200)
			s.send(50, 60, "k", "b", 200, "1-1")
			s.received(70, "1-1", "a")
		}, []string{"keys/kept-by-window-change"}},
		{"a window set to what it is keeps", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1")
			s.window(30, 40, 3600, 3600, 200)
			s.send(50, 60, "k", "b", 201, "1-2")
			s.received(70, "1-1", "a")
			s.received(110, "1-2", "b")
		}, []string{"keys/appended-twice"}},
		{"a change of unknown outcome excuses both", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1")
			s.window(30, 40, 3600, 7200, 500)
			s.send(50, 60, "k", "b", 201, "1-2")
			s.received(70, "1-1", "a")
			s.received(110, "1-2", "b")
		}, nil},
		{"a new queue knows an old key", func(s *story) {
			s.send(10, 20, "k", "a", 201, "1-1")
			s.add(history.Op{Kind: history.QueueDelete, Queue: "q", DeleteMode: "force", Status: 202}, 30, 40)
			s.send(50, 60, "k", "b", 200, "1-1")
		}, []string{"keys/kept-by-new-queue"}},
	})
}
