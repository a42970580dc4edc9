package storage

import (
	"log/slog"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type countedVotes struct {
	raft.StableStore
	writes int
}

func (c *countedVotes) Set(key, value []byte) error {
	c.writes++
	return c.StableStore.Set(key, value)
}

func TestEachProcessWritesATermOnce(t *testing.T) {
	votes, cfg := new(countedVotes), &Config{Dir: t.TempDir(), NodeID: "a", Logger: slog.New(slog.DiscardHandler), Tuning: DefaultTuning()}
	cfg.WrapVotes = func(s raft.StableStore) raft.StableStore {
		votes.StableStore = s
		return votes
	}
	for start := range uint64(2) { // The second start begins with the term that the first one left.
		dir, err := Open(cfg, Hooks{}, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		votes.writes = 0
		for _, term := range []uint64{7, 7, 8, 8} {
			if err := dir.Stable.SetUint64([]byte(CurrentTerm), start+term); err != nil {
				t.Fatal(err)
			}
		}
		if term, err := dir.Stable.GetUint64([]byte(CurrentTerm)); term != start+8 || votes.writes != 2 {
			t.Errorf("the term is %d after %d writes, want %d after 2 (error: %v)", term, votes.writes, start+8, err)
		}
		dir.Close()
	}
}
