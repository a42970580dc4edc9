package backlog

import (
	"math/big"

	"github.com/spoolraft/spoolraft/fsm"
)

// blockBytes is the unit in which parts of a file are freed.
const blockBytes = 4 << 10

// neededBlocks has a bit for each block of a file that holds a payload which is still needed.
type neededBlocks map[*file]*big.Int

func (n neededBlocks) add(p *fsm.Placed) {
	f, ok := p.In.(*file)
	if !ok {
		return
	}
	if n[f] == nil {
		n[f] = new(big.Int)
	}
	for block := p.At / blockBytes; block*blockBytes < p.At+int64(p.Bytes); block++ {
		n[f].SetBit(n[f], int(block), 1)
	}
}

// Reclaim frees the disk space of the payloads that the snapshot does not need, although the
// snapshot could not be stored. A full disk then has room for the next attempt. index is the
// snapshot's log index, and every one of its messages must have been passed to [Intake.Place].
//
// A snapshot is committed, so a message that this node has at an earlier index and the snapshot
// lacks is gone permanently. The node treats what its old state still refers to as missing.
func (in *Intake) Reclaim(index uint64) {
	// The messages of a snapshot without adopted rules are not placed.
	if have := in.have.Header(); have.Index > index || have.Rules == 0 {
		return
	}
	files := liveBytes(in.have)
	in.kept.each(func(f *file) { files[f] = 0 })
	for f := range files {
		in.needed.freeRest(f)
	}
}

// Reclaim frees the space of the payloads that these files have and a later state does not need. It
// is for a node whose disk is too full for the snapshot that would release the files. The state must
// not be older than the snapshot that refers to them.
func (f *Files) Reclaim(later *fsm.Image) {
	needed := make(neededBlocks)
	for s := range later.Stored() {
		needed.add(&s.Placed)
	}
	f.each(needed.freeRest)
}

// freeRest frees the blocks of a file that are not needed.
func (n neededBlocks) freeRest(f *file) {
	switch needed := n[f]; {
	case f.compacted.Load(): // Until the next snapshot, a restart reads the payloads that were copied from it.
	case needed == nil:
		f.store.remove(f.path)
	default:
		f.punchExcept(needed)
	}
}

// punchExcept frees the blocks of a file whose bits are not set.
func (f *file) punchExcept(needed *big.Int) {
	blocks := int(f.bytes / blockBytes)
	for from := 0; from < blocks; from++ {
		to := from
		for to < blocks && needed.Bit(to) == 0 {
			to++
		}
		if to > from {
			f.punch(int64(from)*blockBytes, int64(to-from)*blockBytes)
		}
		from = to
	}
}
