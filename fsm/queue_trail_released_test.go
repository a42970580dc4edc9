package fsm_test

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// The moment within an entry at which a trail is shortened decides which rows it keeps, so it is a rule of the log.
func TestTrailsAreShortenedAsReleased(t *testing.T) {
	const hashInRelease070 = 0x5a2b8e72b2bfb989
	m, dice := fsm.New(), rand.New(rand.NewPCG(1, 2))
	apply := func(commands ...fsm.Command) {
		index := m.AppliedIndex() + 1
		for i, r := range m.Apply(index, fsm.Batch{NowMs: int64(index) * 2000, Commands: commands}) {
			if r.Code != fsm.CodeOK {
				t.Fatalf("operation %d has the result %d", commands[i].Op, r.Code)
			}
		}
	}
	throttled := fsm.Patch{Set: fsm.FieldCoalesce | fsm.FieldDeadLetterQueue, To: fsm.Settings{Coalesce: fsm.Throttle, DeadLetterQueue: "dead"}}
	apply(
		fsm.Command{Op: fsm.OpInit, ClusterID: "c", Secret: fsm.Secret{1}}, fsm.AdoptRules(31, false),
		fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "dead"},
		fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q", Patch: throttled},
		fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "c", Payload: "{}"}, fsm.Command{Op: fsm.OpMoveMark, Name: "c"},
	)
	var offset, hashes uint64
	for entry := range 300 {
		commands := make([]fsm.Command, 100)
		for i := range commands {
			c := fsm.Command{Op: []fsm.Op{fsm.OpSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend}[dice.IntN(3)], Spool: fsm.DefaultSpool, Queue: "q"}
			c.Envelope, _ = fsm.NewEnvelope(strconv.Itoa(dice.IntN(20_000)), nil)
			c.Name, c.Key, c.WindowSeconds, c.MaxKeys = "c", fsm.FingerprintOf(strconv.Itoa(100*entry+i)), 60, 1e6
			if c.Op == fsm.OpMarkAndSend {
				c.Generation, c.After, c.Offset = 1, offset, offset
				offset++
			}
			c.Priority, c.DelaySeconds = uint8(dice.IntN(3)), dice.Uint32N(100)
			commands[i] = c
		}
		apply(commands...)
		hashes += m.Hash()
	}
	if hashes != hashInRelease070 {
		t.Errorf("the sum of the hashes is %#x", hashes)
	}
}
