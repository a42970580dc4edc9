package fsm_test

import (
	"encoding/binary"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// newMarkRig returns a rig with the queue "q" and the channel "in".
func newMarkRig(t *testing.T) *rig {
	r := newChannelRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("q", nil)
	return r
}

var source = fsm.FingerprintOf("a partition")

// takeOver makes a new reader take over the test's source of records (such as a Kafka partition), and
// returns the generation number that identifies that reader. It checks that the source's stored read
// position equals next.
func (r *rig) takeOver(next uint64) (generation uint64) {
	r.t.Helper()
	got := r.ok(fsm.Command{Op: fsm.OpMoveMark, Name: "in", Source: source})
	if got.Max != next {
		r.t.Errorf("the mark is at %d, want %d", got.Max, next)
	}
	return got.Version
}

// record returns the command that stores a record from an external source, such as a Kafka partition, and
// advances the channel's stored read position. The record has the given offset and no key. The
// "generation" argument identifies the reader, and "after" is the position that this reader expects to be
// stored.
func record(generation, after, offset uint64) fsm.Command {
	return fsm.Command{Op: fsm.OpMarkAndSend, Name: "in", Source: source, Generation: generation, After: after, Offset: offset, Queue: "q", Payload: "p"}
}

func (r *rig) messages(want uint64) {
	r.t.Helper()
	if n := r.stats("q").Total; n != want {
		r.t.Fatalf("%d messages, want %d", n, want)
	}
}

func TestARepeatedRecordIsStoredOnce(t *testing.T) {
	r := newMarkRig(t)
	g := r.takeOver(0)
	r.ok(record(g, 0, 5)) // Offsets may have gaps.
	r.ok(record(g, 6, 6))
	for range 2 { // A retry and a delayed first attempt both arrive.
		if got := r.ok(record(g, 0, 5)); got.ID != (fsm.MessageID{}) {
			t.Errorf("stored again as %+v", got.ID)
		}
	}
	r.messages(2)
	r.takeOver(7)
}

func TestNoRecordIsSkipped(t *testing.T) {
	r := newMarkRig(t)
	g := r.takeOver(0)
	r.ok(record(g, 0, 0))
	r.want(fsm.CodeVersionConflict, record(g, 2, 2)) // The record at offset 1 was lost in transit.
	r.messages(1)
	r.ok(record(g, 1, 1))
	r.ok(record(g, 2, 2))
	r.messages(3)
}

func TestAReplacedReaderStoresNothing(t *testing.T) {
	r := newMarkRig(t)
	before := r.takeOver(0)
	r.ok(record(before, 0, 0))
	now := r.takeOver(1)
	hash := r.m.Hash()
	r.want(fsm.CodeClaimLost, record(before, 1, 1))
	r.want(fsm.CodeClaimLost, fsm.Command{Op: fsm.OpMoveMark, Name: "in", Source: source, Generation: before, After: 1, Offset: 100})
	if r.m.Hash() != hash {
		t.Error("a refusal changed something")
	}
	r.ok(record(now, 1, 1))
	r.messages(2)
}

func TestAMarkIsMovedBackToReadAgain(t *testing.T) {
	r := newMarkRig(t)
	g := r.takeOver(0)
	r.ok(record(g, 0, 0))
	r.ok(record(g, 1, 1))
	back := fsm.Command{Op: fsm.OpMoveMark, Name: "in", Source: source, Generation: g, After: 2, Offset: 0}
	r.ok(back)
	r.want(fsm.CodeVersionConflict, back)
	r.ok(record(g, 0, 0))
	r.ok(record(g, 1, 1))
	r.messages(4)
}

// A source record whose deduplication key has already been processed advances the channel's stored read
// position. A record whose key is held by a delivery in progress does not.
func TestRecordsAreDeduplicatedByKey(t *testing.T) {
	r := newMarkRig(t)
	g := r.takeOver(0)
	keyed := func(after, offset uint64) fsm.Command {
		c := by(alice, fsm.OpMarkAndSend)
		c.Source, c.Generation, c.After, c.Offset = source, g, after, offset
		return c
	}
	r.ok(by(bob, fsm.OpClaim))
	r.want(fsm.CodeClaimInFlight, keyed(0, 0))
	r.ok(by(bob, fsm.OpReleaseClaim))
	r.ok(keyed(0, 0))
	r.want(fsm.CodeDuplicate, keyed(1, 1))
	r.ok(record(g, 2, 2))
	r.messages(2)
}

func TestARecordThatItsQueueRefusesMovesNoMark(t *testing.T) {
	r := newMarkRig(t)
	g := r.takeOver(0)
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	r.want(fsm.CodeQueueNotFound, record(g, 0, 0))
	r.takeOver(0)
}

func TestDeletingAChannelDeletesItsMarks(t *testing.T) {
	r := newMarkRig(t)
	r.ok(record(r.takeOver(0), 0, 0))
	r.ok(put("in", `{"changed":true}`))
	r.takeOver(1)
	r.ok(remove("in"))
	r.ok(put("in", "{}"))
	r.takeOver(0)
}

// A channel stores a position for each source, and deleting a Kafka topic does not remove that topic's
// positions. Unused sources can therefore pile up, so a channel that reaches its limit of sources must
// forget the oldest one.
func TestAChannelForgetsTheOldestSource(t *testing.T) {
	r := newMarkRig(t)
	take := func(n int) fsm.Result {
		c := fsm.Command{Op: fsm.OpMoveMark, Name: "in"}
		binary.BigEndian.PutUint32(c.Source[:], uint32(n))
		return r.ok(c)
	}
	const most = 100_000
	for n := range most {
		take(n)
	}
	r.ok(record(r.takeOver(0), 0, 0)) // This new source evicts the oldest source.
	take(1)                           // The channel already has a read position for this source, so no other source's position is evicted.
	r.takeOver(1)
	marks := 0
	for ch := range r.m.Image().Channels() {
		for m := range ch.Marks() {
			marks++
			if m.Source == (fsm.Fingerprint{}) {
				t.Error("the first source is remembered")
			}
		}
	}
	if marks != most {
		t.Errorf("%d marks, want %d", marks, most)
	}
}
