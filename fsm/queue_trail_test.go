package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func newTrailRig(t *testing.T, rules fsm.Version) *rig {
	r := newRig(t)
	r.ok(fsm.AdoptRules(rules, false))
	r.create("dead", nil)
	r.create("q", func(s *fsm.Settings) { s.DeadLetterQueue, s.DedupWindowSeconds, s.RetentionSeconds = "dead", 3600, 60 })
	r.patch("q", fsm.FieldDeadLetterExpired, fsm.Settings{})
	return r
}

func (r *rig) search(id fsm.MessageID) []fsm.Found {
	return r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryTrail, Spool: fsm.DefaultSpool, IDs: []fsm.MessageID{id}, Scan: true}).Found
}

var endingNames = [...]string{"?", "acked", "discarded", "expired", "dead-lettered", "moved", "replaced"}

// wantStory compares the places of a message, each with its ending. A question mark stands for an unknown one.
func (r *rig) wantStory(id fsm.MessageID, want string) {
	r.t.Helper()
	var places []string
	for _, f := range r.search(id) {
		how := endingNames[f.Ended.How]
		if f.State != fsm.AnyState {
			how = "stored"
		}
		places = append(places, f.Queue+" "+how)
	}
	if got := fmt.Sprint(places); got != want {
		r.t.Errorf("%v: %s, want %s", id, got, want)
	}
}

// finish sends a message and settles it.
func (r *rig) finish(op fsm.Op) fsm.MessageID {
	id := r.ok(send("q", "x")).ID
	r.ok(withLease(op, r.ok(recv("q"))))
	if op == fsm.OpFail {
		r.ok(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 10})
	}
	return id
}

func (r *rig) moveAll(from, to string) {
	r.ok(fsm.Command{Op: fsm.OpOpenJob, Queue: from, Name: fmt.Sprint(r.index), JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, To: to}})
	r.ok(fsm.Command{Op: fsm.OpWork, Queue: from, Count: 1000})
}

func (r *rig) throughSnapshot() {
	var buf bytes.Buffer
	if err := snapshot.Write(&buf, r.m.Image()); err != nil {
		r.t.Fatal(err)
	}
	var err error
	if r.m, err = snapshot.Read(&buf); err != nil {
		r.t.Fatal(err)
	}
}

func TestASearchTellsTheEndingsApart(t *testing.T) {
	r := newTrailRig(t, fsm.LastVersion)
	acked, discarded, dead := r.finish(fsm.OpAck), r.finish(fsm.OpDiscard), r.finish(fsm.OpFail)
	expired := r.ok(send("q", "x")).ID
	r.nowMs += 60_000
	r.wantStory(dead, "[q dead-lettered dead stored]")
	r.moveAll("dead", "q")
	r.ok(withLease(fsm.OpAck, r.ok(recv("q"))))
	r.throughSnapshot()
	r.wantStory(acked, "[q acked]")
	r.wantStory(discarded, "[q discarded]")
	r.wantStory(expired, "[q expired]")
	r.wantStory(dead, "[q dead-lettered dead moved q acked]")
}

func TestASearchNeverMistakesALossForAnAck(t *testing.T) {
	for name, c := range map[string]struct {
		rules fsm.Version
		lose  func(*rig, fsm.MessageID)
		want  string
	}{
		"purge":        {fsm.LastVersion, func(r *rig, _ fsm.MessageID) { r.ok(fsm.Command{Op: fsm.OpPurge, Queue: "q"}) }, "[q ?]"},
		"lost payload": {fsm.LastVersion, func(r *rig, id fsm.MessageID) { r.m.Drop(id) }, "[q discarded]"},
		"recreated queue": {fsm.LastVersion, func(r *rig, _ fsm.MessageID) {
			r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
			r.create("q", nil)
			r.finish(fsm.OpAck)
		}, "[]"},
		"upgrade": {fsm.Trails - 1, func(r *rig, _ fsm.MessageID) {
			r.ok(withLease(fsm.OpDiscard, r.ok(recv("q"))))
			r.ok(fsm.AdoptRules(fsm.LastVersion, false))
		}, "[q ?]"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTrailRig(t, c.rules)
			id := r.ok(send("q", "x")).ID
			c.lose(r, id)
			r.throughSnapshot()
			r.wantStory(id, c.want)
			r.wantStory(r.finish(fsm.OpAck), "[q acked]")
		})
	}
}

func TestASearchAfterARestore(t *testing.T) {
	r := newTrailRig(t, fsm.LastVersion)
	dead := r.finish(fsm.OpFail)
	r.m.Succeed("successor", fsm.Secret{8})
	r.wantStory(fsm.MessageID{Queue: dead.Queue, Message: dead.Message + 1}, "[]") // The old cluster may have issued it.
	r.moveAll("dead", "q")
	r.wantStory(dead, "[q dead-lettered dead moved q stored]")
}

