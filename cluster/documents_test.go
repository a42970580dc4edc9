package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestEveryNodeSignalsAChangedDocument(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.settled()
		heard := make(map[string]<-chan struct{})
		for _, n := range c.others() {
			documents, changed := n.Documents(fsm.ChannelDocument)
			if len(documents) != 0 || n.Alone() {
				t.Errorf("%s: %d documents, alone %v", name(n), len(documents), n.Alone())
			}
			heard[name(n)] = changed
		}
		r := mustDo(t, c.nodes["b"], fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in", Payload: "{}"})
		for _, n := range c.others() {
			await.Until(t, name(n)+" has the document", func() bool {
				select {
				case <-heard[name(n)]:
				case <-time.After(testTimeout):
					t.Fatalf("%s did not hear of the change", name(n))
				}
				var documents []fsm.DocumentInfo
				documents, heard[name(n)] = n.Documents(fsm.ChannelDocument)
				return len(documents) == 1 && documents[0].Version == r.Version
			})
		}
	})
}

// Raft tells the followers of an idle cluster of a commit only after its CommitTimeout. The links have no delay and
// time is virtual, so only a timer can make a change take that long.
func TestAChangeSpreadsWithoutRaftsCommitTimeout(t *testing.T) {
	for _, voters := range []int{3, 5} {
		runVirtual(t, fmt.Sprint(voters, " voters"), func(t *testing.T) {
			c := newCluster(t, voters, nil)
			makeQueue(t, c.leader(), "q")
			c.settled()
			for _, n := range c.nodes {
				began := time.Now()
				r := mustDo(t, n, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in", Payload: "{}"})
				uninformed := n.Uninformed(within(t))
				if took := time.Since(began); len(uninformed) > 0 || took >= raft.DefaultConfig().CommitTimeout {
					t.Errorf("a change at %s took %v, and has not reached %v", name(n), took, uninformed)
				}
				for _, other := range c.nodes {
					if documents, _ := other.Documents(fsm.ChannelDocument); len(documents) != 1 || documents[0].Version != r.Version {
						t.Errorf("after version %d at %s, %s has %+v", r.Version, name(n), name(other), documents)
					}
				}
			}
		})
	}
}

// A message that arrives through a channel wakes a long poll, as any other message does. A channel stores
// the message with OpClaimAndSend, which also records its deduplication key as processed.
func TestAClaimedSendWakesAWaitingReceive(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		if !n.Alone() {
			t.Error("a single node is not alone")
		}
		makeQueue(t, n, "q")
		mustDo(t, n, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in", Payload: "{}"})
		got := make(chan fsm.Result, 1)
		go func() {
			r, err := receive(within(t), n, "q")
			if err != nil {
				t.Error(err)
			}
			got <- r
		}()
		waiting(t, fixed(n), "q", 1)
		mustDo(t, n, fsm.Command{Op: fsm.OpClaimAndSend, Queue: "q", Name: "in", Key: fsm.FingerprintOf("k"), WindowSeconds: 60, MaxKeys: 10, Payload: "x"})
		select {
		case r := <-got:
			if r.Payload != "x" {
				t.Errorf("received %+v", r)
			}
		case <-time.After(testTimeout / 2):
			t.Error("the receive was not woken")
		}
	})
}
