package checker

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
)

// sqsStory builds a history of SQS requests. Visibility timeouts last 5 seconds.
type sqsStory struct {
	*story
	group string
}

func standard(build func(sqsStory)) func(*story) {
	return func(s *story) {
		s.h.Header.Workload = workload.SQSStandard
		build(sqsStory{story: s})
	}
}

func fifo(build func(sqsStory)) func(*story) {
	return func(s *story) {
		s.h.Header.Workload = workload.SQSFIFO
		build(sqsStory{s, "g"})
	}
}

func (s sqsStory) request(at int64, o history.Op) *history.Op {
	o.Queue, o.Invocation = "q", "call"
	o.ErrorKind = map[int]string{400: history.InvalidParameter, 403: history.Throttled, 500: "InternalFailure", 503: "ServiceUnavailable"}[o.Status]
	return s.add(o, at, at+10)
}

func (s sqsStory) send(at int64, payload string, attempt, status int, id string) {
	s.request(at, history.Op{Kind: history.Send, Payload: payload, Attempt: attempt, Status: status, MessageID: id, Envelope: history.Envelope{Group: s.group}})
}

// receive adds a receive, and returns its delivery, which has the given receive count.
func (s sqsStory) receive(at int64, id, payload string, count int) *history.Delivery {
	d := history.Delivery{ID: id, Payload: payload, Retries: count - 1, Lease: fmt.Sprint(id, "@", at), Envelope: history.Envelope{Group: s.group}}
	return &s.request(at, history.Op{Kind: history.KeyedRecv, Status: 200, PerGroup: 10, LeaseSeconds: 5, Deliveries: []history.Delivery{d}}).Deliveries[0]
}

// use adds to the test's history a request of the given kind that uses the receipt handle of d. If the
// request is a renewal, it asks for a lease of 8 seconds.
func (s sqsStory) use(at int64, d *history.Delivery, kind history.Kind, status int) {
	s.request(at, history.Op{Kind: kind, Settles: d.Lease, Status: status, LeaseSeconds: 8})
}

func (s sqsStory) consume(at int64, id, payload string, count int) *history.Delivery {
	d := s.receive(at, id, payload, count)
	s.use(at+20, d, history.Ack, 200)
	return d
}

// first adds a send of the payload "a", which gets the id 1-1, and a receive of that message at 100 ms.
func (s sqsStory) first() *history.Delivery {
	s.send(10, "a", 1, 200, "1-1")
	return s.receive(100, "1-1", "a", 1)
}

func TestSQSSends(t *testing.T) {
	checkStories(t, []storyCase{
		{"a retry is stored once", standard(func(s sqsStory) {
			s.send(10, "a", 1, 500, "")
			s.send(30, "a", 2, 200, "1-1")
			s.consume(100, "1-1", "a", 1)
		}), nil},
		{"a retry is stored twice", standard(func(s sqsStory) {
			s.send(10, "a", 1, 0, "")
			s.send(30, "a", 2, 200, "1-2")
			s.consume(100, "1-1", "a", 1)
			s.consume(200, "1-2", "a", 1)
		}), []string{"accounting/appended-twice", "envelopes/wrong-id"}},
		{"cloned calls are both stored", standard(func(s sqsStory) {
			s.send(10, "a", 1, 200, "1-1")
			s.send(30, "a", 1, 200, "1-2")
			s.consume(100, "1-1", "a", 1)
			s.consume(200, "1-2", "a", 1)
		}), nil},
		{"cloned calls are merged", standard(func(s sqsStory) {
			s.send(10, "a", 1, 200, "1-1")
			s.send(30, "a", 1, 200, "1-1")
			s.consume(100, "1-1", "a", 1)
		}), []string{"accounting/merged"}},
		{"a clone whose first attempt was lost may be merged", standard(func(s sqsStory) {
			s.send(10, "a", 1, 200, "1-1")
			s.send(30, "a", 1, 0, "")
			s.send(50, "a", 2, 200, "1-1")
			s.consume(100, "1-1", "a", 1)
		}), nil},
		{"different messages are merged", standard(func(s sqsStory) {
			s.send(10, "a", 1, 200, "1-1")
			s.send(30, "b", 2, 200, "1-1")
			s.consume(100, "1-1", "a", 1)
		}), []string{"accounting/merged"}},
		{"a FIFO queue merges repeated calls", fifo(func(s sqsStory) {
			s.send(10, "a", 1, 200, "1-1")
			s.send(30, "a", 1, 200, "1-1")
			s.consume(100, "1-1", "a", 1)
		}), nil},
		{"a FIFO queue stores a repeated call", fifo(func(s sqsStory) {
			s.send(10, "a", 1, 200, "1-1")
			s.send(30, "a", 1, 200, "1-2")
			s.consume(100, "1-1", "a", 1)
			s.consume(200, "1-2", "a", 1)
		}), []string{"accounting/appended-twice", "envelopes/wrong-id"}},
		{"accepted and never delivered", standard(func(s sqsStory) { s.send(10, "a", 1, 200, "1-1") }), []string{"accounting/lost"}},
		{"refused and delivered", standard(func(s sqsStory) {
			s.send(10, "a", 1, 503, "")
			s.consume(100, "1-1", "a", 1)
		}), []string{"accounting/refused-but-there"}},
		{"throttled although there is room", standard(func(s sqsStory) { s.send(10, "a", 1, 403, "") }), []string{"answers/unexpected-error"}},
	})
}

