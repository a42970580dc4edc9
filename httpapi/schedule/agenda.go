package schedule

import (
	"cmp"

	"github.com/tidwall/btree"
)

// visit is the time at which a schedule next needs the runner's attention.
type visit struct {
	at int64
	id string
}

// agenda holds at most one visit for each schedule. A visit may be too early, but never too late.
type agenda struct {
	byTime *btree.BTreeG[visit]
	times  map[string]int64
}

func newAgenda() *agenda {
	earlier := func(a, b visit) bool { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.id, b.id)) < 0 }
	return &agenda{byTime: btree.NewBTreeG(earlier), times: map[string]int64{}}
}

// set replaces a schedule's visit. The time never removes it.
func (a *agenda) set(id string, at int64) {
	a.byTime.Delete(visit{a.times[id], id})
	delete(a.times, id)
	if at != never {
		a.byTime.Set(visit{at, id})
		a.times[id] = at
	}
}

// advance makes a schedule's visit no later than the given time.
func (a *agenda) advance(id string, at int64) {
	if planned, ok := a.times[id]; !ok || at < planned {
		a.set(id, at)
	}
}

// firstDue returns the schedule that has waited longest for its visit.
func (a *agenda) firstDue(now int64) (id string, ok bool) {
	first, ok := a.byTime.Min()
	return first.id, ok && first.at <= now
}
