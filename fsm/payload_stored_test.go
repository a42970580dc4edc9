package fsm_test

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

type numberedPlace int

func (numberedPlace) ReadAt([]byte, int64) (int, error) { return 0, fsm.ErrBadCopy }

// This test looks up payloads in two ways: by the storage location ([fsm.Place]) that holds them, and by
// the time at which their messages were first sent. It uses a dead-letter queue in which consecutive
// payloads are in different locations, so that each forms a separate [fsm.Extent].
func TestPayloadsAreFoundByPlaceAndByBirth(t *testing.T) {
	m := fsm.New()
	do := func(c fsm.Command) fsm.Result {
		c.Spool = fsm.DefaultSpool
		r := m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: m.NowMs() + 1, Commands: []fsm.Command{c}})[0]
		if r.Code != fsm.CodeOK {
			t.Fatalf("%+v", r)
		}
		return r
	}
	do(fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
	do(fsm.AdoptRules(fsm.LastVersion, true))
	do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "dead"})
	do(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: "dead"}}})
	const messages = 30
	firstMs := m.NowMs() + 1
	for i := range messages {
		do(fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "text"})
		for run := range m.Image().Oldest() {
			m.Move(run, numberedPlace(i%3), int64(4*i))
		}
	}
	for range messages / 2 {
		r := do(fsm.Command{Op: fsm.OpReceive, Queue: "q"})
		do(fsm.Command{Op: fsm.OpFail, Token: fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}})
		do(fsm.Command{Op: fsm.OpDeadLetter, Queue: "q", Count: 1})
	}
	image, places := m.Image(), []fsm.Place{numberedPlace(2), numberedPlace(0)}
	for i, payloads := range image.StoredInEach(places) {
		if got := slices.Collect(payloads); len(got) != messages/3 || !slices.Equal(got, slices.Collect(image.StoredIn(places[i]))) {
			t.Errorf("place %v has %v", places[i], got)
		}
	}
	var born []int64
	for _, bornMs := range image.StoredBetween(firstMs+13, firstMs+16) {
		born = append(born, bornMs-firstMs)
	}
	if !slices.Equal(born, []int64{13, 14, 15, 16}) {
		t.Errorf("the messages born from 13 to 16 are %v", born)
	}
}
