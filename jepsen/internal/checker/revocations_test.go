package checker

import (
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

func (s *story) revoke(start, end int64, status int) {
	s.add(history.Op{Kind: history.KeyRevoke, APIKey: "shop", Status: status}, start, end)
}

func TestRevocationStories(t *testing.T) {
	checkStories(t, []storyCase{
		{"accepted during the revocation, and refused after it", func(s *story) {
			s.revoke(10, 30, 204)
			s.send(20, 40, "", "a", 201, "1-1").Caller = "shop"
			s.send(50, 60, "", "b", 401, "").Caller = "shop"
			s.received(70, "1-1", "a")
		}, nil},
		{"accepted after the revocation", func(s *story) {
			s.revoke(10, 30, 204)
			s.send(40, 50, "", "a", 201, "1-1").Caller = "shop"
			s.received(70, "1-1", "a")
		}, []string{"revocations/revoked-key-works"}},
		{"stored without a response, after a repeated revocation", func(s *story) {
			s.revoke(5, 8, 0)
			s.revoke(10, 30, 404)
			s.send(40, 50, "", "a", 0, "").Caller = "shop"
			s.received(70, "1-1", "a")
		}, []string{"revocations/revoked-key-works"}},
		{"refused before the revocation", func(s *story) {
			s.send(10, 20, "", "a", 401, "").Caller = "shop"
			s.revoke(30, 40, 204)
		}, []string{"revocations/valid-key-refused"}},
	})
}
