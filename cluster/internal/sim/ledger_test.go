package sim

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// story is a test scenario. It reports client results for two keyed messages to a [ledger], which checks
// them for violations.
type story struct {
	*ledger
	a, b *message
}

func id(n uint64) fsm.MessageID { return fsm.MessageID{Queue: 1, Message: n} }

func (s story) respond(m *message, code fsm.Code, n uint64) {
	s.sent(m, counts{}, fsm.Outcome{Result: fsm.Result{Code: code, ID: id(n)}})
}

func (s story) fail(m *message, err error) { s.sent(m, counts{}, fsm.Outcome{Err: err}) }

// deliver grants a lease of five seconds.
func (s story) deliver(payload string, n uint64, moves uint32, atSecond int64) []*lease {
	d := fsm.Delivery{ID: id(n), Payload: payload, Moves: moves, LeaseExpiresAtMs: 1000 * (atSecond + 5)}
	return s.granted(fsm.Result{AtMs: 1000 * atSecond, Deliveries: []fsm.Delivery{d}}, time.Unix(0, 0), time.Unix(10, 0))
}

func TestLedger(t *testing.T) {
	for name, c := range map[string]struct {
		tell func(story)
		want rule
	}{
		"a retry, an expiry, a release and an ack": {func(s story) {
			s.fail(s.a, fsm.ErrUnknown)
			s.respond(s.a, fsm.CodeDedupInFlight, 0)
			s.fail(s.a, fsm.ErrNotApplied)
			s.respond(s.a, fsm.CodeDuplicate, 1)
			s.fail(s.b, fsm.ErrNotApplied)
			s.releasing(s.deliver(s.a.payload, 1, 3, 5))
			s.deliver(s.a.payload, 1, 1, 0)
			s.acked(s.deliver(s.a.payload, 1, 5, 6)[0])
			s.read("n1", s.known(), counts{1, 1})
			s.close()
		}, ""},
		"an early acknowledgement": {func(s story) { s.expectVoters(4); s.respond(s.a, fsm.CodeOK, 1) }, ruleFsync},
		"a lost message":           {func(s story) { s.respond(s.a, fsm.CodeOK, 1); s.close() }, ruleMessages},
		"a message of nobody":      {func(s story) { s.read("n1", counts{}, counts{added: 1}); s.close() }, ruleMessages},
		"a reused id":              {func(s story) { s.respond(s.a, fsm.CodeOK, 1); s.respond(s.b, fsm.CodeOK, 1) }, ruleMessages},
		"a changed payload":        {func(s story) { s.deliver(s.a.payload+"x", 1, 1, 0) }, ruleMessages},
		"refused, then there":      {func(s story) { s.fail(s.a, fsm.ErrNotApplied); s.deliver(s.a.payload, 1, 1, 0) }, ruleMessages},
		"there, then refused":      {func(s story) { s.deliver(s.a.payload, 1, 1, 0); s.fail(s.a, fsm.ErrNotApplied) }, ruleMessages},
		"a forgotten key":          {func(s story) { s.respond(s.a, fsm.CodeOK, 1); s.respond(s.a, fsm.CodeOK, 2) }, ruleKeys},
		"a key with a new id":      {func(s story) { s.respond(s.a, fsm.CodeOK, 1); s.respond(s.a, fsm.CodeDuplicate, 2) }, ruleKeys},
		"a key left in flight": {func(s story) {
			s.respond(s.a, fsm.CodeOK, 1)
			s.respond(s.a, fsm.CodeDedupInFlight, 0)
		}, ruleKeys},
		"overlapping leases": {func(s story) { s.deliver(s.a.payload, 1, 1, 0); s.deliver(s.a.payload, 1, 3, 4) }, ruleLeases},
		"a lease after the ack": {func(s story) {
			s.acked(s.deliver(s.a.payload, 1, 1, 0)[0])
			s.deliver(s.a.payload, 1, 3, 6)
		}, ruleLeases},
		"a read misses a send": {func(s story) { s.respond(s.a, fsm.CodeOK, 1); s.read("n1", s.known(), counts{}) }, ruleReads},
		"a read goes back": {func(s story) {
			s.read("n1", s.known(), counts{2, 1})
			s.read("n2", s.known(), counts{2, 0})
		}, ruleReads},
		"log time jumps": {func(s story) { s.deliver(s.a.payload, 1, 1, 3600) }, ruleTime},
	} {
		var got rule
		l := newLedger(func(broken rule, _ string, _ ...any) {
			if got == "" {
				got = broken
			}
		})
		s := story{l, l.newMessage(10, true), l.newMessage(10, true)}
		l.expectVoters(3)
		for _, machine := range []string{"n1", "n1", "n2"} {
			l.fsynced(machine, messagesIn([]byte("<m\x00"+s.a.payload+s.b.payload)))
		}
		if c.tell(s); got != c.want {
			t.Errorf("%s: the broken rule is %q, want %q", name, got, c.want)
		}
	}
}
