package propose

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestOverloadRefusesLargeSendsButNoAcks(t *testing.T) {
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
		p.complete(late)
		if p.admits(send) {
			t.Error("a large send was admitted")
		}
		if !p.admits(&Item{cmd: &acks}) {
			t.Error("the acks were refused")
		}
	})
}
