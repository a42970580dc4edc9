package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

const yearSeconds = 365 * 86_400

func createPlain(r *rig, queue string) fsm.Settings {
	return r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: queue}).Queue.Settings
}

func TestAnUpgradeChangesOnlyTheRetentionOfNewQueues(t *testing.T) {
	for _, first := range []fsm.Version{0, fsm.LaterDefaults, fsm.NoRetention - 1} {
		r := newRig(t)
		if first > 0 {
			r.ok(fsm.AdoptRules(first, true))
		}
		want := createPlain(r, "old")
		r.ok(send("old", "x"))
		r.want(fsm.CodeInvalidCommand, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "old", Patch: fsm.Patch{Set: fsm.FieldRetention}})
		r.ok(fsm.AdoptRules(fsm.NoRetention, false))
		r.throughSnapshot()

		want.RetentionSeconds = 0
		if got := createPlain(r, "new"); got != want {
			t.Errorf("after version %d, a new queue has %+v, want %+v", first, got, want)
		}
		r.ok(send("new", "x"))
		r.pass(yearSeconds)
		if kept, expired := r.first("new"), r.stats("old"); kept.ExpiresAtMs != 0 || expired.Total != 0 {
			t.Errorf("after version %d, the new queue has %+v, and the old one %+v", first, kept, expired)
		}
	}
}

func TestASpoolsLimitAppliesToAQueueWithoutRetention(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, true))
	r.ok(limitRetention(fsm.OpSetQuotas, 600))
	created := r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldRetention}})
	r.ok(send("q", "expires"))
	r.pass(300)
	r.ok(send("q", "stays"))
	r.pass(300)
	r.ok(limitRetention(fsm.OpSetQuotas, 0))
	r.pass(yearSeconds)
	if got := r.ok(recv("q")).Payload; got != "stays" || created.Queue.EffectiveRetentionSeconds != 600 {
		t.Errorf("the queue %+v delivers %q", created.Queue, got)
	}
}

func TestAFirstDeadLetterQueueGetsExpiredMessages(t *testing.T) {
	to := func(queue string) fsm.Patch {
		return fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: queue}}
	}
	declined := to("dead")
	declined.Set |= fsm.FieldDeadLetterExpired
	for name, c := range map[string]struct {
		rules          fsm.Version
		create, update fsm.Patch
		want           bool
	}{
		"at its creation":            {fsm.LastVersion, to("dead"), to("dead"), true},
		"later":                      {fsm.LastVersion, fsm.Patch{}, to("dead"), true},
		"declined":                   {fsm.LastVersion, fsm.Patch{}, declined, false},
		"declined, and then changed": {fsm.LastVersion, declined, to("other"), false},
		"in a held upgrade":          {fsm.ExpiredDeadLetters - 1, to("dead"), to("dead"), false},
	} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(c.rules, true))
		createPlain(r, "dead")
		createPlain(r, "other")
		r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: c.create})
		r.ok(fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: c.update})
		r.ok(send("q", "x"))
		r.patch("q", fsm.FieldRetention, fsm.Settings{RetentionSeconds: 60})
		r.pass(60)
		if kept := r.stats("dead").Total == 1; kept != c.want {
			t.Errorf("%s: the message is kept: %v", name, kept)
		}
	}
}

func TestOnlyANativeTopicNeedsASubscription(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, true))
	first := fsm.Command{Op: fsm.OpCreateTopic, Topic: "events", Subscribers: &fsm.Subscribers{{Queue: "q"}}}
	r.want(fsm.CodeQueueNotFound, first)
	r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: "events"})
	keyed := keyedSend("", "k")
	keyed.Topic = "events"
	r.want(fsm.CodeNoSubscription, keyed)
	createPlain(r, "q")
	r.ok(subscribe("q"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	r.want(fsm.CodeNoSubscription, keyed)
	createPlain(r, "q")
	if copies := len(r.ok(keyed).Targets); copies != 1 {
		t.Errorf("the repeat made %d copies", copies)
	}

	r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: "sns", Metadata: &fsm.Metadata{Text: "{}"}})
	keyed.Topic = "sns"
	r.ok(keyed)
}
