package checker

import (
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// deliver adds a delivery with the key "k" to a channel.
func (s *story) deliver(start, end int64, payload string, status int, kind string) {
	o := history.Op{Kind: history.Deliver, Key: "k", Payload: payload, Status: status, ErrorKind: kind}
	if status == 502 || status == 504 {
		o.Outcome = history.Unknown
	}
	s.add(o, start, end)
}

// step adds an HTTP request that a channel made to the harness's backend server while it processed a
// delivery. The backend responded with the given status.
func (s *story) step(start, end int64, payload string, status int) {
	o := history.Op{Kind: history.Step, Key: "k", Payload: payload, Status: status}
	if status == 500 {
		o.Outcome = history.Refused
	}
	s.add(o, start, end)
}

func TestChannelStories(t *testing.T) {
	checkStories(t, []storyCase{
		{"done once, and repeated", func(s *story) {
			s.deliver(10, 40, "a", 200, "")
			s.step(20, 30, "a", 200)
			s.deliver(50, 60, "b", 409, "duplicate")
		}, nil},
		{"failed, then done", func(s *story) {
			s.deliver(10, 40, "a", 502, "step_failed")
			s.step(20, 30, "a", 500)
			s.deliver(50, 80, "b", 200, "")
			s.step(60, 70, "b", 200)
		}, nil},
		{"done twice, as nobody heard of the first time", func(s *story) {
			s.deliver(10, 40, "a", 0, "")
			s.step(20, 30, "a", 200)
			s.deliver(50, 80, "b", 200, "")
			s.step(60, 70, "b", 200)
		}, nil},
		{"processed again", func(s *story) {
			s.deliver(10, 40, "a", 200, "")
			s.step(20, 30, "a", 200)
			s.deliver(50, 80, "b", 200, "")
			s.step(60, 70, "b", 200)
		}, []string{"channels/ran-again"}},
		{"done by nobody", func(s *story) {
			s.deliver(10, 40, "a", 502, "step_failed")
			s.step(20, 30, "a", 500)
			s.deliver(50, 60, "b", 409, "duplicate")
		}, []string{"channels/done-without-a-run"}},
		{"refused and processed", func(s *story) {
			s.deliver(10, 40, "a", 503, "dedup_unavailable")
			s.step(20, 30, "a", 200)
		}, []string{"channels/ran-though-refused"}},
		{"processed twice at once", func(s *story) {
			s.deliver(10, 110, "a", 0, "")
			s.step(20, 100, "a", 200)
			s.deliver(30, 90, "b", 0, "")
			s.step(40, 80, "b", 200)
		}, []string{"channels/ran-beside"}},
		{"beside one that hangs and was given up", func(s *story) {
			s.deliver(10, 30, "a", 504, "timeout")
			s.step(20, 100, "a", 0)
			s.deliver(35, 90, "b", 200, "")
			s.step(40, 80, "b", 200)
		}, nil},
	})
}
