package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// newCopyRig returns a trail rig whose queue q subscribes to a topic.
func newCopyRig(t *testing.T, rules fsm.Version) *rig {
	r := newTrailRig(t, rules)
	r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: "events"})
	r.ok(subscribe("q"))
	return r
}

// copyEndings lists the stored and the lost copies of a publish, and then "acked" or "?" for any others.
func (r *rig) copyEndings(id fsm.MessageID) string {
	a := r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryTrail, Spool: fsm.DefaultSpool, IDs: []fsm.MessageID{id}, Scan: true})
	var parts []string
	for _, f := range a.Found {
		parts = append(parts, f.Queue+" stored")
	}
	for _, f := range a.LostCopies {
		parts = append(parts, f.Queue+" "+endingNames[f.Ended.How])
	}
	if a.OtherCopiesAcked {
		return fmt.Sprint(append(parts, "acked"))
	}
	return fmt.Sprint(append(parts, "?"))
}

func TestASearchTellsAProcessedPublishFromALostOne(t *testing.T) {
	settle := func(op fsm.Op) func(*rig) { return func(r *rig) { r.ok(withLease(op, r.ok(recv("q")))) } }
	deadLetter := func(r *rig) {
		settle(fsm.OpFail)(r)
		r.ok(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 10})
	}
	expire := func(r *rig) { r.nowMs += 60_000 }
	do := func(c fsm.Command) func(*rig) { return func(r *rig) { r.ok(c) } }
	remove := func(queue string) func(*rig) { return do(fsm.Command{Op: fsm.OpDeleteQueue, Queue: queue}) }
	redrive := func(r *rig) { r.moveAll("dead", "q") }
	restore := func(r *rig) { r.m.Succeed("successor", fsm.Secret{8}) }
	for name, c := range map[string]struct {
		steps []func(*rig)
		want  string
	}{
		"waiting":                  {nil, "[q stored acked]"},
		"acked":                    {[]func(*rig){settle(fsm.OpAck)}, "[acked]"},
		"discarded":                {[]func(*rig){settle(fsm.OpDiscard)}, "[q discarded acked]"},
		"expired":                  {[]func(*rig){expire}, "[q expired acked]"},
		"dead letter":              {[]func(*rig){deadLetter}, "[dead stored acked]"},
		"acked after a redrive":    {[]func(*rig){deadLetter, redrive, settle(fsm.OpAck)}, "[acked]"},
		"expired after a redrive":  {[]func(*rig){deadLetter, redrive, expire}, "[q expired acked]"},
		"purged":                   {[]func(*rig){do(fsm.Command{Op: fsm.OpPurge, Queue: "q"})}, "[?]"},
		"deleted with its queue":   {[]func(*rig){remove("q")}, "[?]"},
		"expired in a drain":       {[]func(*rig){do(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q", Drain: true}), expire}, "[?]"},
		"its queue deleted later":  {[]func(*rig){settle(fsm.OpDiscard), remove("q")}, "[?]"},
		"an idle queue is deleted": {[]func(*rig){settle(fsm.OpAck), remove("q")}, "[acked]"},
		"restored":                 {[]func(*rig){settle(fsm.OpDiscard), restore}, "[q discarded ?]"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newCopyRig(t, fsm.LastVersion)
			id := r.ok(publish("x")).ID
			for _, step := range c.steps {
				step(r)
			}
			r.throughSnapshot()
			if got := r.copyEndings(id); got != c.want {
				t.Errorf("the search says %s, want %s", got, c.want)
			}
			if next := (fsm.MessageID{Queue: id.Queue, Message: id.Message + 1}); r.copyEndings(next) != "[?]" {
				t.Errorf("of a publish that never happened, the search says %s", r.copyEndings(next))
			}
		})
	}
}

func TestAPublishThatMissedASubscriberDoesNotLookAcked(t *testing.T) {
	r := newCopyRig(t, fsm.LastVersion)
	r.create("other", nil)
	r.ok(subscribe("other"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	missed := r.ok(publish("x")).ID
	r.ok(withLease(fsm.OpAck, r.ok(recv("other"))))
	r.ok(fsm.Command{Op: fsm.OpUnsubscribe, Topic: publish("x").Topic, Queue: "other"})
	r.create("q", nil)
	later := r.ok(publish("x")).ID
	if got := r.copyEndings(missed) + r.copyEndings(later); got != "[?][q stored acked]" {
		t.Errorf("the search says %s", got)
	}
}

func TestACopyThatWasLostBeforeTheUpgradeDoesNotLookAcked(t *testing.T) {
	r := newCopyRig(t, fsm.WiderSearches-1)
	before := r.ok(publish("x")).ID
	r.ok(withLease(fsm.OpDiscard, r.ok(recv("q"))))
	meanwhile := r.copyEndings(before)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	after := r.ok(publish("x")).ID
	r.ok(withLease(fsm.OpAck, r.ok(recv("q"))))
	if got := meanwhile + r.copyEndings(before) + r.copyEndings(after); got != "[?][?][acked]" {
		t.Errorf("the search says %s", got)
	}
}

func TestAFullTrailOfCopiesForgetsButIsNeverWrong(t *testing.T) {
	r, random := newCopyRig(t, fsm.LastVersion), rand.New(rand.NewPCG(1, 2))
	var publishes []fsm.MessageID
	var leases []fsm.Result
	for range 8000 {
		publishes, leases = append(publishes, r.ok(publish("x")).ID), append(leases, r.ok(recv("q")))
	}
	truth := make([]string, len(leases))
	for _, i := range random.Perm(len(leases)) {
		op := fsm.OpAck
		if truth[i] = "[acked]"; random.IntN(2) == 0 {
			op, truth[i] = fsm.OpDiscard, "[q discarded acked]"
		}
		r.ok(withLease(op, leases[i]))
	}
	r.throughSnapshot()
	unknown := 0
	for i, id := range publishes {
		got := r.copyEndings(id)
		switch unsure := got == "[?]" || got == strings.Replace(truth[i], "acked", "?", 1); {
		case unsure && i < len(leases)-2*fsm.MaxTrailRows:
			unknown++
		case got != truth[i]:
			t.Fatalf("publish %v ended as %s, but the search says %s", id, truth[i], got)
		}
	}
	if unknown == 0 {
		t.Error("the trail has dropped no row")
	}
}

// publishToEach creates queues that each subscribe to their own topic, and publishes to each. It returns their names.
func (r *rig) publishToEach(queues, publishes int) (names []string) {
	for i := range queues {
		name := fmt.Sprint("q", i)
		subscription, event := subscribe(name), publish("")
		subscription.Topic, event.Topic = name+"-events", name+"-events"
		r.create(name, nil)
		r.ok(fsm.Command{Op: fsm.OpCreateTopic, Topic: event.Topic})
		r.ok(subscription)
		for range publishes {
			r.ok(event)
		}
		names = append(names, name)
	}
	return names
}

// A lost copy takes a row in each of its queue's trails, and both must fit into what the copy was charged.
func TestLostCopiesNeedNoFurtherMemory(t *testing.T) {
	testtier.Need(t, testtier.All, "measures the heap of large queues")
	for publishes, queues := range map[int]int{25: 1000, 2000: 50} { // Many queues outweigh the heap's noise.
		r, random := newTrailRig(t, fsm.LastVersion), rand.New(rand.NewPCG(1, 2))
		var leases []fsm.Result
		for _, name := range r.publishToEach(queues, publishes) {
			for range publishes {
				leases = append(leases, r.ok(recv(name)))
			}
		}
		before := liveBytes() + r.m.Reserve()
		for i := 0; i < len(leases); i += 2 {
			r.nowMs += random.Int64N(2)
			r.ok(withLease(fsm.OpDiscard, leases[i]))
		}
		if after := liveBytes() + r.m.Reserve(); after > before {
			t.Errorf("with %d copies in each queue, the memory grows from %d to %d bytes", publishes, before, after)
		}
		runtime.KeepAlive(leases)
	}
}

// A queue's first rows exceed the charge of their copy. They must fit into the queue's own reserve, even when its
// other copies are delayed, failed and leased.
func TestAQueuesReserveCoversItsFirstLostCopy(t *testing.T) {
	const queues = 1000
	for _, publishes := range []int{1, 2, 4, 16} {
		r := newTrailRig(t, fsm.LastVersion)
		names := r.publishToEach(queues, publishes)
		before, reserved := liveBytes(), r.m.Reserve()
		for _, name := range names {
			for i := range publishes {
				op := []fsm.Op{fsm.OpDiscard, fsm.OpRelease, fsm.OpFail, fsm.OpRenew}[i%4]
				c := withLease(op, r.ok(recv(name)))
				if op == fsm.OpRelease {
					c.DelaySeconds = 60
				}
				r.ok(c)
			}
		}
		if grown := liveBytes() - before; grown > reserved {
			t.Errorf("a queue with %d copies has grown by %d bytes, but %d were reserved", publishes, grown/queues, reserved/queues)
		}
		runtime.KeepAlive(r)
		runtime.KeepAlive(names)
	}
}
