package limits

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 1, "how many clusters to test")
	rounds    = flag.Int("rounds", 4, "how many batches each node gets")
)

const (
	budgetMiB    = 64
	maxBodyBytes = 9 * mib // what a node with that budget always has memory for
	fullMiB      = 64
	queuePath    = "/queues/q0/send-batch"
)

func TestLimitsTogether(t *testing.T) {
	needMounts(t)
	binary := serverBinary(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			diskMiB := []int{512, 192}[seed%2]
			r := &run{cluster: start(t, binary, budgetMiB, diskMiB), dice: rand.New(rand.NewPCG(seed, 0)), stored: make(map[message]bool)}
			r.test()
		})
	}
}

type run struct {
	*cluster
	dice   *rand.Rand
	paths  map[int]string   // by the number of queues that a message reaches
	stored map[message]bool // false if the outcome is unknown
	lastID int
}

func (r *run) test() {
	r.createQueues(fsm.MaxSubscriptions)
	r.paths = map[int]string{1: queuePath, 3: r.createTopic(3), fsm.MaxSubscriptions: r.createTopic(fsm.MaxSubscriptions)}
	r.eventually("n1 leads", func() error {
		_, err := r.api.TransferLead(r.t.Context(), "n1")
		return err
	})
	away := r.nodes[2]
	away.Kill()
	r.send(r.nodes[:1], batch{path: queuePath, items: 31, size: mib})
	r.send(r.nodes[1:2], batch{path: r.paths[3], items: 1000, size: 6000})
	if len(r.stored) == 0 {
		r.t.Error("an empty cluster stored nothing")
	}
	up := r.nodes[:2]
	for round := range *rounds {
		if round == *rounds/2 {
			away.Start(r.t)
			up = r.nodes
		}
		r.send(up, r.draw(), r.draw(), r.draw())
	}
	r.consume(r.stored)
	r.deleteQueues(fsm.MaxSubscriptions)
	r.awaitRoom()
	for _, n := range r.nodes {
		peak, err := peakMiB(n)
		r.must(err)
		if r.t.Logf("%s peaked at %d MiB", n.Name, peak); peak > budgetMiB {
			r.t.Errorf("%s exceeded its budget of %d MiB", n.Name, budgetMiB)
		}
	}
}

func oneOf[T any](dice *rand.Rand, values ...T) T { return values[dice.IntN(len(values))] }

func (r *run) draw() batch {
	const framingBytes = 800 // an item's attributes, names and syntax
	copies := oneOf(r.dice, 1, 3, fsm.MaxSubscriptions)
	b := batch{path: r.paths[copies], attributes: oneOf(r.dice, 0, 32), field: oneOf(r.dice, "", "group", "group", "tenant"), names: oneOf(r.dice, 1, 3, 1000)}
	b.size = oneOf(r.dice, 32, maxBodyBytes/1000-framingBytes, min(mib, fsm.MaxCopiesBytes/copies)-framingBytes)
	b.items = min(1000, maxBodyBytes/(b.size+framingBytes))
	return b
}

// send gives each node one of the batches at the same time, and repeats them until every outcome is final.
// On a full disk, a retry may get no final outcome.
func (r *run) send(nodes []*parts.Node, batches ...batch) {
	outcomes := make([][]outcome, len(nodes))
	open := func(o []outcome) bool { return o == nil || slices.ContainsFunc(o, outcome.temporary) }
	for i := range batches {
		r.lastID++
		batches[i].id = r.lastID
	}
	await.Until(r.t, "every item has a final outcome", func() bool {
		var sending sync.WaitGroup
		for i, n := range nodes {
			if open(outcomes[i]) {
				sending.Go(func() {
					outcomes[i] = batches[i].post(n)
					r.check(batches[i], outcomes[i])
				})
			}
		}
		sending.Wait()
		for i := range outcomes {
			r.record(batches[i], outcomes[i])
		}
		return !slices.ContainsFunc(outcomes, open) || slices.Min(r.freeMiB()) < fullMiB
	})
	for i, n := range nodes {
		statuses := make(map[int]int)
		for _, o := range outcomes[i] {
			statuses[o.Status]++
		}
		r.t.Logf("%+v at %s: %v, free MiB: %v", batches[i], n.Name, statuses, r.freeMiB())
	}
}

func (r *run) record(b batch, outcomes []outcome) {
	for item, o := range outcomes {
		if m := (message{b.id, item}); o.stored() || o.Status == http.StatusInternalServerError {
			r.stored[m] = r.stored[m] || o.stored()
		}
	}
}

// check judges the outcomes of one attempt.
func (r *run) check(b batch, outcomes []outcome) {
	busy := false
	for i, o := range outcomes {
		fault := ""
		switch {
		case o.temporary():
			busy = busy || o.Status == http.StatusServiceUnavailable
		case b.items*b.size > maxBodyBytes:
			if o.Status != http.StatusRequestEntityTooLarge {
				fault = "the batch is too large for the node"
			}
		case !o.stored() && o.Kind != "node_full" && o.Kind != "predecessor_failed":
			fault = "it is valid"
		case o.stored() && b.field == "group" && i >= b.names && !outcomes[i-b.names].stored():
			fault = "its predecessor was not stored"
		case o.Status == http.StatusCreated && b.field != "group" && busy:
			fault = "an earlier item got 503"
		}
		if fault != "" {
			r.t.Errorf("item %d of %+v got %+v, although %s", i, b, o, fault)
			return
		}
	}
}
