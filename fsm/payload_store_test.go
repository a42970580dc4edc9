package fsm

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// plainPayloads is a simple reference implementation of [payloadStore].
type plainPayloads map[uint64]string

func stamped(text string) payloadLayout {
	return payloadLayout{uint32(len(text)), new(checksummer).of(text), 0}
}

// differ fails the test unless p holds the same payloads as plain, the reference implementation.
func (plain plainPayloads) differ(t *rapid.T, p *payloadStore) {
	t.Helper()
	var from PlaceReader
	var all, placedBytes uint64
	for _, number := range slices.Sorted(maps.Keys(plain)) {
		want := plain[number]
		alone, where := p.get(number, stamped(want))
		together, err := alone, error(nil)
		if where != nil {
			placedBytes += uint64(len(want))
			together, err = from.Read(where)
			if err := load(new(TraceContext), new(Envelope), &alone, &where); err != nil {
				t.Fatal(err)
			}
		}
		if alone != want || together != want || err != nil {
			t.Fatalf("payload %d is %.20q, and %.20q where all are read, %v; want %.20q", number, alone, together, err, want)
		}
		all += uint64(len(want))
	}
	if beside := p.size.InMemory + p.size.Placed - all; p.size.Placed != placedBytes || beside > textOverhead*uint64(len(plain)) {
		t.Fatalf("the sizes are %+v for %d payloads of %d bytes", p.size, len(plain), all)
	}
	for _, e := range p.full.From(0) {
		if e.Value.left == 0 {
			t.Fatalf("the run from %d on is there, and empty", e.Number)
		}
	}
}

// This test compares the [payloadStore] type with a map. At random steps, the test also takes copy-on-write
// copies (images), and later checks that they have not changed.
func TestPayloadsAreLikeAMap(t *testing.T) {
	type pair struct {
		payloadStore
		plain plainPayloads
	}
	CheckProperty(t, func(t *rapid.T) {
		epoch, number := uint64(1), uint64(0)
		now := pair{newPayloadStore(epoch), plainPayloads{}}
		var images []pair
		fork := func() {
			images = append(images, pair{now.payloadStore, maps.Clone(now.plain)})
			epoch++
			now.payloadStore = now.fork(epoch)
		}
		fork()
		t.Repeat(map[string]func(*rapid.T){
			"send": func(t *rapid.T) {
				number += rapid.SampledFrom([]uint64{0, 0, 1, 1 << 15, 1 << 40}).Draw(t, "gap")
				size := rapid.SampledFrom([]int{0, 1, 100, runBytes / 3, runBytes + 1}).Draw(t, "bytes")
				for range rapid.IntRange(1, max(1, min(3*runMessages, 5*runBytes/(size+1)))).Draw(t, "many") {
					number++
					text := strings.Repeat(string(rune('a'+number%26)), size)
					now.push(number, 1, text)
					now.plain[number] = text
				}
			},
			"remove": func(t *rapid.T) {
				numbers := slices.Sorted(maps.Keys(now.plain))
				step := rapid.IntRange(1, 5).Draw(t, "step")
				for i := rapid.IntRange(0, len(numbers)).Draw(t, "first"); i < len(numbers); i += step {
					gone := stamped(now.plain[numbers[i]])
					delete(now.plain, numbers[i])
					now.remove(numbers[i], gone, func(number uint64) bool { _, ok := now.plain[number]; return ok })
				}
			},
			"image": func(*rapid.T) { fork() },
			"move": func(t *rapid.T) {
				from := rapid.SampledFrom(images).Draw(t, "from").payloadStore
				for first, many := uint64(0), rapid.IntRange(1, 5).Draw(t, "many"); many > 0; many-- {
					found := from.inMemory(first)
					if found == nil {
						return
					}
					r := newRun(1, found)
					now.move(&r, strings.NewReader("before"+strings.Join(r.Texts, "")), 6)
					first = found.first + 1
				}
			},
			"restore": func(t *rapid.T) {
				again := newPayloadStore(epoch)
				for _, number := range slices.Sorted(maps.Keys(now.plain)) {
					if text, where := now.get(number, stamped(now.plain[number])); where != nil {
						again.pushPlaced(number, 1, where)
					} else {
						again.push(number, 1, text)
					}
				}
				now.payloadStore = again
				for _, i := range images {
					i.plain.differ(t, &i.payloadStore)
				}
				// Drop the copies that were taken before the restore, so that the "move" action uses only copies of the
				// restored payloads.
				images = nil
				fork()
			},
			"": func(t *rapid.T) { now.plain.differ(t, &now.payloadStore) },
		})
		for _, i := range images {
			i.plain.differ(t, &i.payloadStore)
		}
	})
}

// A compaction copies a run (the payloads of consecutive messages) to a new file. Meanwhile, most of those
// messages are removed. The remaining messages must still switch to the copies in the new file, or the
// compaction would have copied their payloads in vain.
func TestARunThatIsThinnedWhileItIsWrittenMoves(t *testing.T) {
	p, plain := newPayloadStore(1), plainPayloads{}
	for number := uint64(1); number <= 3*runMessages; number++ {
		plain[number] = strconv.FormatUint(number, 10)
		p.push(number, 1, plain[number])
	}
	taken := newRun(1, p.inMemory(runMessages+1))
	p = p.fork(2)
	for number := uint64(runMessages + 1); number <= 2*runMessages; number++ {
		if gone := stamped(plain[number]); number%50 != 0 {
			delete(plain, number)
			p.remove(number, gone, func(number uint64) bool { return plain[number] != "" })
		}
	}
	if !p.move(&taken, strings.NewReader(strings.Join(taken.Texts, "")), 0) {
		t.Fatal("the run was not moved")
	}
	for number := uint64(300); number <= 500; number += 50 {
		_, where := p.get(number, stamped(plain[number]))
		if got, err := new(PlaceReader).Read(where); got != plain[number] || err != nil {
			t.Errorf("payload %d is %q, %v", number, got, err)
		}
	}
}
