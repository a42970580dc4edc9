package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

func (r *rig) searchPayloads(text string, limit int, after uint64) fsm.QueryResult {
	return r.m.ImageAt(r.nowMs).Read(fsm.Query{Kind: fsm.QueryPayloads, Spool: fsm.DefaultSpool, Queue: "q", Text: text, Limit: limit, AfterMessage: after})
}

// The padding puts the text around the end of the first part in which a long payload is searched.
func TestAContinuedSearchFindsEachMatchOnce(t *testing.T) {
	words := rapid.StringOfN(rapid.RuneFrom([]rune("aAb€")), 1, 4, -1)
	rapid.Check(t, func(rt *rapid.T) {
		r := newDiagnosisRig(t, nil)
		text := words.Draw(rt, "text")
		var want, got []uint64
		for range 12 {
			padding := rapid.OneOf(rapid.Just(0), rapid.IntRange(32<<10-12, 32<<10)).Draw(rt, "padding")
			word := words.Draw(rt, "word")
			id := r.ok(send("q", strings.Repeat("\xff", padding)+word)).ID
			if strings.Contains(strings.ToLower(word), strings.ToLower(text)) {
				want = append(want, id.Message)
			}
		}
		moveOut(r.m, 2)
		var searched uint64
		for a := (fsm.QueryResult{More: true}); a.More; {
			a = r.searchPayloads(text, 2, a.Search.Last)
			searched += a.Search.Searched
			for _, m := range a.Messages {
				got = append(got, m.ID.Message)
			}
		}
		if !slices.Equal(got, want) || searched != 12 {
			rt.Fatalf("found %v among %d messages, want %v", got, searched, want)
		}
	})
}

func TestASearchIsBounded(t *testing.T) {
	for payloadBytes, bound := range map[int]uint64{1: fsm.MaxSearchedMessages, 1 << 20: fsm.MaxSearchedBytes >> 20} {
		r := newDiagnosisRig(t, nil)
		other := send("q", strings.Repeat("x", payloadBytes))
		for range bound {
			r.ok(other)
		}
		r.ok(send("q", "needle"))
		first := r.searchPayloads("needle", 10, 0)
		if len(first.Messages) != 0 || !first.More || first.Search.Searched != bound {
			t.Errorf("the first step found %v and got to %+v", first.Messages, first.Search)
		}
		if second := r.searchPayloads("needle", 10, first.Search.Last); len(second.Messages) != 1 || second.More {
			t.Errorf("the second step found %v and got to %+v", second.Messages, second.Search)
		}
	}
}

func TestASearchCountsThePayloadsThatItCannotRead(t *testing.T) {
	r := newDiagnosisRig(t, nil)
	r.ok(send("q", "a needle on a broken disk"))
	for run := range r.m.Image().Oldest() {
		r.m.Move(run, brokenDisk{fsm.ErrBadCopy}, 0)
	}
	r.ok(send("q", "a needle in memory"))
	if a := r.searchPayloads("needle", 10, 0); len(a.Messages) != 1 || a.Search != (fsm.PayloadSearch{Searched: 1, Unreadable: 1, Last: 2}) {
		t.Errorf("the search found %v and got to %+v", a.Messages, a.Search)
	}
}
