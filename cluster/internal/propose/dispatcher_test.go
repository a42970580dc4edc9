package propose

import (
	"context"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/parttest"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestOnlyACommandThatIsInNoLogIsOfferedAgain(t *testing.T) {
	n := parttest.New(t, nil)
	for first, want := range map[error]int{fsm.ErrNoLeader: 2, ErrBusy: 1, Unknown("the link broke"): 1} {
		offers := 0
		d := NewDispatcher(DispatcherConfig{
			Raft: n.Raft, Requests: n.Life.Requests(), LeaderWait: time.Hour,
			Offer: func(_ context.Context, items []*Item) {
				if offers++; offers == 1 {
					items[0].Refuse(first)
				} else {
					items[0].Resolve(fsm.Result{})
				}
			},
		})
		cmd := keyed("q", "k", "")
		if out := d.Do(t.Context(), &cmd, nil); offers != want || (out.Err == nil) != (want == 2) {
			t.Errorf("after %q, the command was offered %d times and ended with %v", first, offers, out.Err)
		}
	}
}
