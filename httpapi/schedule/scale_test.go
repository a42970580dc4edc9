package schedule

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func (r *rig) putMany(count int, d Definition) {
	for i := range count {
		d.Tenant = fmt.Sprint("t", i%(count/2))
		r.put(fmt.Sprint("c", i), d)
	}
}

func TestTheWorkDoesNotGrowWithTheSchedules(t *testing.T) {
	work := func(count int) []int {
		r := newRig(t)
		r.putMany(count, every(3600))
		r.at(1)
		var reads []int
		for _, step := range []func(){
			func() { r.put("s", every(10)); r.at(1) },
			func() { r.put("s", every(5)); r.at(1) },
			func() { r.at(2) },
			func() { r.at(5, 5) },
			func() { must(t, r.store.Delete(t.Context(), "s")); r.at(5) },
			func() {
				if page, _, err := r.store.List(t.Context(), Filter{Tenant: "t7"}, "", 100); err != nil || len(page) != 2 {
					t.Errorf("the tenant has %d schedules: %v", len(page), err)
				}
			},
		} {
			r.documentsRead = 0
			step()
			reads = append(reads, r.documentsRead)
		}
		return reads
	}
	if few, many := work(1000), work(5000); !slices.Equal(few, many) {
		t.Errorf("the steps read %v documents with few schedules, and %v with many", few, many)
	}
}

func TestManySchedulesTickOnceInBoundedRounds(t *testing.T) {
	const count = 5 * roundVisits
	r := newRig(t)
	r.putMany(count, every(3600))
	r.writesNothing(func() { r.at(1); r.elect(); r.at(3599) })
	rounds := 0
	r.network = func(cs []fsm.Command) []fsm.Outcome {
		if len(cs) > roundVisits {
			t.Errorf("a round has %d commands", len(cs))
		}
		rounds++
		return r.apply(cs)
	}
	r.elapsed = 3600
	r.runner.round(t.Context())
	r.elect()
	r.at(3600, slices.Repeat([]int64{3600}, count)...)
	if rounds != count/roundVisits {
		t.Errorf("the ticks took %d rounds", rounds)
	}
}

func TestALargeSpoolSharesItsSeries(t *testing.T) {
	r := newRig(t)
	r.put("s", every(3600))
	r.apply([]fsm.Command{{Op: fsm.OpCreateSpool, Spool: "customers"}})
	r.store.Spool = "customers"
	r.putMany(maxNamed, every(3600))
	r.at(3600, 3600)
	r.apply([]fsm.Command{{Op: fsm.OpCreateQueue, Spool: "customers", Queue: "q"}})
	got := r.runner.metrics.sample()
	if len(got) != 2 || got[labels{spool: "customers"}].blocked != 1 || got[labels{"default", "s"}].sent != 1 {
		t.Errorf("the series are %v", got)
	}
	r.at(3601, slices.Repeat([]int64{3600}, maxNamed)...)
	if got := r.runner.metrics.sample()[labels{spool: "customers"}]; got != (sample{sent: maxNamed}) {
		t.Errorf("the large spool has %+v", got)
	}
}
