package checker

import (
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

func TestStories(t *testing.T) {
	checkStories(t, []storyCase{
		{"nothing happened", func(s *story) {}, nil},

		// These cases test the rules for messages.
		{"sent, received, acked", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.received(30, "1-1", "a")
		}, nil},
		{"delivered with a flipped bit", func(s *story) {
			s.send(10, 20, "", "a~3", 201, "1-1")
			s.received(30, "1-1", "a~3./.")
		}, []string{"messages/damaged-payload"}},
		{"rejected although there was room", func(s *story) {
			s.send(10, 20, "", "a", 507, "")
		}, []string{"answers/full-with-room"}},
		{"rejected on a small disk", func(s *story) {
			s.h.Header.DiskBytes = 1 << 20
			s.send(10, 20, "", "a", 507, "")
		}, nil},
		{"acknowledged and lost", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
		}, []string{"messages/lost"}},
		{"unknown and absent", func(s *story) {
			s.send(10, 20, "", "a", 0, "")
		}, nil},
		{"unknown and there", func(s *story) {
			s.send(10, 20, "", "a", 500, "")
			s.received(30, "1-1", "a")
		}, nil},
		{"received, never settled, not there at the end", func(s *story) {
			s.send(10, 20, "", "a", 0, "")
			s.recv(30, 40, "1-1", "a")
		}, []string{"messages/lost"}},
		{"an ack of unknown outcome explains an absence", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Ack, 0)
		}, nil},
		{"a refused ack does not", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Ack, 503)
		}, []string{"messages/lost"}},
		{"refused and there", func(s *story) {
			s.send(10, 20, "", "a", 503, "")
			s.received(30, "1-1", "a")
		}, []string{"messages/refused-but-there"}},
		{"appended twice", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.received(30, "1-1", "a")
			s.received(70, "1-2", "a")
		}, []string{"messages/appended-twice"}},
		{"answered with another id", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.received(30, "1-2", "a")
		}, []string{"messages/wrong-id", "messages/lost"}},
		{"one id, two payloads", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.send(30, 40, "", "b", 201, "1-1")
			s.received(50, "1-1", "a")
		}, []string{"messages/id-used-twice"}},
		{"a payload from nowhere", func(s *story) {
			s.received(30, "1-1", "ghost")
		}, []string{"messages/never-sent"}},
		{"a message of a removed queue", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.add(history.Op{Kind: history.QueueDelete, Queue: "q", DeleteMode: "force", Status: 202}, 30, 40)
			s.received(50, "1-1", "a")
		}, []string{"messages/of-a-removed-queue"}},
		{"removed with its queue", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.add(history.Op{Kind: history.QueueDelete, Queue: "q", DeleteMode: "force", Status: 202}, 30, 40)
		}, nil},

		// These cases test the rules for ack-and-send.
		{"moved", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.move(50, 60, s.recv(30, 40, "1-1", "a"), "b", 201, "2-1")
			s.recv(70, 80, "2-1", "b").Queue = "target"
			s.settle(90, 95, s.h.Ops[len(s.h.Ops)-1], history.Ack, 204)
		}, nil},
		{"acked, and sent nothing", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.move(50, 60, s.recv(30, 40, "1-1", "a"), "b", 201, "2-1")
		}, []string{"atomicity/acked-not-sent", "messages/lost"}},
		{"sent, and acked nothing", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.move(50, 60, s.recv(30, 40, "1-1", "a"), "b", 0, "")
			s.recv(70, 80, "2-1", "b").Queue = "target"
			s.settle(90, 95, s.h.Ops[len(s.h.Ops)-1], history.Ack, 204)
			again := s.recv(6000, 6010, "1-1", "a")
			again.Retries = 1
			s.settle(6020, 6030, again, history.Ack, 204)
		}, []string{"atomicity/sent-not-acked"}},
		{"an unknown move that did neither does not explain an absence", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.move(50, 60, s.recv(30, 40, "1-1", "a"), "b", 0, "")
		}, []string{"messages/lost"}},

		// These cases test the rules for statuses and error kinds.
		{"a duplicate without a key", func(s *story) {
			s.send(10, 20, "", "a", 200, "1-1")
		}, []string{"answers/duplicate-without-key"}},
		{"a good call is called bad", func(s *story) {
			s.send(10, 20, "", "a", 400, "")
		}, []string{"answers/bad-request"}},
		{"no token, and taken", func(s *story) {
			s.add(history.Op{Kind: history.Ack, Queue: "q", Status: 204, Expect: "invalid_token"}, 10, 20)
		}, []string{"answers/bad-token-taken"}},
		{"a queue is gone", func(s *story) {
			s.send(10, 20, "", "a", 404, "").ErrorKind = "queue_not_found"
		}, []string{"answers/queue-lost"}},

		// These cases test the rules for reads.
		{"counts as they were", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.stats(21, 29, 1, 0)
			s.received(30, "1-1", "a")
			s.stats(70, 80, 1, 1)
		}, nil},
		{"a read misses a send", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.stats(21, 29, 0, 0)
			s.received(30, "1-1", "a")
		}, []string{"reads/wrong-count"}},
		{"a read beside a send may miss it", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.stats(15, 29, 0, 0)
			s.received(30, "1-1", "a")
		}, nil},
		{"what nobody heard of being granted is given back", func(s *story) {
			s.add(history.Op{Kind: history.Recv, Queue: "q"}, 10, 20)
			s.stats(30, 40, 0, 0).Stats.ReleasedTotal = 1
		}, nil},
		{"a release of nothing", func(s *story) {
			s.stats(30, 40, 0, 0).Stats.ReleasedTotal = 1
		}, []string{"reads/wrong-count"}},
		{"a count falls", func(s *story) {
			s.send(10, 100, "", "a", 201, "1-1")
			s.stats(20, 30, 1, 0)
			s.stats(40, 50, 0, 0)
			s.received(110, "1-1", "a")
		}, []string{"reads/count-fell"}},
		{"sums do not agree", func(s *story) {
			s.stats(10, 20, 0, 0).Stats.Total = 1
		}, []string{"reads/states-do-not-add-up", "reads/totals-do-not-add-up"}},
		{"gone, and listed", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.received(30, "1-1", "a")
			s.add(history.Op{Kind: history.ReadItems, Queue: "q", Status: 200, Items: []history.Item{{ID: "1-1"}}}, 100, 110)
		}, []string{"reads/gone-but-listed"}},
		{"replicas differ", func(s *story) {
			for i, node := range []string{"n1", "n2"} {
				o := s.stats(int64(10+i*10), int64(15+i*10), 0, 0)
				o.Node, o.StaleRead, o.AppliedIndex = node, true, 7
				o.Stats.NackedTotal = int64(i)
			}
		}, []string{"reads/replicas-differ"}},

		// These cases test the rules for cluster health.
		{"not well again", func(s *story) {
			s.h.Phases = s.h.Phases[:2]
		}, []string{"health/not-well-again"}},
		{"not drained", func(s *story) {
			s.h.Phases = s.h.Phases[:5]
		}, []string{"health/not-drained"}},
		{"crashed", func(s *story) {
			s.h.Faults = append(s.h.Faults, history.Fault{Name: FaultPanic, Target: "n1", Detail: "panic: boom"})
		}, []string{"health/crashed"}},
		{"ended by itself", func(s *story) {
			s.h.Faults = append(s.h.Faults, history.Fault{Name: FaultExit, Target: "n1"})
		}, []string{"health/exited"}},
		{"ended by itself as the odd one", func(s *story) {
			s.h.Faults = append(s.h.Faults, history.Fault{Name: FaultExit, Target: "n1", Detail: "the state of this node differs from that of the other nodes"})
		}, []string{"health/exited", "hashes/states-differ"}},
		{"ended by itself over a damaged file", func(s *story) {
			s.h.Header.Faults = []string{"bitflip-log"}
			s.h.Faults = append(s.h.Faults, history.Fault{Name: FaultExit, Target: "n1"})
		}, nil},
	})
}

// Rules that depend on real time must allow for the offset that clock faults can cause.
func TestClockToleranceWidensTheRules(t *testing.T) {
	s := newStory()
	s.h.Header.ClockToleranceMs = 10_000
	s.send(10, 20, "", "a", 201, "1-1")
	s.settle(5100, 5110, s.recv(30, 40, "1-1", "a"), history.Ack, 204)
	if v := Violations(Check(s.h)); len(v) > 0 {
		t.Errorf("found %+v", v)
	}
}

func TestReportsAreBounded(t *testing.T) {
	s := newStory()
	for i := range int64(100) {
		s.send(10+i, 11+i, "", string(rune('A'+i)), 201, "1-"+string(rune('1'+i%9))+string(rune('0'+i/9)))
	}
	for _, r := range Check(s.h) {
		if len(r.Violations) > maxViolations {
			t.Errorf("%s reports %d violations", r.Checker, len(r.Violations))
		}
	}
}