func TestSQSLeases(t *testing.T) {
	checkStories(t, []storyCase{
		{"delivered again after its timeout", standard(func(s sqsStory) {
			s.first()
			s.consume(5200, "1-1", "a", 2)
		}), nil},
		{"delivered again during its timeout", standard(func(s sqsStory) {
			s.first()
			s.consume(4000, "1-1", "a", 2)
		}), []string{"exclusive/leased-twice"}},
		{"delivered again during an extension", standard(func(s sqsStory) {
			s.use(200, s.first(), history.Renew, 200)
			s.consume(7000, "1-1", "a", 2)
		}), []string{"exclusive/leased-twice"}},
		{"a late extension has no effect", standard(func(s sqsStory) {
			s.use(6000, s.first(), history.Renew, 200)
			s.consume(7000, "1-1", "a", 2)
		}), nil},
		{"a return with an unknown outcome may have worked", standard(func(s sqsStory) {
			s.use(200, s.first(), history.Release, 0)
			s.consume(300, "1-1", "a", 2)
		}), nil},
		{"a delivery is not counted", standard(func(s sqsStory) {
			s.first()
			s.consume(6000, "1-1", "a", 1)
		}), []string{"exclusive/wrong-count"}},
		{"deleted and delivered again", standard(func(s sqsStory) {
			s.use(200, s.first(), history.Ack, 200)
			s.consume(6000, "1-1", "a", 2)
		}), []string{"exclusive/came-back"}},
		{"a late delete may have no effect in a standard queue", standard(func(s sqsStory) {
			s.use(5500, s.first(), history.Ack, 200)
			s.consume(6000, "1-1", "a", 2)
		}), nil},
		{"a late delete that succeeds is final in a FIFO queue", fifo(func(s sqsStory) {
			s.use(5500, s.first(), history.Ack, 200)
			s.consume(6000, "1-1", "a", 2)
		}), []string{"exclusive/came-back"}},
		{"an old handle deletes in a standard queue", standard(func(s sqsStory) {
			old := s.first()
			s.receive(6000, "1-1", "a", 2)
			s.use(6100, old, history.Ack, 200)
		}), nil},
		{"an old handle deletes in a FIFO queue", fifo(func(s sqsStory) {
			old := s.first()
			s.receive(6000, "1-1", "a", 2)
			s.use(6100, old, history.Ack, 200)
		}), []string{"accounting/lost"}},
		{"an old handle ends a later visibility timeout", standard(func(s sqsStory) {
			old := s.first()
			s.receive(6000, "1-1", "a", 2)
			s.use(6100, old, history.Release, 200)
			s.consume(6200, "1-1", "a", 3)
		}), nil},
		{"a valid handle is rejected", fifo(func(s sqsStory) {
			s.use(200, s.first(), history.Ack, 400)
			s.consume(6000, "1-1", "a", 2)
		}), []string{"exclusive/denied"}},
		{"an expired handle is rejected", fifo(func(s sqsStory) {
			s.use(5500, s.first(), history.Ack, 400)
			s.consume(6000, "1-1", "a", 2)
		}), nil},
		{"a successor overtakes", fifo(func(s sqsStory) {
			d := s.first()
			s.send(120, "b", 1, 200, "1-2")
			s.consume(200, "1-2", "b", 1)
			s.use(300, d, history.Ack, 200)
		}), []string{"groups/overtaken"}},
		{"dead-lettered after its last receive", standard(func(s sqsStory) {
			s.first()
			s.consume(20_000, "1-1", "a", workload.SQSMaxReceives+1).MovedFrom = &history.Origin{}
		}), nil},
		{"dead-lettered too early", standard(func(s sqsStory) {
			s.first()
			s.consume(20_000, "1-1", "a", workload.SQSMaxReceives).MovedFrom = &history.Origin{}
		}), []string{"dead-letters/not-failed"}},
		{"not dead-lettered", standard(func(s sqsStory) {
			s.first()
			s.consume(20_000, "1-1", "a", workload.SQSMaxReceives+1)
		}), []string{"dead-letters/not-moved"}},
	})
}
