package capacity

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
)

// The holders fill a resource, and then grow for as long as the rule lets them, together or one after another.
func TestGrowingHoldersLeaveRoomForASmallOne(t *testing.T) {
	const full, size, step = 70 << 20, 15 << 20, 2 << 10
	for seed := range uint64(60) {
		dice := rand.New(rand.NewPCG(seed, 0))
		fillers, latecomers := []int{1, 2, 10, 300}[dice.IntN(4)], []int{0, 1, 10, 100}[dice.IntN(4)]
		overshoot, together := dice.Int64N(size/2), dice.IntN(2) == 0
		sizes := make([]int64, fillers+latecomers)
		for i := range fillers {
			sizes[i] = (full + overshoot) / int64(fillers)
		}
		left, first := size-overshoot, sizes[0]
		current := func() share { return shareOf(newMargin(size, left), slices.Clone(sizes)) }
		for grew := true; grew; {
			grew = false
			limit := current().limit
			for i := range sizes {
				adds := max((limit-sizes[i])/int64(16*len(sizes)), step)
				if !together {
					adds = max((limit-sizes[i])/16, step)
				}
				if sizes[i]+adds < limit {
					sizes[i], left, grew = sizes[i]+adds, left-adds, true
					if !together {
						break
					}
				}
			}
		}
		if s := current(); sizes[0] != first || left < size/8 || s.limit < step {
			t.Errorf("seed %d: the first holder grew by %d, %d bytes are left, and the share is %+v", seed, sizes[0]-first, left, s)
		}
	}
}

// A queue without a backlog still holds its deduplication keys, and connections or a second backlog can take much of the margin.
func TestManyHoldersOfAThousandthKeepWorking(t *testing.T) {
	const backlog, size = 150 << 20, 38 << 20
	for _, large := range []int64{1, 3, 10} {
		for _, count := range []int{1, 100, 300} {
			sizes := slices.Concat(slices.Repeat([]int64{backlog / 1000}, count), slices.Repeat([]int64{backlog / large}, int(large)))
			for left := int64(size); left > size/4; left -= size / 20 {
				if s := shareOf(newMargin(size, left), sizes); min(s.limit, s.small) <= sizes[0] || s.limit >= backlog/large {
					t.Errorf("with %d such holders, %d large ones and %d bytes left, the share is %+v", count, large, left, s)
				}
			}
		}
	}
}

func TestHoldersAreRefusedInTheOrderOfTheirSizes(t *testing.T) {
	sizes := []int64{10, 3000, 20_000, 50_000}
	for left, want := range map[int64]int{15_000: 1, 12_000: 2, 8000: 3, 0: 4, -500: 4} {
		s := shareOf(newMargin(15_000, left), sizes)
		if fitting, _ := slices.BinarySearch(sizes, s.limit); len(sizes)-fitting != want {
			t.Errorf("with %d bytes left, the limit is %d, which should refuse %d holders", left, s.limit, want)
		}
		if s.small <= sizes[0] || s.small > sizes[1] {
			t.Errorf("with %d bytes left, a holder is small below %d", left, s.small)
		}
	}
}

func TestAPeakUsesUpNoMarginButStoredDataDoes(t *testing.T) {
	var f peakFilter
	now := time.Now()
	for i, step := range []struct {
		after                  time.Duration
		stored, measured, want int64
	}{{0, 0, 90, 90}, {peakTime / 4, 0, -10, 90}, {peakTime / 4, 30, -10, 60}, {peakTime / 4, 0, 70, 70}, {peakTime / 2, 0, 5, 70}, {peakTime / 2, 0, 5, 5}} {
		now = now.Add(step.after)
		f.stored.Add(step.stored)
		if got := f.filter(newMargin(100, step.measured), now); got.left != step.want {
			t.Errorf("after step %d, %d is left, want %d", i, got.left, step.want)
		}
	}
}

func TestEachDestinationHasItsOwnPace(t *testing.T) {
	var p pacer
	busy, quiet, now := destination{queue: "busy"}, destination{queue: "quiet"}, time.Now()
	if !p.take(busy, time.Minute, now) || p.take(busy, 0, now.Add(time.Second)) || !p.take(quiet, 0, now) {
		t.Error("only the second send of the busy queue should wait")
	}
	if p.forget(now.Add(time.Second)); len(p.paid) != 1 || !p.take(busy, 0, now.Add(time.Minute)) {
		t.Errorf("the busy queue should be remembered until its time is paid: %v", p.paid)
	}
}

func TestAFullNodeNamesItsClientsOnlyIfTheyTakeMuch(t *testing.T) {
	for _, test := range []struct {
		on      Resource
		clients int64
		kind    string
		want    string
	}{
		{Memory, 30, "node_crowded", "connections and requests take about 30% of the memory of a,"},
		{Memory, 9, "node_full", "a has too little memory left, so sends to the largest queues are rejected: ack or delete"},
		{DiskSpace, 30, "node_full", "a has too little disk left"},
	} {
		kind, got := (&Shortage{Node: "a", Resource: test.on, margin: newMargin(15, 15)}).Warning(mesh.Resources{Memory: 100, MemoryClients: test.clients})
		if kind != test.kind || !strings.HasPrefix(got, test.want) {
			t.Errorf("%+v: %s: %s", test, kind, got)
		}
	}
}
