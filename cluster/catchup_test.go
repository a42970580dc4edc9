package cluster

import (
	"fmt"
	"io"
	"math"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// A follower must catch up even if it has missed more data than its network can carry within one request
// timeout.
func TestCatchUpWithLargeEntries(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		away := c.otherNames(name(c.leader()))[0]
		c.stop(away)
		const entries = 8
		payload := filler.Text(peer.MaxAppendBytes)
		for i := range entries {
			retryUntilKnown(t, c.leader(away), keyed("q", key(i), payload))
		}
		leader := c.leader(away)
		c.net.Limit(name(leader), away, int(entries*peer.MaxAppendBytes/leader.cfg.tuning.rpcTimeout.Seconds()/2))
		c.start(away)
		c.leader()
		c.settled()
	})
}

// A snapshot on a slow link takes far longer than the limit for a pause, or loses its connection without an error.
func TestASnapshotEndsOnlyIfItStandsStill(t *testing.T) {
	for _, forgotten := range []bool{false, true} {
		runVirtual(t, fmt.Sprint("forgotten=", forgotten), func(t *testing.T) {
			c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.tuning.snapshotBytes, cfg.tuning.Segment = 64<<10, 64<<10 })
			leader, behind, sent := leaveBehind(t, c)
			const transferTime = 30 * time.Second
			c.net.Limit(name(leader), behind, sent*2000/int(transferTime.Seconds()))
			n, begun := c.start(behind), time.Now()
			await.Until(t, "the snapshot arrives", func() bool { return n.transport.SnapshotState().Installing })
			if forgotten {
				c.net.Forget(behind)
			}
			for n.replica.AppliedIndex() < leader.replica.AppliedIndex() {
				if state := n.transport.SnapshotState(); state.Err != nil || time.Since(begun) > 3*transferTime {
					t.Fatalf("after %v, the state of the snapshot is %+v", time.Since(begun), state)
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// The leader fails while it sends a snapshot. The receiving follower must still vote for the
// next leader.
func TestLeaderLostAmidASnapshot(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		leader := c.leader()
		to := c.others(name(leader))[0]
		r := leader.raft.Instance()
		request := &raft.InstallSnapshotRequest{
			RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.self), Addr: []byte(leader.self)},
			SnapshotVersion: raft.SnapshotVersionMax, Term: r.CurrentTerm(), LastLogIndex: r.LastIndex(), LastLogTerm: r.CurrentTerm(),
			Configuration: raft.EncodeConfiguration(r.GetConfiguration().Configuration()), ConfigurationIndex: 1, Size: math.MaxInt32,
		}
		part, rest := io.Pipe()
		t.Cleanup(func() { rest.Close() })
		go leader.transport.InstallSnapshot(raft.ServerID(to.self), raft.ServerAddress(to.self), request, new(raft.InstallSnapshotResponse), part)
		rest.Write(make([]byte, 1<<20))
		time.Sleep(10 * time.Millisecond) // Let that part arrive.
		c.net.Isolate(name(leader), c.otherNames(name(leader))...)
		retryUntilKnown(t, c.leader(name(leader)), keyed("q", "k", ""))
		c.net.Heal()
		c.leader()
		c.settled()
	})
}
