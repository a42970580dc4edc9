package httpapi

import (
	"context"
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// receiveRecorder reports a log version, and keeps the latest complete receive command.
type receiveRecorder struct {
	currentBroker
	rules  fsm.Version
	latest *fsm.Command
}

func (b receiveRecorder) Rules() fsm.Version { return b.rules }

func (b receiveRecorder) ReceiveWith(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	*b.latest = c
	return b.currentBroker.ReceiveWith(ctx, c)
}

func TestKeyedReceivesOfOtherProgramsAreMarked(t *testing.T) {
	for _, tt := range []struct {
		rules fsm.Version
		wait  string
		want  bool
	}{{fsm.AbandonedLeases, "20", true}, {fsm.AbandonedLeases, "2", false}, {fsm.SpareSlots, "20", false}} {
		var latest fsm.Command
		s := newTestServer(t, receiveRecorder{currentBroker{newLocalBroker()}, tt.rules, &latest})
		newQueue(t, s, "")
		wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
		wantStatus(t, do(s, "POST", testQueue+"/recv-batch?max=1&receiveKey=k&waitSeconds="+tt.wait, ""), 200)
		if latest.MayAbandon != tt.want {
			t.Errorf("%+v: MayAbandon is %v", tt, latest.MayAbandon)
		}
	}
}

func TestALongPollReportsItsWait(t *testing.T) {
	for rules, want := range map[fsm.Version]bool{fsm.AbandonedLeases: true, fsm.SpareSlots: false} {
		var latest fsm.Command
		s := newTestServer(t, receiveRecorder{currentBroker{newLocalBroker()}, rules, &latest})
		newQueue(t, s, "")
		wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=1", ""), 204) // It tries once more when its wait ends.
		if got := latest.WaitedMs > 0; got != want {
			t.Errorf("log version %d: WaitedMs is %d", rules, latest.WaitedMs)
		}
	}
}

func TestAReceiveNamesItsMachine(t *testing.T) {
	sourceOf := func(rules fsm.Version, address string) uint32 {
		var latest fsm.Command
		s := newTestServer(t, receiveRecorder{currentBroker{newLocalBroker()}, rules, &latest})
		newQueue(t, s, "")
		wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
		from := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.RemoteAddr = address
			s.ServeHTTP(w, r)
		})
		wantStatus(t, do(from, "POST", testQueue+"/recv?receiveKey=k", ""), 200)
		return latest.AddressHash
	}
	first := sourceOf(fsm.AbandonedLeases, "192.0.2.1:1000")
	if again, other := sourceOf(fsm.AbandonedLeases, "192.0.2.1:2000"), sourceOf(fsm.AbandonedLeases, "192.0.2.2:1000"); first == 0 || again != first || other == first {
		t.Errorf("two connections of one machine have the sources %d and %d, and another machine %d", first, again, other)
	}
	if early := sourceOf(fsm.SpareSlots, "192.0.2.1:1000"); early != 0 {
		t.Errorf("before the upgrade, the source is %d", early)
	}
}
