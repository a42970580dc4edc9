package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestKeyedSendThroughEveryNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		first := mustDo(t, c.nodes["a"], keyed("q", "k", "hello"))
		if first.Code != fsm.CodeOK || first.ID != (fsm.MessageID{Queue: 1, Message: 1}) {
			t.Fatalf("first send: %+v", first)
		}
		for _, n := range c.others() {
			if r := mustDo(t, n, keyed("q", "k", "again")); r.Code != fsm.CodeDuplicate || r.ID != first.ID {
				t.Errorf("%s: retry: %+v", name(n), r)
			}
			if s := stats(t, n, "q"); s.Total != 1 || s.DedupKeys != 1 {
				t.Errorf("%s: stats: %+v", name(n), s)
			}
		}
		c.settled()
	})
}

func TestConcurrentSendersOfOneKey(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		const senders = 64
		nodes := c.others()
		results := make(chan fsm.Result, senders)
		for i := range senders {
			go func() {
				cmd := keyed("q", "k", "x")
				r, err := nodes[i%len(nodes)].Do(t.Context(), &cmd)
				if err != nil {
					t.Errorf("sender %d: %v", i, err)
				}
				results <- r
			}()
		}
		count := make(map[fsm.Code]int)
		for range senders {
			count[(<-results).Code]++
		}
		if count[fsm.CodeOK] != 1 || count[fsm.CodeOK]+count[fsm.CodeDuplicate]+count[fsm.CodeDedupInFlight] != senders {
			t.Errorf("codes: %v", count)
		}
		if s := stats(t, nodes[1], "q"); s.Total != 1 {
			t.Errorf("%d messages", s.Total)
		}
		c.settled()
	})
}

func TestManyCommandsThroughAllNodes(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["b"], "q")
		const each, workers = 40, 8
		var wg sync.WaitGroup
		for _, n := range c.others() {
			for w := range workers {
				wg.Go(func() {
					for i := range each {
						cmd := keyed("q", name(n)+key(w*each+i), "payload")
						if r, err := n.Do(t.Context(), &cmd); err != nil || r.Code != fsm.CodeOK {
							t.Errorf("send: %+v, %v", r, err)
						}
					}
				})
			}
		}
		wg.Wait()
		if s := stats(t, c.nodes["c"], "q"); s.Total != 3*each*workers || s.DedupKeys != 3*each*workers {
			t.Errorf("stats: %+v", s)
		}
		c.settled()
	})
}

func TestRestart(t *testing.T) {
	t.Parallel()
	for _, store := range []string{storage.WAL, storage.Bolt} {
		runVirtual(t, store, func(t *testing.T) {
			c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.LogStore = store })
			makeQueue(t, c.nodes["a"], "q")
			ids := make(map[int]fsm.MessageID)
			send := func(n *Node, i int, want fsm.Code) {
				t.Helper()
				r := mustDo(t, n, keyed("q", key(i), "x"))
				if r.Code != want || (want == fsm.CodeDuplicate && r.ID != ids[i]) {
					t.Errorf("%s: send %d: %+v, want code %d and id %v", name(n), i, r, want, ids[i])
				}
				ids[i] = r.ID
			}
			for i := range 10 {
				send(c.nodes["a"], i, fsm.CodeOK)
			}
			// One node restarts with another address and catches up.
			leader := c.leader()
			old := c.addressOf(name(leader))
			c.stop(name(leader))
			for i := range 10 {
				send(c.leader(), 10+i, fsm.CodeOK)
			}
			back := c.start(name(leader))
			if c.addressOf(name(back)) == old {
				t.Fatal("the address did not change")
			}
			c.leader()
			c.settled()
			// All nodes stop at once and restart with other addresses.
			c.stopAll()
			c.startAll()
			c.leader()
			for i := range 20 {
				send(c.nodes[c.names[i%3]], i, fsm.CodeDuplicate)
			}
			c.settled()
		})
	}
}

// After restarts, each entry must be applied exactly once. Skipping an entry would lose a message or bring
// back an acked one. Applying an entry twice would duplicate messages, because the test sends them without
// deduplication keys.
func TestRestartsApplyEachEntryOnce(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		rounds := uint64(0)
		receive := func(want uint64) fsm.Result {
			t.Helper()
			r := mustDo(t, c.leader(), fsm.Command{Op: fsm.OpReceive, Queue: "q"})
			if r.ID.Message != want || r.Retries != 0 {
				t.Fatalf("received %+v, want message %d", r, want)
			}
			return r
		}
		work := func() { // Each round sends two messages and acks one.
			t.Helper()
			rounds++
			for range 2 {
				mustDo(t, c.leader(), fsm.Command{Op: fsm.OpSend, Queue: "q"})
			}
			r := receive(rounds)
			lease := fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}
			if r := mustDo(t, c.leader(), fsm.Command{Op: fsm.OpAck, Token: lease}); r.Code != fsm.CodeOK {
				t.Fatalf("ack: %+v", r)
			}
		}
		work()
		for _, n := range c.others() {
			if err := n.raft.Instance().Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range c.names {
			work()
			c.stop(name)
			work()
			c.start(name)
		}
		c.leader()
		c.stopAll()
		c.startAll()
		for want := rounds + 1; want <= 2*rounds; want++ {
			receive(want)
		}
		receive(0)
		c.settled()
	})
}

func TestSingleNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		if r := mustDo(t, n, keyed("q", "k", "x")); r.Code != fsm.CodeOK {
			t.Fatalf("send: %+v", r)
		}
		if err := n.Ready(); err != nil {
			t.Errorf("not ready: %v", err)
		}
		c.stop("a")
		n = c.start("a")
		if r := mustDo(t, n, keyed("q", "k", "x")); r.Code != fsm.CodeDuplicate {
			t.Errorf("retry: %+v", r)
		}
	})
}

