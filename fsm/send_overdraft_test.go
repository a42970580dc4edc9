package fsm_test

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// newFullRig fills a spool with 200 messages of one byte in the queue "in". The queues "a" and "b" subscribe to "events".
func newFullRig(t *testing.T, rules fsm.Version, quotas fsm.Quotas) *rig {
	r := newTopicRig(t, "a", "b")
	r.ok(fsm.AdoptRules(rules, false))
	r.create("in", nil)
	for range 200 {
		r.ok(send("in", "x"))
	}
	r.ok(fsm.Command{Op: fsm.OpSetQuotas, Quotas: quotas})
	return r
}

// passOn acks a message of a queue with a send, and reports whether the spool had room.
func (r *rig) passOn(from string, c fsm.Command) bool {
	r.t.Helper()
	got := r.ok(recv(from))
	c.Op, c.Token = fsm.OpAckAndSend, withLease(fsm.OpAck, got).Token
	if r.do(c).Code == fsm.CodeOK {
		return true
	}
	r.want(fsm.CodeSpoolFull, c)
	r.ok(withLease(fsm.OpRelease, got))
	return false
}

// These numbers are rules of the log, so they must never change.
func TestTheLimitsOfAnOverdraft(t *testing.T) {
	messages, bytes, large := fsm.Quotas{MaxMessages: 200}, fsm.Quotas{MaxDataBytes: 200}, strings.Repeat("x", 1<<18)
	for name, tt := range map[string]struct {
		rules      fsm.Version
		quotas     fsm.Quotas
		c          fsm.Command
		copiesFail bool
		want       int
	}{
		"an earlier version":            {31, messages, publish("x"), false, 0},
		"short queues":                  {32, messages, publish("x"), false, 32},
		"the margin":                    {32, fsm.Quotas{MaxMessages: 300}, publish("x"), false, 100 + 3 + 1},
		"the bytes of short queues":     {32, bytes, publish(large), false, 4},
		"the ceiling":                   {32, messages, publish("x"), true, 2 + 3*32},
		"the ceiling of bytes":          {32, bytes, publish(large), true, 12},
		"a payload above the default":   {32, bytes, publish(strings.Repeat(large, 16)), false, 1},
		"a send that grows":             {32, bytes, send("a", "xx"), false, 0},
		"a quota far below the backlog": {32, fsm.Quotas{MaxMessages: 10}, publish("x"), false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r, passed := newFullRig(t, tt.rules, tt.quotas), 0
			for ; r.passOn("in", tt.c); passed++ {
				if tt.copiesFail {
					r.ok(withLease(fsm.OpFail, r.ok(recv("a"))))
					r.ok(withLease(fsm.OpFail, r.ok(recv("b"))))
				}
			}
			if passed != tt.want {
				t.Errorf("%d messages were passed on, want %d", passed, tt.want)
			}
			r.want(fsm.CodeSpoolFull, publish("x"))
			r.want(fsm.CodeSpoolFull, send("b", "x"))
		})
	}
}

func TestAnOverdraftNeedsTopicsAndCoversNoKeys(t *testing.T) {
	r := newFullRig(t, fsm.Overdrafts, fsm.Quotas{MaxMessages: 199, MaxDedupKeys: 1})
	r.patch("a", fsm.FieldDedupWindow, fsm.Settings{DedupWindowSeconds: 60})
	if !r.passOn("in", keyedSend("a", "1")) || r.passOn("in", keyedSend("a", "2")) {
		t.Error("the quota of keys is not exact")
	}
	r.ok(fsm.Command{Op: fsm.OpDeleteTopic, Topic: "events"})
	if r.passOn("in", send("a", "x")) {
		t.Error("a spool without topics has an overdraft")
	}
}

func TestAnOverdraftHoldsBackOnlyTheWorkOfTopics(t *testing.T) {
	r := newFullRig(t, fsm.Overdrafts, fsm.Quotas{MaxMessages: 200})
	for r.passOn("in", publish("x")) {
	}
	if r.passOn("a", send("b", "x")) {
		t.Error("a copy has moved to a long queue")
	}
	if !r.passOn("a", send("a", "xx")) || !r.passOn("in", send("b", "xx")) {
		t.Error("a send that adds no message was refused")
	}
	r.ok(fsm.Command{Op: fsm.OpUnsubscribe, Topic: "events", Queue: "a"})
	if r.passOn("in", publish("x")) {
		t.Error("a publish with one copy has reached a long queue")
	}
}

func TestASmallPublishCanFollowALargeOne(t *testing.T) {
	r := newFullRig(t, fsm.Overdrafts, fsm.Quotas{MaxDataBytes: 200})
	r.create("out", nil)
	r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: "small"})
	r.ok(fsm.Command{Op: fsm.OpSubscribe, Topic: "small", Queue: "out", Subscription: &fsm.Subscription{}})
	if !r.passOn("in", publish(strings.Repeat("x", 9<<20))) || !r.passOn("a", fsm.Command{Topic: "small", Payload: "x"}) {
		t.Error("the chain is stuck")
	}
}
