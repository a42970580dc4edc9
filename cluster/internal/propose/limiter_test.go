package propose

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestOverloadRefusesSendsOfAnySizeButNoAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		send := largeSendOf(MaxBatchBytes)
		acks, ok := fsm.Bundled(slices.Repeat([]fsm.Command{{Op: fsm.OpAck, Token: fsm.Token{Sort: fsm.Lease}}}, fsm.MaxBundled), MaxBatchBytes)
		if !ok || commandBytes(&acks) <= largeMessageBytes {
			t.Fatal("the acks do not make a large command")
		}
		var p byteLimiter
		late := p.enter(send)
		p.enter(send)
		time.Sleep(2 * targetDelay)
		p.complete(late, late.bytes)
		admits := func(items ...*Item) bool {
			p.assign(items)
			return items[0].lane != laneClosed
		}
		if !admits(send) {
			t.Error("a send was refused after what may have been a hiccup")
		}
		time.Sleep(time.Second)
		if admits(send) {
			t.Error("a large send was admitted")
		}
		small := &Item{cmd: &fsm.Command{Op: fsm.OpSend, Payload: strings.Repeat("x", 1000)}, call: CallID{number: 1}}
		if admits(slices.Repeat([]*Item{small}, 100)...) {
			t.Error("a large batch of small sends was admitted")
		}
		admitted := 0
		for ; admitted < 100 && admits(small); admitted++ {
			p.enter(small)
		}
		if admitted == 0 || admitted == 100 {
			t.Errorf("%d of 100 small sends were admitted, want only some", admitted)
		}
		if !admits(&Item{cmd: &acks}) {
			t.Error("the acks were refused")
		}
	})
}

func largeSend() *Item { return largeSendOf(MaxBatchBytes / 10) }

func largeSendOf(bytes int) *Item {
	return &Item{cmd: &fsm.Command{Op: fsm.OpSend, Payload: strings.Repeat("x", bytes)}, kind: kindLarge, lane: laneOrdinary}
}

// offer submits an item several times, and returns the marks of those that are admitted.
func (p *byteLimiter) offer(i *Item, times int) (admitted []arrival) {
	for range times {
		if p.assign([]*Item{i}); i.lane != laneClosed {
			admitted = append(admitted, p.enter(i))
		}
	}
	return admitted
}

func TestABurstIsAdmittedAfterOneSlowCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p byteLimiter
		slow := p.enter(largeSend())
		time.Sleep(2 * time.Second)
		p.complete(slow, slow.bytes)
		time.Sleep(time.Second)
		if admitted := len(p.offer(largeSend(), 200)); admitted < 200 {
			t.Errorf("only %d of 200 sends were admitted", admitted)
		}
	})
}

// The load is half of the capacity, and nothing completes for the first four seconds.
func TestSendsAreAdmittedWhileTheBacklogOfAHiccupClears(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p byteLimiter
		var open []arrival
		send, refused := largeSend(), 0
		for begun := time.Now(); time.Since(begun) < 10*time.Second; time.Sleep(20 * time.Millisecond) {
			admitted := p.offer(send, 1)
			open, refused = append(open, admitted...), refused+1-len(admitted)
			if time.Since(begun) < 4*time.Second {
				continue
			}
			for range min(len(open), 2) {
				p.complete(open[0], open[0].bytes)
				open = open[1:]
			}
		}
		if refused > 0 {
			t.Errorf("%d of 500 sends were refused", refused)
		}
	})
}

func TestClientsThatEachWaitFourSecondsAreNoOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p byteLimiter
		send := largeSend()
		open := p.offer(send, 200)
		for n := range 1000 {
			time.Sleep(20 * time.Millisecond)
			p.complete(open[0], open[0].bytes)
			if open = append(open[1:], p.offer(send, 1)...); len(open) < 200 {
				t.Fatalf("send %d was refused", n)
			}
		}
	})
}
