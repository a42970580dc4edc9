package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// Withhold removes a damaged message from the result of a receive, together with the later messages of its
// group.
func TestWithhold(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "w"})
	for _, m := range [][2]string{{"a", "a1"}, {"a", "bad"}, {"a", "a3"}, {"a", "a4"}, {"b", "b1"}, {"", "mended"}, {"", "c"}} {
		envelope, err := fsm.NewEnvelope(m[0], nil)
		if err != nil {
			t.Fatal(err)
		}
		r.ok(fsm.Command{Op: fsm.OpSend, Queue: "w", Envelope: envelope, Payload: m[1]})
	}
	damage := strings.NewReplacer("bad", "BAD", "mended", "MENDED")
	for run := range r.m.Image().Oldest() {
		r.m.Move(run, strings.NewReader(damage.Replace(strings.Join(run.Texts, ""))), 0)
	}
	got := r.ok(fsm.Command{Op: fsm.OpReceiveMany, Queue: "w", Count: 10, MaxBytes: 1 << 20, PerGroup: 10})
	if got.Load() == nil || len(got.Unread()) != 2 {
		t.Fatalf("unread: %+v", got.Unread())
	}
	got.Supply(map[fsm.MessageID][]byte{got.Unread()[0].ID: []byte("wrong"), got.Unread()[1].ID: []byte("mended")})
	unread, behind := got.Withhold()
	var payloads []string
	for _, d := range got.Deliveries {
		payloads = append(payloads, d.Payload)
	}
	if !slices.Equal(payloads, []string{"a1", "b1", "mended", "c"}) || len(unread) != 1 || unread[0].Message != 2 || len(behind) != 2 {
		t.Errorf("delivered %q, withheld %+v and %+v", payloads, unread, behind)
	}
}
