package httpapi

import (
	"context"
	"net/http"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// receiveRecorder keeps the latest complete receive command.
type receiveRecorder struct {
	*localBroker
	latest *fsm.Command
}

func (b receiveRecorder) ReceiveWith(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	*b.latest = *c
	return b.localBroker.ReceiveWith(ctx, c)
}

func TestKeyedReceivesOfOtherProgramsAreMarked(t *testing.T) {
	for _, tt := range []struct {
		wait string
		want bool
	}{{"20", true}, {"2", false}} {
		var latest fsm.Command
		s := newTestServer(t, receiveRecorder{newLocalBroker(), &latest})
		newQueue(t, s, "")
		wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
		wantStatus(t, do(s, "POST", testQueue+"/recv-batch?max=1&receiveKey=k&waitSeconds="+tt.wait, ""), 200)
		if latest.MayAbandon != tt.want {
			t.Errorf("%+v: MayAbandon is %v", tt, latest.MayAbandon)
		}
	}
}

func TestALongPollReportsItsWait(t *testing.T) {
	var latest fsm.Command
	s := newTestServer(t, receiveRecorder{newLocalBroker(), &latest})
	newQueue(t, s, "")
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=1", ""), 204) // It tries once more when its wait ends.
	if latest.WaitedMs == 0 {
		t.Error("WaitedMs is 0")
	}
}

func TestAReceiveNamesItsMachine(t *testing.T) {
	sourceOf := func(address string) uint32 {
		var latest fsm.Command
		s := newTestServer(t, receiveRecorder{newLocalBroker(), &latest})
		newQueue(t, s, "")
		wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
		from := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.RemoteAddr = address
			s.ServeHTTP(w, r)
		})
		wantStatus(t, do(from, "POST", testQueue+"/recv?receiveKey=k", ""), 200)
		return latest.AddressHash
	}
	first := sourceOf("192.0.2.1:1000")
	if again, other := sourceOf("192.0.2.1:2000"), sourceOf("192.0.2.2:1000"); first == 0 || again != first || other == first {
		t.Errorf("two connections of one machine have the sources %d and %d, and another machine %d", first, again, other)
	}
}
