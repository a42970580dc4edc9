package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

type slowFSM struct {
	raft.ConfigurationStore
	delay *atomic.Int64
}

func (f slowFSM) Apply(l *raft.Log) any {
	time.Sleep(time.Duration(f.delay.Load()))
	return f.ConfigurationStore.Apply(l)
}

func TestASlowLeaderGivesWayUnlessTheOthersAreAsSlow(t *testing.T) {
	testtier.Need(t, testtier.All, "runs eight clusters for a virtual minute")
	t.Parallel()
	for fault, x := range map[string]struct{ fsync, hang, apply, oneWay time.Duration }{
		"fsyncs":      {fsync: 90 * time.Millisecond},
		"hangs":       {hang: 1500 * time.Millisecond},
		"applying":    {apply: 300 * time.Millisecond},
		"round trips": {oneWay: 100 * time.Millisecond},
	} {
		for elections, slow := range [][]string{{"a", "b", "c"}, {"a"}} {
			runVirtual(t, fmt.Sprint(fault, slow), func(t *testing.T) {
				applying := map[string]*atomic.Int64{"a": {}, "b": {}, "c": {}}
				c := newAilingCluster(t, func(name string, cfg *Config) {
					cfg.tuning.wrapFSM = func(f raft.ConfigurationStore) raft.ConfigurationStore { return slowFSM{f, applying[name]} }
				})
				slowDown := func(fsync time.Duration) {
					for _, name := range slow {
						c.disks[name].delay.Store(int64(fsync))
						applying[name].Store(int64(x.apply))
						for _, other := range c.otherNames(name) {
							c.net.Delay(name, other, x.oneWay)
							c.net.Delay(other, name, x.oneWay)
						}
					}
				}
				for range 5 {
					slowDown(x.fsync + x.hang)
					c.keepSending(1, 2*time.Second)
					slowDown(x.fsync)
					c.keepSending(1, 8*time.Second)
				}
				c.expect(true, 1, uint64(elections))
			})
		}
	}
}

// The fsyncs of b take a second, and the leader is briefly cut off.
func TestAnElectionDoesNotWaitForASlowVoter(t *testing.T) {
	t.Parallel()
	for _, cut := range []time.Duration{700 * time.Millisecond, time.Second, 2 * time.Second} {
		runVirtual(t, cut.String(), func(t *testing.T) {
			c := newSlowCluster(t, 3, time.Second, 0, "a", "c")
			time.Sleep(12 * time.Second) // The nodes measure their disks.
			c.net.Isolate("a", "b", "c")
			time.AfterFunc(cut, c.net.Heal)
			begun := time.Now()
			c.offer(sendsOf(1, 1, fsm.Envelope{}), "a", cut, cut) // This gives a the longest log.
			retryUntilKnown(t, c.nodes["c"], keyed("q", "k", ""))
			if took := time.Since(begun); took > cut+3*time.Second {
				t.Errorf("writes stopped for %v", took)
			}
		})
	}
}
