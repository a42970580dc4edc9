package backlog

import (
	"math/big"

	"github.com/spoolraft/spoolraft/fsm"
)

// blockBytes is the unit in which parts of a file are freed.
const blockBytes = 4 << 10

// neededBlocks maps each file to a bitmap of its blocks. A bit is set if the block holds a payload that is
// still needed.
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

// Reclaim frees disk space after an incoming snapshot could not be stored because the disk is full. It
// frees the payloads in this node's files that the snapshot does not need, so that the next attempt can
// succeed. The index argument is the snapshot's log index. Every message of the snapshot must have been
// passed to [Intake.Place].
//
// This is safe because a snapshot holds only committed state. If this node's older state has a message
// that the snapshot lacks, a committed entry has removed that message. If the old state still refers to a
// freed payload, the node treats that payload as missing.
func (in *Intake) Reclaim(index uint64) {
	// Do nothing if this node's state is newer than the snapshot.
	//
	// Also do nothing if this node's state is still at log version 0 (Rules is 0), because the snapshot may
	// then be at version 0 too. [Intake.Place] records in in.needed which disk blocks to keep, but it is never
	// called for the messages of a version 0 snapshot. The code below would therefore free payloads that are
	// still needed.
	if have := in.have.Header(); have.Index > index || have.Rules == 0 {
		return
	}
	files := liveBytes(in.have)
	in.kept.each(func(f *file) { files[f] = 0 })
	for f := range files {
		in.needed.freeRest(f)
	}
}

// Reclaim frees disk space within f, the payload files that one snapshot refers to. It frees the payloads
// that are no longer needed by "later", a read-only copy of the state that must not be older than that
// snapshot.
//
// Files are normally deleted once a newer snapshot no longer refers to them. A node calls Reclaim if its
// disk is too full to write that newer snapshot.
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
	case f.compacted.Load(): // A compaction may have copied the file's live payloads to a new file. Keep this one intact, because a restart before the next snapshot would still read it.
	case needed == nil:
		f.store.remove(f.path)
	default:
		f.punchExcept(needed)
	}
}

// punchExcept frees each block of the file whose bit in needed is not set.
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
