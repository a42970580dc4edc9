package sim

import (
	"flag"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

var authorSeeds = flag.Uint64("author-seeds", 8, "how many seeds TestAuthorsWithoutACluster tries for each log version")

// Without nodes, the explorers' commands run a hundred times as fast, and so reach the rare states in which a run
// would otherwise break the rule "model" once in a while.
func TestAuthorsWithoutACluster(t *testing.T) {
	for _, rules := range []fsm.Version{29, fsm.LastVersion} { // An author uses the options of version 29.
		for seed := range *authorSeeds {
			t.Run(fmt.Sprint(rules, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { followAuthor(t, rules, seed) })
			})
		}
	}
}

func followAuthor(t *testing.T, rules fsm.Version, seed uint64) {
	f := newReference(func(_ rule, format string, args ...any) { t.Fatalf(format, args...) })
	a := newAuthor(newDice(seed, 1), explorerPrefix+"1", f)
	apply := func(commands ...fsm.Command) {
		nowMs := time.Now().UnixMilli()
		f.model.Apply(fsm.Batch{NowMs: nowMs})
		for _, c := range commands {
			clear(f.requests)
			f.begin([]fsm.Command{c}, false)
			f.compare(&c, &f.machine.Apply(f.machine.AppliedIndex()+1, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}})[0])
		}
	}
	apply(fsm.Command{Op: fsm.OpInit, ClusterID: "c", Secret: fsm.Secret{1}}, fsm.AdoptRules(rules, true))
	for range 600 {
		time.Sleep(a.upTo(300*time.Millisecond + sometimes(&a, 10, 3*time.Second)))
		apply(a.commands()...)
		receive := a.receive()
		apply(receive)
		query := fsm.Query{Kind: fsm.QueryQueues, Spool: a.spool, Limit: len(exploredQueues)}
		if got, want := f.machine.ImageAt(0).Read(query).Queues, f.model.Read(query).Queues; !reflect.DeepEqual(got, want) {
			ours, models := contrast(got, want)
			t.Fatalf("after %s, the queues are %s, but %s in the model", show(receive), ours, models)
		}
		search := a.search()
		got, want := f.machine.ImageAt(0).Read(search), f.model.Read(search)
		if got.AppliedIndex = 0; !reflect.DeepEqual(got, want) {
			ours, models := contrast(got, want)
			t.Fatalf("%s finds %s, but %s in the model", show(search), ours, models)
		}
		tasks, _ := f.machine.NextTasks(0, f.machine.NowMs())
		for _, task := range tasks {
			task.Count = maxExplored
			apply(task)
		}
	}
}
