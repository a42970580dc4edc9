package checker

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

func TestLeaseStories(t *testing.T) {
	checkStories(t, []storyCase{
		// These cases test the rules for leases.
		{"held by two", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			one, two := s.recv(30, 40, "1-1", "a"), s.recv(50, 60, "1-1", "a")
			s.settle(70, 80, one, history.Nack, 204)
			s.settle(90, 95, two, history.Ack, 204)
		}, []string{"leases/held-twice", "leases/expired-early", "leases/retries-miscounted", "settles/replaced-lease-worked"}},
		{"delivered again after the lease ended", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.recv(30, 40, "1-1", "a")
			again := s.recv(5050, 5060, "1-1", "a")
			again.Retries = 1
			s.settle(5070, 5080, again, history.Ack, 204)
		}, nil},
		{"delivered again too early", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.recv(30, 40, "1-1", "a")
			again := s.recv(4000, 4010, "1-1", "a")
			again.Retries = 1
			s.settle(4020, 4030, again, history.Ack, 204)
		}, []string{"leases/expired-early", "leases/held-twice"}},
		{"a renewed lease ended early", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(4000, 4010, lease, history.Renew, 204).LeaseExpiresAt = began.Add(9005 * time.Millisecond)
			again := s.recv(6000, 6010, "1-1", "a")
			again.Retries = 1
			s.settle(6020, 6030, again, history.Ack, 204)
		}, []string{"leases/expired-early", "leases/held-twice"}},
		{"acked and delivered again", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.received(30, "1-1", "a")
			s.received(6000, "1-1", "a")
		}, []string{"leases/delivered-after-settle", "settles/settled-twice"}},
		{"an expired lease counts one retry", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.recv(30, 40, "1-1", "a")
			again := s.recv(6000, 6010, "1-1", "a")
			again.Retries = 2
			s.settle(6020, 6030, again, history.Ack, 204)
		}, []string{"leases/retries-miscounted"}},
		{"a lost receive may have counted too", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.recv(30, 40, "1-1", "a")
			s.add(history.Op{Kind: history.Recv, Queue: "q", Status: 0}, 5100, 5200)
			again := s.recv(11000, 11010, "1-1", "a")
			again.Retries = 2
			s.settle(11020, 11030, again, history.Ack, 204)
		}, nil},
		{"a release counts nothing", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Release, 204)
			again := s.recv(70, 80, "1-1", "a")
			again.Retries = 1
			s.settle(90, 95, again, history.Ack, 204)
		}, []string{"leases/retries-miscounted"}},
		{"delivered before the delay", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1").DelaySeconds = 2
			s.received(1000, "1-1", "a")
		}, []string{"leases/delivered-early"}},
		{"failed and delivered", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Fail, 204)
			s.received(70, "1-1", "a")
		}, []string{"leases/failed-but-delivered"}},
		{"failed, recovered, delivered", func(s *story) {
			send := s.send(10, 20, "", "a", 201, "1-1")
			s.settle(50, 60, s.recv(30, 40, "1-1", "a"), history.Fail, 204)
			s.byHandle(70, 80, send, "1-1", history.Recover, 204)
			s.received(90, "1-1", "a")
		}, []string{"settles/stale-handle-worked"}}, // A handle is valid only until the message changes state, so the delivery made the send's handle stale.

		// These cases test the rules for tokens.
		{"one lease, two settles", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(50, 60, lease, history.Nack, 204)
			s.settle(70, 80, lease, history.Ack, 204)
		}, []string{"settles/settled-twice"}},
		{"a settle that failed and its retry", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(50, 60, lease, history.Ack, 503)
			s.settle(70, 80, lease, history.Ack, 204)
		}, nil},
		{"an expired lease acks", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			s.settle(5100, 5110, s.recv(30, 40, "1-1", "a"), history.Ack, 204)
		}, []string{"settles/expired-lease-worked"}},
		{"a running lease is called stale", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(50, 60, lease, history.Ack, 410)
			again := s.recv(6000, 6010, "1-1", "a")
			again.Retries = 1
			s.settle(6020, 6030, again, history.Ack, 204)
		}, []string{"settles/valid-lease-refused"}},
		{"stale after an unknown ack", func(s *story) {
			s.send(10, 20, "", "a", 201, "1-1")
			lease := s.recv(30, 40, "1-1", "a")
			s.settle(50, 60, lease, history.Ack, 0)
			s.settle(70, 80, lease, history.Ack, 410)
		}, nil},
		{"cancelled and delivered", func(s *story) {
			send := s.send(10, 20, "", "a", 201, "1-1")
			s.byHandle(30, 40, send, "1-1", history.Discard, 204)
			s.received(50, "1-1", "a")
		}, []string{"settles/delivered-after-discard"}},
	})
}
