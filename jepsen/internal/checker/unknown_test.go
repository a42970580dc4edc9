package checker

import (
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// An operation with an unknown outcome may explain only the effects that it could have had. The checkers
// must still report any other anomaly.
func TestUnknownOutcomesExcuseOnlyTheirEffects(t *testing.T) {
	checkStories(t, []storyCase{
		{"back within its lease after an ack: either it is gone, or it is still held", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Ack, 0)
			s.received(110, "1-1", "a")
		}, []string{"leases/held-twice", "leases/expired-early", "leases/retries-miscounted"}},
		{"back after an ack that had worked, as its repeat was refused within the lease", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(50, 60, lease, history.Ack, 0)
			s.settle(70, 80, lease, history.Ack, 410)
			again := s.recv(6000, 6010, "1-1", "a")
			again.Retries = 1
			s.settle(6020, 6030, again, history.Ack, 204)
		}, []string{"leases/delivered-after-settle"}},
		{"back after a discard that had worked", func(s *story) {
			sent := s.send(10, 20, "", "a", 201, "1-1")
			s.byHandle(30, 40, sent, "1-1", history.Discard, 0)
			s.byHandle(50, 60, sent, "1-1", history.Discard, 410)
			s.received(6000, "1-1", "a")
		}, []string{"settles/delivered-after-discard"}},
		{"back after an ack that had not worked, and no retry counted", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Ack, 0)
			s.received(6000, "1-1", "a")
		}, []string{"leases/retries-miscounted"}},
		{"lost, and acked when the lease had long ended", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(9050, 9060, s.recv(30, 40, "1-1", "a"), history.Ack, 0)
		}, []string{"messages/lost"}},
		{"lost, and acked by a lease that had been nacked", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(50, 60, lease, history.Nack, 204)
			s.settle(70, 80, lease, history.Ack, 0)
		}, []string{"messages/lost"}},
		{"lost, and discarded by a handle that was stale", func(s *story) {
			sent := s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Nack, 204)
			s.byHandle(70, 80, sent, "1-1", history.Discard, 0)
		}, []string{"messages/lost"}},
		{"lost, and a discard refused", func(s *story) {
			sent := s.send(10, 20, "", "a", 201, "1-1")
			s.byHandle(70, 80, sent, "1-1", history.Discard, 410)
		}, []string{"messages/lost"}},
		{"lost after it had failed, and recovered perhaps", func(s *story) {
			sent := s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Fail, 204)
			s.byHandle(70, 80, sent, "1-1", history.Recover, 0)
		}, []string{"messages/lost"}},
		{"a key stored twice within a window that is short", func(s *story) {
			for _, o := range []*history.Op{s.send(10, 20, "k", "a", 201, "3-1"), s.send(30, 40, "k", "b", 0, "")} {
				o.Queue = "short"
			}
			for id, payload := range map[string]string{"3-1": "a", "3-2": "b"} {
				lease := s.recv(30000, 30010, id, payload)
				lease.Queue = "short"
				s.settle(30020, 30030, lease, history.Ack, 204)
			}
		}, []string{"keys/appended-twice"}},
		{"and one whose second send was held up until the window was over", func(s *story) {
			for _, o := range []*history.Op{s.send(10, 20, "k", "a", 201, "3-1"), s.send(30, 40, "k", "b", 0, "")} {
				o.Queue = "short"
			}
			s.h.Faults = append(s.h.Faults, history.Fault{Name: "pause", Start: ms(35), End: ms(5000)})
			for id, payload := range map[string]string{"3-1": "a", "3-2": "b"} {
				lease := s.recv(30000, 30010, id, payload)
				lease.Queue = "short"
				s.settle(30020, 30030, lease, history.Ack, 204)
			}
		}, nil},
		{"a good lease called stale after a renewal that got nowhere", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(50, 60, lease, history.Renew, 0)
			s.settle(70, 80, lease, history.Ack, 410)
			again := s.recv(6000, 6010, "1-1", "a")
			again.Retries = 1
			s.settle(6020, 6030, again, history.Ack, 204)
		}, []string{"settles/valid-lease-refused"}},
	})
}

