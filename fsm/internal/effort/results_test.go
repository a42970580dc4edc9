package effort_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// observe returns what users see of a scenario, each command of which is repeated for as long as the machine asks. It
// adds the number of those repetitions to repeats.
func (s scenario) observe(version fsm.Version, fill func(*backlog, int), ageSeconds int64, repeats *int) (seen []string) {
	b := newBacklog(version, fill, smallBacklog)
	b.apply(slices.Clone(s.before)...)
	b.nowMs += ageSeconds * 1000
	note := func(what string, v any) {
		text, _ := json.Marshal(v)
		seen = append(seen, what+": "+string(text))
	}
	for _, c := range s.commands(b) {
		if c.Op == fsm.OpReceive || c.Op == fsm.OpReceiveMany {
			continue // Receives have always given up after a number of expiries, so they depend on the sweep.
		}
		r := b.apply(c)[0]
		for ; r.Code == fsm.CodeCatchingUp; *repeats++ {
			r = b.apply(c)[0]
		}
		if c.QuotaFields&fsm.FieldMaxRetention != 0 { // The API reads the usage afterwards.
			r.Spool = &b.m.ImageAt(b.nowMs).Read(fsm.Query{Kind: fsm.QuerySpool, Spool: spool}).Spools[0]
		}
		note(fmt.Sprint("command ", c.Op), r)
	}
	last := fsm.MessageID{Queue: b.lease.Queue, Message: smallBacklog}
	for _, laterMs := range []int64{0, hour * 750, hour * 1000} {
		nowMs := b.nowMs + laterMs
		note("the last message", b.m.Read(nowMs, fsm.Query{Kind: fsm.QueryFind, Spool: spool, Message: last}).Found)
		image := b.m.ImageAt(nowMs)
		note("the queues", image.Read(fsm.Query{Kind: fsm.QueryStats, Spool: spool, Limit: batch}).Queues)
		for _, m := range image.Read(fsm.Query{Kind: fsm.QueryMessages, Spool: spool, Queue: "q", Limit: 2 * smallBacklog}).Messages {
			seen = append(seen, fmt.Sprint("message ", m.ID, m.State, m.ExpiresAtMs))
		}
	}
	return seen
}

func testSameResults(t *testing.T) {
	repeats := 0
	for _, kind := range slices.Sorted(maps.Keys(backlogs)) {
		for age, seconds := range ages {
			for _, s := range slices.DeleteFunc(scenarios(), scenario.isRecent) {
				want := append(s.observe(fsm.BoundedWork-1, backlogs[kind], seconds, &repeats), "the end")
				got := append(s.observe(fsm.BoundedWork, backlogs[kind], seconds, &repeats), "the end")
				for i := range want {
					if got[i] != want[i] {
						t.Errorf("%s, %s: %q gives\n%s, want\n%s", kind, age, s.name, got[i], want[i])
						break
					}
				}
			}
		}
	}
	if repeats == 0 {
		t.Error("no command had to wait")
	}
}