func TestAStoredMessageIsFoundWithoutItsTrail(t *testing.T) {
	r := newTrailRig(t, fsm.LastVersion)
	dead := r.finish(fsm.OpFail)
	for range fsm.MaxTrailRows + fsm.MaxOlderTrailRows {
		r.finish(fsm.OpAck)
		r.finish(fsm.OpFail)
	}
	r.wantStory(dead, "[q ? dead stored]")
	r.create("other", nil)
	r.moveAll("dead", "other")
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	r.wantStory(dead, "[other stored]")
}

func TestRoutineEndingsDoNotPushOutRareOnes(t *testing.T) {
	for rules, want := range map[fsm.Version]string{fsm.WiderSearches - 1: "[q ?]", fsm.LastVersion: "[q expired]"} {
		r := newTrailRig(t, rules)
		rare := r.ok(send("q", "x")).ID
		r.nowMs += 60_000
		routine := r.finish(fsm.OpDiscard)
		for range 2 {
			r.discardEverySecond("q", fsm.MaxTrailRows)
			r.throughSnapshot()
		}
		r.wantStory(rare, want)
		r.wantStory(routine, "[q ?]")
	}
}

// endRandomly sends messages and ends them in a random order within each round. The weights are those of acks,
// discards, dead letters and expiries. It returns how each message has ended.
func (r *rig) endRandomly(random *rand.Rand, weights [4]int) map[fsm.MessageID]fsm.Ending {
	var endings []fsm.Ending
	for i, how := range []fsm.Ending{fsm.EndedAcked, fsm.EndedDiscarded, fsm.EndedDeadLettered, fsm.EndedExpired} {
		endings = append(endings, slices.Repeat([]fsm.Ending{how}, weights[i])...)
	}
	ops := map[fsm.Ending]fsm.Op{fsm.EndedAcked: fsm.OpAck, fsm.EndedDiscarded: fsm.OpDiscard, fsm.EndedDeadLettered: fsm.OpFail, fsm.EndedExpired: fsm.OpRelease}
	truth := map[fsm.MessageID]fsm.Ending{}
	for len(truth) < 8000 {
		leases := make([]fsm.Result, 1+random.IntN(100))
		for i := range leases {
			r.ok(send("q", "x"))
			leases[i] = r.ok(recv("q"))
		}
		for _, i := range random.Perm(len(leases)) {
			how := endings[random.IntN(len(endings))]
			r.ok(withLease(ops[how], leases[i]))
			truth[leases[i].ID] = how
		}
		r.do(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 100}) // A round may have no failure.
		r.nowMs += 60_000
	}
	return truth
}

func TestATrailKnowsEverythingThatItKnewInTheLastRelease(t *testing.T) {
	for seed := range uint64(testtier.Cases(1, 6)) {
		known := map[fsm.Version]map[fsm.MessageID]bool{}
		for _, rules := range []fsm.Version{fsm.WiderSearches - 1, fsm.LastVersion} {
			r, random := newTrailRig(t, rules), rand.New(rand.NewPCG(seed, 2))
			truth := r.endRandomly(random, [4]int{1 + random.IntN(60), 20 + random.IntN(20), 1 + random.IntN(20), 1 + random.IntN(3)})
			r.throughSnapshot()
			image := r.m.ImageAt(r.nowMs)
			known[rules] = map[fsm.MessageID]bool{}
			for id, how := range truth {
				found := image.Read(fsm.Query{Kind: fsm.QueryTrail, Spool: fsm.DefaultSpool, IDs: []fsm.MessageID{id}}).Found
				if known[rules][id] = len(found) > 0; known[rules][id] && found[0].Ended.How != how {
					t.Fatalf("seed %d: %v ended by %d, but the search says %d", seed, id, how, found[0].Ended.How)
				}
			}
		}
		forgotten := 0
		for id, knew := range known[fsm.WiderSearches-1] {
			if knows := known[fsm.LastVersion][id]; knew && !knows {
				t.Fatalf("seed %d: only the earlier rule knows how %v ended", seed, id)
			} else if !knows {
				forgotten++
			}
		}
		if forgotten == 0 {
			t.Errorf("seed %d: the trail has dropped no row", seed)
		}
	}
}

