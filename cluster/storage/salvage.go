package storage

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Salvage returns the last state that the directory proves, and the index of its last entry. That is the newest
// intact snapshot, with the entries that follow it up to the first damaged or missing one. Later entries are
// not applied, because their ids and results depend on the lost one. [Inspection.Damages] lists what was in the way.
//
// Salvage calls relieve to take payloads out of memory. It reads no payload file.
func (i *Inspection) Salvage(relieve func(*fsm.Machine) error) (m *fsm.Machine, index uint64, err error) {
	if swapping(i.dir) {
		return nil, 0, errors.New("a reset, a restore or a recovery of it is unfinished. Run that command again first")
	}
	if r, ok := i.log.(*walReader); ok && len(r.segments) == 0 && len(i.damages) > 0 { // Damage can make the list of segments look empty.
		r.segments = r.listSegments()
		r.findBounds()
	}
	s := &state{relieve: relieve}
	load := func(meta raft.SnapshotMeta) bool { return s.load(i, meta) }
	if !slices.ContainsFunc(i.salvageableSnapshots(), load) {
		s.m, s.index = fsm.New(), 0
	}
	if s.err == nil {
		s.applyIntact(i)
	}
	switch {
	case s.err != nil:
		return nil, 0, s.err
	case slices.ContainsFunc(i.damages, func(d Damage) bool { return d.Later }):
		return nil, 0, errors.New("a later version wrote it. Use that version")
	case s.m.ClusterID() == "":
		return nil, 0, errors.New("it holds no readable state of a cluster. Use another node's directory or a backup. " +
			"A node that was reset has its old data in the subdirectory replaced-TIME")
	}
	return s.m, s.index, nil
}

// salvageableSnapshots lists the snapshots, the newest first. It includes those whose metadata is damaged,
// because a snapshot's state has its own checksums and index.
func (i *Inspection) salvageableSnapshots() []raft.SnapshotMeta {
	all := slices.Clone(i.Snapshots)
	for _, d := range i.damages {
		if filepath.Base(d.Path) != snapshotMetaFile {
			continue
		}
		meta := raft.SnapshotMeta{ID: filepath.Base(filepath.Dir(d.Path))}
		f, err := os.Open(i.snapshotPath(meta))
		if err != nil {
			continue
		}
		if header, err := snapshot.ReadHeader(f, i.files); err == nil {
			meta.Index = header.Index
			all = append(all, meta)
		}
		f.Close()
	}
	slices.SortStableFunc(all, func(a, b raft.SnapshotMeta) int { return cmp.Compare(b.Index, a.Index) })
	return all
}

// applyIntact applies the log for as long as each entry is intact and directly follows the state.
func (s *state) applyIntact(i *Inspection) {
	first, last := i.Bounds()
	s.m.DeferExpansion()
	for e := range i.entries(s.index+1, math.MaxUint64) {
		switch {
		case e.Kind == EntryDamaged || e.Kind == EntryLater:
			return
		case e.Index != s.index+1:
			i.damaged(i.dir, fmt.Errorf("the log continues with entry %d instead of entry %d", e.Index, s.index+1))
			return
		case e.Kind == EntryBatch:
			s.m.Apply(e.Index, e.Batch)
			if s.err = s.relieve(s.m); s.err != nil {
				return
			}
		}
		s.index = e.Index
		i.Progress.tell("replaying the log", int64(e.Index-first), int64(last-first))
	}
}
