package peer

import (
	"reflect"
	"testing"
	"time"
)

func TestAnAnnouncementCommitsNoMoreThanWasSentAndFsynced(t *testing.T) {
	for name, c := range map[string]struct{ fsynced, want uint64 }{"all is fsynced": {20, 9}, "the fsync is late": {8, 8}} {
		t.Run(name, func(t *testing.T) {
			s := newTestStream(t, time.Hour)
			s.t.config.FsyncedUpTo = func(index uint64) uint64 { return min(index, c.fsynced) }
			s.mustSend(t, appendAfter(7, 2))
			s.respond(true)
			s.sendCommitIndex(20)
			want := appendAfter(9, 0)
			want.LeaderCommitIndex = c.want
			if got, _ := s.respond(true); !reflect.DeepEqual(got, want) {
				t.Errorf("the announcement arrived as %+v", got)
			}
		})
	}
}

func TestAnAnnouncementNeedsNewsFromTheLeaderOfTheTerm(t *testing.T) {
	for name, c := range map[string]struct {
		term, resigned, commit uint64
		entries, want          int
	}{
		"a new commit":           {term: 3, commit: 8, entries: 1, want: 1},
		"the index of before":    {term: 3, commit: 7, entries: 1},
		"an entry not yet sent":  {term: 3, commit: 8},
		"a later leader's index": {term: 4, commit: 8, entries: 1},
		"after resigning":        {term: 3, resigned: 3, commit: 8, entries: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNoticeStreamIn(t, c.term, threeVoters, nil)
			if err := s.send(*appendAfter(7, c.entries)); err != nil {
				t.Fatal(err)
			}
			s.respond(true)
			s.t.resigned.Store(c.resigned)
			s.sendCommitIndex(c.commit)
			s.mu.Lock()
			defer s.mu.Unlock()
			if got := len(s.pending); got != c.want {
				t.Errorf("sent %d requests, want %d", got, c.want)
			}
		})
	}
}
