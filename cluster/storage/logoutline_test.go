package storage

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"
)

func TestAnOutlineLeavesOutOnlyTheDataOfVerifiedCommandsUntilItEnds(t *testing.T) {
	const verified = 6
	store, dir := raft.NewInmemStore(), &Directory{Log: new(checkedLog)}
	entries := []raft.Log{
		{Term: 1, Type: raft.LogConfiguration}, {Term: 1}, {Term: 1}, {Term: 2}, {Term: 2, Type: raft.LogConfiguration}, {Term: 2}, {Term: 2},
	}
	for i := range entries {
		e := &entries[i]
		e.Index, e.Data = uint64(i+1), []byte{byte(i)}
		if err := store.StoreLog(e); err != nil {
			t.Fatal(err)
		}
		if e.Index <= verified {
			dir.Log.verified.add(e)
		}
	}
	outline := dir.Outline(store)
	for _, starting := range []bool{true, false} {
		for _, want := range entries {
			if starting && want.Type == raft.LogCommand && want.Index <= verified {
				want.Data = nil
			}
			var got raft.Log
			err := outline.GetLog(want.Index, &got)
			if same := got.Index == want.Index && got.Term == want.Term && got.Type == want.Type; err != nil || !same || !bytes.Equal(got.Data, want.Data) {
				t.Errorf("starting %t: got %+v and %v, want %+v", starting, got, err, want)
			}
		}
		outline.End()
	}
}
