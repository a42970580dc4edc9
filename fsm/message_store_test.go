package fsm

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// plainMessages is a simple reference implementation of [messageStore].
type plainMessages map[uint64]message

// differ compares m with the reference.
func (p plainMessages) differ(t *rapid.T, m *messageStore, nowMs int64) {
	t.Helper()
	numbers := slices.Sorted(maps.Keys(p))
	var waiting []timed
	for _, n := range numbers {
		if p[n].state == StateVisible {
			waiting = append(waiting, timed{p[n].dueMs, n})
		}
	}
	slices.SortFunc(waiting, func(a, b timed) int {
		if lessTimed(a, b) {
			return -1
		}
		return 1
	})
	visible := 0
	for visible < len(waiting) && waiting[visible].atMs <= nowMs {
		visible++
	}
	if m.len() != len(p) || m.waiting() != len(waiting) || m.visible(nowMs) != visible {
		t.Fatalf("%d messages, %d waiting, %d visible; want %d, %d, %d", m.len(), m.waiting(), m.visible(nowMs), len(p), len(waiting), visible)
	}
	if first, ok := m.firstWaiting(); ok != (len(waiting) > 0) || ok && first != waiting[0] {
		t.Fatalf("%+v waits first, of %d", first, len(waiting))
	}
	lowest, x, some := m.min()
	highest, y, _ := m.max()
	if some != (len(p) > 0) || some && (lowest != numbers[0] || x != p[lowest] || highest != numbers[len(numbers)-1] || y != p[highest]) {
		t.Fatalf("from %d to %d: %+v, %+v", lowest, highest, x, y)
	}
	if some {
		from := rapid.Uint64Range(lowest-1, highest+1).Draw(t, "from")
		at, _ := slices.BinarySearch(numbers, from)
		if x, ok := m.get(from); x != p[from] || ok != slices.Contains(numbers[at:], from) {
			t.Fatalf("message %d is %+v, %t", from, x, ok)
		}
		numbers = numbers[at:]
		m.ascend(from, func(n uint64, x message) bool {
			if len(numbers) == 0 || n != numbers[0] || x != p[n] {
				t.Fatalf("from %d comes %d, %+v, where %d are to come", from, n, x, len(numbers))
			}
			numbers = numbers[1:]
			return true
		})
	}
	if len(numbers) > 0 {
		t.Fatalf("message %d did not come, nor %d more", numbers[0], len(numbers)-1)
	}
	for _, e := range m.untouched.full.From(0) {
		if k := e.Value; k.len() == 0 || cap(k.numbers) > max(minCapacity, 4*k.len()+3) {
			t.Fatalf("the chunk from %d on has %d messages, and room for %d", e.Number, k.len(), cap(k.numbers))
		}
	}
}

// change picks every nth message of a random range, and removes it, leases it or returns it to the queue.
func (p plainMessages) change(t *rapid.T, m *messageStore, nowMs int64) {
	numbers := slices.Sorted(maps.Keys(p))
	if len(numbers) == 0 {
		return
	}
	first, step := rapid.IntRange(0, len(numbers)-1).Draw(t, "first"), rapid.IntRange(1, 5).Draw(t, "step")
	many, what := rapid.IntRange(1, 2*chunkMessages).Draw(t, "many"), rapid.IntRange(0, 2).Draw(t, "what")
	for ; first < len(numbers) && many > 0; first, many = first+step, many-1 {
		n := numbers[first]
		was, x := p[n], p[n]
		switch what {
		case 0:
			m.remove(n, was)
			delete(p, n)
			continue
		case 1:
			x = was.delivered(nowMs + 1000)
		case 2:
			x = was.returned(nowMs + int64(step) - 2)
		}
		m.replace(n, was, x)
		p[n] = x
	}
}

// This test compares the [messageStore] type with a map. It also makes copy-on-write copies of the messages,
// as creating an [Image] does. It checks those copies, and changes them too.
func TestMessagesAreLikeAMap(t *testing.T) {
	type pair struct {
		messageStore
		plain plainMessages
		nowMs int64
	}
	CheckProperty(t, func(t *rapid.T) {
		epoch, number := uint64(1), uint64(0)
		now := pair{newMessageStore(epoch), plainMessages{}, 1}
		var images []pair
		t.Repeat(map[string]func(*rapid.T){
			"send": func(t *rapid.T) {
				number += rapid.SampledFrom([]uint64{0, 0, 0, 1 << 15, 1 << 40}).Draw(t, "gap")
				now.nowMs += rapid.SampledFrom([]int64{0, 0, 1, 1 << 31, 1 << 33}).Draw(t, "pause")
				dated, delayed := rapid.Bool().Draw(t, "dated"), rapid.IntRange(2, 300).Draw(t, "delayed")
				for many := rapid.IntRange(1, 3*chunkMessages).Draw(t, "many"); many > 0; many-- {
					number++
					x := message{payload: payloadLayout{sum: uint32(number)}, createdAtMs: now.nowMs, dueMs: now.nowMs, state: StateVisible}
					if many%delayed == 0 {
						x.dueMs += int64(delayed)
					}
					if dated {
						x.firstVisibleMs = x.dueMs
					}
					now.add(number, x)
					now.plain[number] = x
					now.nowMs += int64(many % 2)
				}
			},
			"change": func(t *rapid.T) { now.plain.change(t, &now.messageStore, now.nowMs) },
			"image": func(t *rapid.T) {
				images = append(images, pair{now.messageStore, maps.Clone(now.plain), now.nowMs})
				epoch++
				now.messageStore = now.fork(epoch)
			},
			"change an image": func(t *rapid.T) {
				if len(images) > 0 {
					i := &images[len(images)-1]
					i.messageStore = i.fork(imageEpoch)
					i.plain.change(t, &i.messageStore, i.nowMs)
				}
			},
			"": func(t *rapid.T) { now.plain.differ(t, &now.messageStore, now.nowMs) },
		})
		for _, i := range images {
			i.plain.differ(t, &i.messageStore, i.nowMs)
		}
	})
}
