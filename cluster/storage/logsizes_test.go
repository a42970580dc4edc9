package storage

import "testing"

func TestLogSizes(t *testing.T) {
	var s logSizes
	for i := uint64(1); i <= 100_000; i++ {
		s.add(i, i, 100)
	}
	for i := uint64(100_001); i <= 100_100; i++ {
		s.add(i, i, 1<<20)
	}
	expect := func(first uint64, bytes int64, want uint64) {
		t.Helper()
		if got := s.within(first, bytes); got+1 < want || got > want {
			t.Errorf("%d entries fit into %d bytes, want %d", got, bytes, want)
		}
	}
	expect(1, 10<<20, 10) // The newest 10 entries fill 10 MiB. An estimate from the average entry size would give 9,000.
	expect(1, 100<<20+500_000, 5100)
	if len(s.marks) > 200 {
		t.Errorf("%d marks for 110 MiB", len(s.marks))
	}
	s.add(100_051, 100_060, 1000) // entries from a new leader overwrite the end of the log
	expect(1, 1000+2<<20, 12)
	expect(100_040, 1000+2<<20, 12)
	if len(s.marks) > 20 {
		t.Errorf("%d marks for 21 entries", len(s.marks))
	}
	s.add(500_000, 500_009, 1000) // the log begins again after a snapshot
	expect(500_000, 500, 5)
}
