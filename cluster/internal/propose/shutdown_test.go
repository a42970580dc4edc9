package propose

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
)

// stuckMachine reports each committed entry, and does not finish applying it before the test ends.
type stuckMachine struct {
	raft.FSM
	committed, release chan struct{}
}

func (m stuckMachine) Apply(*raft.Log) any {
	m.committed <- struct{}{}
	<-m.release
	return nil
}

// stuckLeader returns the leader of a cluster of one node, and a channel that gets a value when its entry is committed.
func stuckLeader(t *testing.T) (*raft.Raft, <-chan struct{}) {
	config := raft.DefaultConfig()
	config.LocalID = "n1"
	config.LogOutput = io.Discard
	machine := stuckMachine{committed: make(chan struct{}, 1), release: make(chan struct{})}
	store := raft.NewInmemStore()
	address, transport := raft.NewInmemTransport("")
	r, err := raft.NewRaft(config, machine, store, store, raft.NewDiscardSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		close(machine.release)
		if err := r.Shutdown().Error(); err != nil {
			t.Error(err)
		}
	})
	if err := r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: address}}}).Error(); err != nil {
		t.Fatal(err)
	}
	<-r.LeaderCh()
	return r, machine.committed
}

func TestAnEntryThatMeetsTheShutdownHasAnUnknownOutcome(t *testing.T) {
	for name, closesEarly := range map[string]bool{"while it is passed to Raft": true, "while it is applied": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, committed := stuckLeader(t)
				b := testBatcher()
				b.cfg.NowMs = func() int64 { return 1 }
				b.cfg.Observe = func(int, time.Duration) {}
				b.cfg.Raft = func() *raft.Raft {
					if closesEarly {
						b.Close()
					}
					return r
				}
				b.Start()
				o := new(outcomes)
				b.Submit(o.item(0, keyed("q", "k", "x")))
				<-committed
				if !closesEarly {
					b.Close()
				}
				if err := o.got[0].Err; !errors.Is(err, fsm.ErrUnknown) {
					t.Errorf("the entry is committed, but its command got %v", err)
				}
			})
		})
	}
}