func TestAFullTrailForgetsButIsNeverWrong(t *testing.T) {
	r, random := newTrailRig(t, fsm.LastVersion), rand.New(rand.NewPCG(1, 2))
	var leases []fsm.Result
	for range 8000 {
		r.ok(send("q", "x"))
		leases = append(leases, r.ok(recv("q")))
	}
	truth := map[fsm.MessageID]fsm.Ending{}
	for _, i := range random.Perm(len(leases)) {
		op, how := fsm.OpAck, fsm.EndedAcked
		if random.IntN(2) == 0 {
			op, how = fsm.OpDiscard, fsm.EndedDiscarded
		}
		r.ok(withLease(op, leases[i]))
		truth[leases[i].ID] = how
	}
	r.throughSnapshot()
	unknown := 0
	for i, lease := range leases {
		switch got := r.search(lease.ID)[0].Ended.How; {
		case got == 0 && i < len(leases)-2*fsm.MaxTrailRows:
			unknown++
		case got != truth[lease.ID]:
			t.Fatalf("%v ended by %d, but the search says %d", lease.ID, truth[lease.ID], got)
		}
	}
	if unknown == 0 {
		t.Error("the trail has dropped no row")
	}
}

func TestALongPathKeepsItsEnds(t *testing.T) {
	r := newTrailRig(t, fsm.LastVersion)
	id := r.ok(send("q", "x")).ID
	for range 80 {
		r.moveAll("q", "dead")
		r.moveAll("dead", "q")
	}
	if path := r.search(id); len(path) != 100 || path[0].ID != id || path[99].ID.Message != 81 {
		t.Errorf("%d places, from %v to %v", len(path), path[0].ID, path[len(path)-1].ID)
	}
}

// A consumer may derive an idempotency key from the first id, so that must not appear in the middle of a delivery.
func TestAFirstIDAppearsOnlyWithAMove(t *testing.T) {
	r := newTrailRig(t, fsm.Trails-1)
	id := r.finish(fsm.OpFail)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	before := r.ok(recv("dead"))
	r.ok(withLease(fsm.OpRelease, before))
	r.moveAll("dead", "q")
	after := r.ok(recv("q"))
	if before.First != nil || after.First == nil || after.First.ID != id {
		t.Errorf("the first id is %v, and %v after a move", before.First, after.First)
	}
	if before.StableID != after.StableID || after.StableID == (fsm.StableID{}) {
		t.Errorf("the stable id is %v, and %v after a move", before.StableID, after.StableID)
	}
}

// discardEverySecond sends pairs of messages and discards the first of each, so that each takes a row.
func (r *rig) discardEverySecond(queue string, pairs int) {
	r.index++
	var discards []fsm.Command
	c := send(queue, "")
	c.Spool = fsm.DefaultSpool
	for i, sent := range r.m.Apply(r.index, fsm.Batch{Commands: slices.Repeat([]fsm.Command{c}, 2*pairs)}) {
		if c = withHandle(fsm.OpDiscard, sent); i%2 == 0 {
			c.Spool = fsm.DefaultSpool
			discards = append(discards, c)
		}
	}
	r.index++
	r.m.Apply(r.index, fsm.Batch{Commands: discards})
}

func TestQueuesShareTheRowsOfTheirTrails(t *testing.T) {
	r := newTrailRig(t, fsm.LastVersion)
	r.discardEverySecond("q", 2000)
	rows := func() (n int) {
		for q := range r.m.Image().Queues() {
			n += len(q.Record().Trail.Rows)
		}
		return n
	}
	// The 1,501st and the 1,752nd ending each cut the trail to 1,250 rows, and 248 more follow.
	if got := rows(); got != 1498 {
		t.Errorf("%d rows in one queue", got)
	}
	for i := range 9998 {
		r.create(fmt.Sprint("idle", i), nil)
	}
	// The room has shrunk step by step to 25 newest and 12 older rows. Its last cut left 8 older ones.
	if got := rows(); got != 33 {
		t.Errorf("%d rows in one of 10,000 queues", got)
	}
	r.throughSnapshot()
}

// A node cannot refuse an ending, so its row must fit into what the message was charged.
func TestEndingsNeedNoFurtherMemory(t *testing.T) {
	testtier.Need(t, testtier.All, "measures the heap of large queues")
	for _, messages := range []int{1, 25, 2000} {
		r, random := newTrailRig(t, fsm.LastVersion), rand.New(rand.NewPCG(1, 2))
		var sent []fsm.Result
		for i := range 100 {
			r.create(fmt.Sprint("q", i), nil)
			for range messages {
				sent = append(sent, r.ok(send(fmt.Sprint("q", i), "")))
			}
		}
		before := liveBytes() + r.m.Reserve()
		for i := 0; i < len(sent); i += 2 {
			r.nowMs += random.Int64N(1000)
			r.ok(withHandle(fsm.OpDiscard, sent[i]))
		}
		if after := liveBytes() + r.m.Reserve(); after > before {
			t.Errorf("with %d messages in each queue, the memory grows from %d to %d bytes", len(sent)/100, before, after)
		}
	}
}