func TestInitialQuotasComeFromTheConfiguration(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.Quotas = fsm.Quotas{MaxMessages: 2} })
		makeQueue(t, c.nodes["a"], "q")
		for i, want := range []fsm.Code{fsm.CodeOK, fsm.CodeOK, fsm.CodeSpoolFull, fsm.CodeSpoolFull} {
			if r := mustDo(t, c.nodes["b"], keyed("q", key(i), "")); r.Code != want {
				t.Errorf("send %d: code %d, want %d", i, r.Code, want)
			}
		}

		// After the cluster's first start, the quotas in the replicated state apply. The quotas in a new leader's
		// configuration are ignored.
		update := fsm.Command{Op: fsm.OpUpdateSpool, Spool: fsm.DefaultSpool, QuotaFields: fsm.FieldMaxMessages, Quotas: fsm.Quotas{MaxMessages: 3}}
		if r := mustDo(t, c.nodes["c"], update); r.Code != fsm.CodeOK {
			t.Fatalf("update: %+v", r)
		}
		c.stop(name(c.leader()))
		n := c.leader()
		for i, want := range []fsm.Code{fsm.CodeOK, fsm.CodeSpoolFull} {
			if r := mustDo(t, n, keyed("q", key(10+i), "")); r.Code != want {
				t.Errorf("send %d after the next election: code %d, want %d", i, r.Code, want)
			}
		}
	})
}

// A node that has not yet applied a spool's creation must not report the spool as missing.
func TestANewSpoolIsVisibleAtEveryNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		for i := range 30 {
			spool := fmt.Sprintf("s%d", i)
			mustDo(t, c.nodes[c.names[i%3]], fsm.Command{Op: fsm.OpCreateSpool, Spool: spool})
			for _, n := range c.others() {
				if code := n.SpoolState(spool); code != fsm.CodeOK {
					t.Fatalf("%s says %d of a spool that was created", name(n), code)
				}
			}
		}
	})
}

func TestReads(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		payload := "\x00\xff\xfe not text"
		sent := mustDo(t, c.nodes["a"], keyed("q", "k", payload))
		handle := fsm.Token{Sort: fsm.Handle, Queue: sent.ID.Queue, Message: sent.ID.Message, Moves: sent.Moves}
		for _, n := range c.others() {
			a, err := n.Read(within(t), fsm.Query{Kind: fsm.QueryInspect, Spool: fsm.DefaultSpool, Token: handle})
			if err != nil || a.Code != fsm.CodeOK || a.Payload != payload || len(a.Messages) != 1 {
				t.Errorf("%s: inspect: %+v, %v", name(n), a, err)
			}
			a, err = n.Read(within(t), fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: "q", Limit: 10})
			if err != nil || len(a.Messages) != 1 || a.Messages[0].ID != sent.ID {
				t.Errorf("%s: messages: %+v, %v", name(n), a, err)
			}
			a, err = n.Read(within(t), fsm.Query{Kind: fsm.QueryQueue, Spool: "nowhere", Queue: "q"})
			if err != nil || a.Code != fsm.CodeSpoolNotFound {
				t.Errorf("%s: missing spool: %+v, %v", name(n), a, err)
			}
			s, ok := n.Sealer()
			if text := s.Seal(handle); !ok || text == "" {
				t.Errorf("%s: no sealer", name(n))
			}
			if code := n.SpoolState("nowhere"); code != fsm.CodeSpoolNotFound {
				t.Errorf("%s: spool state %d", name(n), code)
			}
		}
	})
}

// A read at one node sees what was written through another.
func TestReadAfterWrite(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		makeQueue(t, c.nodes["a"], "q")
		for i := range 50 {
			mustDo(t, c.nodes[c.names[i%3]], keyed("q", key(i), ""))
			if s := stats(t, c.nodes[c.names[(i+1)%3]], "q"); s.Total != uint64(i+1) {
				t.Fatalf("after send %d: %d messages", i+1, s.Total)
			}
		}
	})
}

// The test appends a log entry that this version cannot decode. The node must stop.
func TestUnreadableEntryStopsTheNode(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes["a"]
		makeQueue(t, n, "q")
		entry := fsm.AppendBatch(nil, fsm.Batch{NowMs: 1, Commands: []fsm.Command{{Op: fsm.OpInit, ClusterID: "x"}}})
		entry[bytes.IndexByte(entry[2:], byte(fsm.OpInit))+2+1] = 250 // IndexByte finds the command count, because that is 1, like OpInit. The next byte is the op.
		if _, err := fsm.DecodeBatch(entry); err == nil {
			t.Fatal("the entry can be read")
		}
		n.raft.Instance().Apply(entry, 0)
		select {
		case err := <-n.Failed():
			if !strings.Contains(err.Error(), "log entry") {
				t.Errorf("failed with %v", err)
			}
		case <-within(t).Done():
			t.Fatal("the node goes on")
		}
		cmd := keyed("q", "k", "")
		if _, err := n.Do(t.Context(), &cmd); !errors.Is(err, fsm.ErrClosed) {
			t.Errorf("a failed node answered %v", err)
		}
		// After a restart, the node fails again instead of skipping the entry.
		c.stop("a")
		n = c.start("a")
		select {
		case <-n.Failed():
		case <-within(t).Done():
			t.Fatal("the node skipped the entry")
		}
	})
}
