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
		send := &Item{cmd: &fsm.Command{Op: fsm.OpSend, Payload: strings.Repeat("x", MaxBatchBytes)}}
		acks, ok := fsm.Bundled(slices.Repeat([]fsm.Command{{Op: fsm.OpAck, Token: fsm.Token{Sort: fsm.Lease}}}, fsm.MaxBundled), MaxBatchBytes)
		if !ok || commandBytes(&acks) <= smallCommandBytes {
			t.Fatal("the acks do not make a large command")
		}
		var p pace
		late := p.enter(send)
		p.enter(send)
		time.Sleep(2 * targetDelay)
		p.complete(late, late.bytes)
		admits := func(items ...*Item) bool {
			p.assign(items, 0)
			return items[0].lane != laneClosed
		}
		if !admits(send) {
			t.Error("a send was refused after what may have been a hiccup")
		}
		time.Sleep(time.Second)
		if admits(send) {
			t.Error("a large send was admitted")
		}
		small := &Item{cmd: &fsm.Command{Op: fsm.OpSend, Payload: strings.Repeat("x", 1000)}, call: callID{number: 1}}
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