// Receives, listings and inspections must find the messages that are stored.
func TestStoredMessagesAreFound(t *testing.T) {
	empty := func(s *story, start, end int64) {
		s.add(history.Op{Kind: history.Recv, Queue: "q", Status: 204, WaitSeconds: 1}, start, end)
	}
	checkStories(t, []storyCase{
		{"receives find nothing beside a visible message", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			empty(s, 9000, 9990)
			s.received(10000, "1-1", "a")
		}, []string{"order/empty-beside-visible"}},
		{"a receive finds nothing while another may have the message", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.add(history.Op{Kind: history.Recv, Queue: "q"}, 30, 40)
			empty(s, 9000, 9990)
			s.received(10000, "1-1", "a")
		}, nil},
		{"the younger of two is delivered first", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.send(30, 40, "", "b", 201, "1-2")
			s.received(100, "1-2", "b")
			s.received(200, "1-1", "a")
		}, []string{"order/younger-first"}},
		{"two receivers at once", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.send(30, 40, "", "b", 201, "1-2")
			a, b := s.recv(50, 70, "1-1", "a"), s.recv(50, 60, "1-2", "b")
			s.settle(80, 90, a, history.Ack, 204)
			s.settle(80, 90, b, history.Ack, 204)
		}, nil},
		{"a listing lacks a message", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.add(history.Op{Kind: history.ReadItems, Queue: "q", Status: 200}, 30, 40)
			s.received(100, "1-1", "a")
		}, []string{"reads/not-listed"}},
		{"it is on another page", func(s *story) {
			for i, payload := range []string{"a", "b", "c"} {
				s.send(10, 20, "", payload, 201, []string{"1-1", "1-2", "1-3"}[i])
			}
			s.add(history.Op{Kind: history.ReadItems, Queue: "q", Status: 200, After: "1-1", More: true, Items: []history.Item{{ID: "1-2"}}}, 30, 40)
			s.received(100, "1-1", "a")
			s.received(200, "1-2", "b")
			s.received(300, "1-3", "c")
		}, nil},
		{"an inspection tells of retries that never were", func(s *story) {
			sent := s.send(10, 20, "", "a", 201, "1-1")
			o := s.byHandle(30, 40, sent, "1-1", history.Inspect, 200)
			o.MessageID, o.Payload, o.State, o.Retries = "1-1", "a", "failed", 7
			s.received(100, "1-1", "a")
		}, []string{"settles/wrong-state"}},
		{"full without a cap", func(s *story) {
			s.send(10, 20, "", "a", 507, "").ErrorKind = "spool_full"
		}, []string{"answers/full-with-room"}},
		{"full below the cap", func(s *story) {
			s.h.Header.MaxMessages = 1
			s.send(10, 20, "", "a", 201, "1-1")
			s.received(30, "1-1", "a")
			s.send(110, 120, "", "b", 507, "")
		}, []string{"answers/full-with-room"}},
		{"full", func(s *story) {
			s.h.Header.MaxMessages = 1
			s.send(10, 20, "", "a", 201, "1-1")
			s.send(21, 29, "", "b", 507, "")
			s.received(30, "1-1", "a")
		}, nil},
		{"gone when its time was over", func(s *story) {
			s.retention(2)
			s.send(10, 20, "", "a", 201, "1-1")
			s.stats(3000, 3001, 1, 0)
		}, []string{}},
		{"gone before that", func(s *story) {
			s.retention(2)
			s.send(10, 20, "", "a", 201, "1-1")
			s.stats(1000, 1001, 1, 0)
		}, []string{"messages/lost"}},
		{"a send to a queue that is there finds none", func(s *story) {
			s.send(10, 20, "k", "a", 404, "")
		}, []string{"answers/queue-lost"}},
		{"the end of a payload is missing", func(s *story) {
			s.send(10, 20, "", "abc", 0, "")
			s.received(100, "1-1", "ab")
		}, []string{"messages/never-sent"}},
	})
}
