package checker

import (
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// story builds a history for a test. Times are milliseconds since the start of the history.
type story struct{ h *history.History }

// began is the start time of every story.
var began = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// newStory returns a history with the queues "q", "short" and "target", which are drained at the end. Each
// has 5-second leases and 2 retries. The deduplication window is 3 seconds for "short", and one hour for
// the other two.
func newStory() *story {
	s := &story{&history.History{Header: history.Header{StartedAt: began, Nodes: []string{"n1", "n2", "n3"}}}}
	for name, window := range map[string]int{"q": 3600, "short": 3, "target": 3600} {
		lease, retries := 5, 2
		s.add(history.Op{Kind: history.QueueCreate, Queue: name, Status: 201, Settings: &history.Settings{
			LeaseTimeoutSeconds: &lease, MaxRetries: &retries, DedupWindowSeconds: &window,
		}}, 0, 1)
	}
	for i, name := range []string{history.PhaseRun, history.PhaseHeal, history.PhaseRetry, history.PhaseRead, history.PhaseDrain, history.PhaseEnd} {
		s.h.Phases = append(s.h.Phases, history.Phase{Name: name, At: ms(int64(i))})
	}
	return s
}

func ms(n int64) int64 { return n * int64(time.Millisecond) }

// add appends an operation and derives its outcome from its status. Status 0 means an unknown
// outcome.
func (s *story) add(o history.Op, start, end int64) *history.Op {
	o.ID = int64(len(s.h.Ops) + 1)
	o.Start, o.End = ms(start), ms(end)
	switch {
	case o.Outcome != "":
	case o.Status == 0 || o.Status == 500:
		o.Outcome = history.Unknown
	case o.Status < 300:
		o.Outcome = history.OK
	default:
		o.Outcome = history.Refused
	}
	s.h.Ops = append(s.h.Ops, &o)
	return &o
}

// retention sets the retention of q, in seconds.
func (s *story) retention(seconds int) {
	for _, o := range s.h.Ops {
		if o.Kind == history.QueueCreate && o.Queue == "q" {
			o.Settings.RetentionSeconds = &seconds
		}
	}
}

// send adds a send to q, with a deduplication key unless key is empty.
func (s *story) send(start, end int64, key, payload string, status int, id string) *history.Op {
	return s.add(history.Op{Kind: history.Send, Queue: "q", Key: key, Payload: payload, Status: status, MessageID: id}, start, end)
}

// recv adds a successful receive to the test's history. Its lease begins when the receive ends, and lasts
// five seconds.
func (s *story) recv(start, end int64, id, payload string) *history.Op {
	o := s.add(history.Op{Kind: history.Recv, Queue: "q", Status: 200, MessageID: id, Payload: payload}, start, end)
	o.LeaseExpiresAt = began.Add(time.Duration(end)*time.Millisecond + 5*time.Second)
	return o
}

// settle adds an operation that uses the lease of a receive.
func (s *story) settle(start, end int64, lease *history.Op, kind history.Kind, status int) *history.Op {
	o := s.add(history.Op{Kind: kind, Queue: lease.Queue, TokenOp: lease.ID, TokenMessage: lease.MessageID, Status: status}, start, end)
	if status == 410 {
		o.ErrorKind = "stale_token"
	}
	return o
}

// byHandle adds an operation that uses the handle that an earlier operation, issuer, returned.
func (s *story) byHandle(start, end int64, issuer *history.Op, id string, kind history.Kind, status int) *history.Op {
	return s.add(history.Op{Kind: kind, Queue: "q", TokenOp: issuer.ID, TokenMessage: id, ByHandle: true, Status: status}, start, end)
}

// move adds an ack-and-send from q to the queue "target".
func (s *story) move(start, end int64, lease *history.Op, payload string, status int, id string) *history.Op {
	return s.add(history.Op{
		Kind: history.AckAndSend, Queue: "target", TokenOp: lease.ID, TokenMessage: lease.MessageID,
		Payload: payload, Status: status, MessageID: id,
	}, start, end)
}

// stats adds a statistics read whose counts are consistent with each other.
func (s *story) stats(start, end int64, added, acked int64) *history.Op {
	left := added - acked
	return s.add(history.Op{Kind: history.ReadStats, Queue: "q", Status: 200, Stats: &history.Stats{
		Total: left, Visible: left, AddedTotal: added, AckedTotal: acked,
	}}, start, end)
}

// window adds a read of the queue's deduplication window, followed by a change of that window by the same
// client.
func (s *story) window(start, end int64, from, to int, status int) *history.Op {
	s.add(history.Op{Kind: history.QueueGet, Client: 3, Queue: "q", Status: 200, Settings: &history.Settings{DedupWindowSeconds: &from}}, start-2, start-1)
	return s.add(history.Op{Kind: history.QueueUpdate, Client: 3, Queue: "q", Status: status, Settings: &history.Settings{DedupWindowSeconds: &to}}, start, end)
}

// received adds a successful receive and ack of a message.
func (s *story) received(start int64, id, payload string) {
	s.settle(start+20, start+30, s.recv(start, start+10, id, payload), history.Ack, 204)
}

// storyCase is a history and the rules that it violates.
type storyCase struct {
	name  string
	build func(*story)
	want  []string // The checkers must report want[0], may report the other listed rules, and must not report any unlisted rule.
}

// checkStories runs the checkers on each case and compares the reported violations with the
// expected ones.
func checkStories(t *testing.T, all []storyCase) {
	t.Helper()
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) {
			s := newStory()
			c.build(s)
			found := map[string]Violation{}
			for _, v := range Violations(Check(s.h)) {
				found[v.Checker+"/"+v.Rule] = v
			}
			if len(c.want) > 0 {
				if _, ok := found[c.want[0]]; !ok {
					t.Errorf("%s was not found", c.want[0])
				}
			}
			for rule, v := range found {
				if !slices.Contains(c.want, rule) {
					t.Errorf("found %s: %s (%v)", rule, v.Text, v.Ops)
				}
			}
		})
	}
}
