package fsm_test

import (
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestAnImageStaysAsItWas(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 10 })
	for i := range 1000 {
		r.ok(keyedSend("q", fmt.Sprint(i)))
	}
	image := r.m.Image()
	before, wantHash := image.Header(), r.m.Hash()
	for range 1000 {
		r.ok(withLease(fsm.OpAck, r.ok(recv("q"))))
	}
	r.nowMs += 10_000
	r.ok(keyedSend("q", "new"))
	r.ok(fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"})
	b := fsm.NewBuilder(before)
	fill(t, b, image)
	m, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	if m.Hash() != wantHash {
		t.Fatal("the image changed after it was taken")
	}
}
