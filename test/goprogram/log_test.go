//lint:file-ignore SA1019 A released program may use deprecated names.

package goprogram

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/fsm"
)

func testLog(t *testing.T, dir string) {
	inspection, m, hashes := must(cluster.Inspect(dir)), fsm.New(), make(map[uint64]uint64)
	var texts []string
	for e := range inspection.Replay(inspection.Bounds()) {
		if e.Kind != "batch" {
			continue
		}
		texts, hashes[e.Index] = slices.AppendSeq(texts, e.Batch.Texts()), e.Hash
		if m.Apply(e.Index, e.Batch); m.Hash() != e.Hash {
			t.Errorf("inspected entry %d gives another hash", e.Index)
		}
	}
	inspection.Close()
	expect(t, "Replay", texts, sent)

	log := must(wal.Open(filepath.Join(dir, "log")))
	defer log.Close()
	texts, m = nil, fsm.New()
	for index := uint64(1); index <= must(log.LastIndex()); index++ {
		var entry raft.Log
		if check(log.GetLog(index, &entry)); entry.Type != raft.LogCommand {
			continue
		}
		batch := must(fsm.DecodeBatch(entry.Data))
		texts = slices.AppendSeq(texts, batch.Texts())
		if m.Apply(index, batch); m.Hash() != hashes[index] || !bytes.Equal(fsm.AppendBatch(nil, batch), entry.Data) {
			t.Errorf("decoded entry %d gives another hash or encoding", index)
		}
	}
	expect(t, "DecodeBatch", texts, sent)
}
