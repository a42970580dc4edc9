package faults

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const (
	spoolURL = "/v1/spools/default"
	queueURL = spoolURL + "/queues/orders"
)

func (s *server) wantDropped(path, body string, header ...string) {
	s.t.Helper()
	if a, err := s.call("POST", path, body, header...); err == nil {
		s.t.Errorf("%s %s was answered with %d", path, body, a.status)
	}
}

func TestDroppedReceives(t *testing.T) {
	s := newServer(t)
	s.add(`{"fault":"drop","operation":"receives","queue":"orders","count":2}`)
	s.mustCall("POST", sendPath, "x", 201)
	s.mustCall("POST", spoolURL+"/queues/other/recv", "", 200)
	s.wantDropped(queueURL+"/recv", "")
	s.wantDropped(queueURL+"/recv-batch?max=1", "")
	s.mustCall("POST", queueURL+"/recv", "", 200)
	if rule, commands := s.rules()[0], s.broker.calls.Load(); rule.HiddenSuccesses != 2 || commands != 1 {
		t.Errorf("%+v after %d commands; a lost grant must not be released", rule, commands)
	}

	s.add(`{"fault":"drop","operation":"receives","firstOfKey":1}`)
	s.mustCall("POST", queueURL+"/recv", "", 200)
	for _, key := range []string{"a", "b"} {
		s.wantDropped(queueURL+"/recv?receiveKey="+key, "")
		s.mustCall("POST", queueURL+"/recv?receiveKey="+key, "", 200)
	}
}

func TestEmptyReceivesAreNotDropped(t *testing.T) {
	s := newServer(t)
	s.broker.code = fsm.CodeEmpty
	s.add(`{"fault":"drop","operation":"receives"}`)
	s.mustCall("POST", queueURL+"/recv?waitSeconds=0", "", 204)
	if rule := s.rules()[0]; rule.Matched != 0 {
		t.Errorf("%+v", rule)
	}
}

func TestDroppedSettlements(t *testing.T) {
	s := newServer(t)
	// The first rule must never match. A rule with firstOfKey and no operation matches only requests that have
	// a deduplication key, and settlements (acks, nacks and the like) have none.
	s.add(`{"fault":"drop","firstOfKey":1}`)
	s.add(`{"fault":"drop","operation":"settlements","firstOfKey":1}`)
	for i, route := range []string{"/ack", "/nack", "/release", "/fail", "/discard", "/ack-and-send", "/settle-batch"} {
		lease := fsm.Sealer{}.Seal(fsm.Token{Sort: fsm.Lease, Queue: 1, Message: uint64(i + 1)})
		header, body, status := []string{"Spooler-Lease", lease}, "", 204
		s.mustCall("POST", spoolURL+"/renew", "", 204, header...)
		switch route {
		case "/ack-and-send":
			header, status = append(header, "Spooler-Queue", "orders"), 201
		case "/settle-batch":
			header, body, status = nil, `{"items":[{"op":"ack","lease":"`+lease+`"}]}`, 200
		}
		s.wantDropped(spoolURL+route+"?repeatable=true", body, header...)
		s.mustCall("POST", spoolURL+route+"?repeatable=true", body, status, header...)
	}
	if rules := s.rules(); rules[0].Matched != 0 || rules[1].HiddenSuccesses != 7 {
		t.Errorf("%+v", rules)
	}
}

// TestRulesForSingleRequestsMatchBatches checks that a rule for a single-message operation also matches
// the batch form. This matters because a worker chooses between the two forms by itself, and may retry one
// item of a settle-batch as a single request.
func TestRulesForSingleRequestsMatchBatches(t *testing.T) {
	s := newServer(t)
	s.add(`{"fault":"drop","operation":"receive","count":1}`)
	s.wantDropped(queueURL+"/recv-batch?max=2", "")

	lease := func(n uint64) string { return fsm.Sealer{}.Seal(fsm.Token{Sort: fsm.Lease, Queue: 1, Message: n}) }
	item := func(op string, n uint64) string { return `{"op":"` + op + `","lease":"` + lease(n) + `"}` }
	s.add(`{"fault":"drop","operation":"ack","firstOfKey":1}`)
	s.mustCall("POST", spoolURL+"/settle-batch", `{"items":[`+item("nack", 1)+`,`+item("renew", 2)+`]}`, 200)
	s.wantDropped(spoolURL+"/settle-batch", `{"items":[`+item("nack", 1)+`,`+item("ack", 2)+`]}`)
	s.mustCall("POST", spoolURL+"/ack", "", 204, "Spooler-Lease", lease(2))
	s.wantDropped(spoolURL+"/settle-batch", `{"items":[`+item("ack", 2)+`,`+item("ack", 3)+`]}`)
}
