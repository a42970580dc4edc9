package cluster

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/filler"
)

// Beside bulk work, a send wakes a long poll before it is applied, so even a duplicate does.
func TestAPollThatIsWokenAheadGetsEachMessageOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		makeQueue(t, leader, "import")
		makeQueue(t, leader, "q")
		besideBulk := func(n *Node, key string) {
			waiting(t, fixed(leader), "q", 1)
			mustDo(t, n, keyed("import", key, filler.Pad("", 64<<10)))
			mustDo(t, n, keyed("q", key, key))
		}
		for number, n := range c.others() {
			key := fmt.Sprint("job-", number)
			poll := receiving(t.Context(), n, "q")
			besideBulk(n, key)
			if r := mustReceive(t, poll); r.Payload != key {
				t.Fatalf("%s received %+v, want %s", name(n), r, key)
			}

			woken := make(chan struct{}, 1)
			leave := n.Await(fsm.DefaultSpool, "q", sync.OnceFunc(func() { close(woken) }))
			besideBulk(n, key)
			select {
			case <-woken:
			case <-time.After(time.Minute):
				t.Fatalf("%s: the send woke no poll", name(n))
			}
			before := leader.replica.AppliedIndex()
			if r, err := n.Receive(t.Context(), fsm.DefaultSpool, "q"); err != nil || r.Code != fsm.CodeEmpty {
				t.Fatalf("%s: after a duplicate, a receive got %+v, %v", name(n), r, err)
			}
			if n == leader && leader.replica.AppliedIndex() == before {
				t.Error("the receive did not follow the send into the log")
			}
			leave()
		}
	})
}
