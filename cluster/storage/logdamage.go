package storage

// This file replaces the damaged files of a running node's log with a snapshot of its state.

// abandon stops using the log's current files, because one of them is damaged, and requests a snapshot. New
// entries go to a new segment. Once a snapshot covers the old segments, the node can restart without them.
func (s *checkedLog) abandon(path string, damage error) {
	s.log.Error("a part of the log on this node's disk cannot be read; the node will take a snapshot that replaces it. Check the disk", "file", path, "error", causeOf(damage))
	s.mustSeal.Store(s.wal != nil)
	last, _ := s.LastIndex() // It fails only if the log is closed.
	s.abandoned.Store(last)
	s.damaged.Store(&path)
	s.renew()
}

// sealIfAbandoned seals the last segment if [checkedLog.abandon] has requested it. Sealing writes to the
// log, and only one write may be unsynced at a time. StoreLogs therefore calls this method after the
// previous write has been fsynced, and before it begins the next.
func (s *checkedLog) sealIfAbandoned() {
	if !s.mustSeal.Load() {
		return
	}
	defer s.timed("writing the log")()
	last, err := s.LastIndex()
	if err == nil && last > 0 {
		err = s.wal.seal(last)
	}
	if err != nil { // The WAL cannot continue after a failed attempt; see DeleteRange.
		s.fault.hold(DiskError{s.Path, true, err})
	}
	s.abandoned.Store(last)
	s.mustSeal.Store(false)
}

// NeedsSnapshot reports whether a restart would have to read damaged log files, and a snapshot at the
// given applied index would make those files unnecessary.
func (s *checkedLog) NeedsSnapshot(applied uint64) bool {
	last := s.abandonedEnd()
	return s.Snapshot().Index < last && last <= applied
}

// Abandoned returns the last index in the abandoned log files, or 0 if there are none. The log abandons
// its files when it finds one of them damaged or missing. The entries up to the returned index should be
// removed once a snapshot covers them.
func (s *checkedLog) Abandoned() uint64 { return s.abandoned.Load() }

// abandonedEnd is like [checkedLog.Abandoned], but includes a write that was under way when the files were abandoned.
func (s *checkedLog) abandonedEnd() uint64 {
	if s.mustSeal.Load() {
		last, _ := s.LastIndex() // It fails only if the log is closed.
		return last
	}
	return s.abandoned.Load()
}

// noteRepair counts the damaged file as repaired once the snapshot covers it.
func (s *checkedLog) noteRepair() {
	if path := s.damaged.Load(); path != nil && s.Snapshot().Index >= s.abandonedEnd() && s.damaged.CompareAndSwap(path, nil) {
		s.repairs.Add(1)
	}
}

// doWithout reports whether the node can continue without a damaged entry, and takes the steps for that.
func (s *checkedLog) doWithout(index uint64, damage error) bool {
	switch {
	case index <= s.Snapshot().Index:
		if s.reported.Swap(index) != index {
			s.log.Error("an old log entry is damaged; the snapshot covers it, so nothing is lost. Check the disk", "file", s.fileOf(index), "index", index)
			s.repairs.Add(1)
		}
	case s.inMemory == nil || index > s.inMemory():
		return false
	case index > s.abandoned.Load():
		s.abandon(s.fileOf(index), damage)
	}
	return true
}
