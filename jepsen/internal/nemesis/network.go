package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/test/support/proxy"
)

func list(nodes []string) string { return strings.Join(nodes, ",") }

// condition applies c to the links, and returns a function that clears them.
func (e *env) condition(c proxy.Condition, on ...proxy.Link) func(context.Context) error {
	mesh := e.cluster.(deploy.Networked).Mesh()
	for _, l := range on {
		mesh.Set(l, c)
	}
	return func(context.Context) error {
		mesh.Clear(on...)
		return nil
	}
}

// between returns the links from each node in from to each node in to.
func between(from, to []string) []proxy.Link {
	var all []proxy.Link
	for _, f := range from {
		for _, t := range to {
			if f != t {
				all = append(all, proxy.Link{From: f, To: t})
			}
		}
	}
	return all
}

func (e *env) others(group []string) []string {
	return slices.DeleteFunc(slices.Clone(e.cluster.Nodes()), func(n string) bool { return slices.Contains(group, n) })
}

func partition(_ context.Context, e *env) (activeFault, error) {
	group := e.some(1 + e.dice.IntN(len(e.cluster.Nodes())-1))
	if _, ok := e.cluster.(deploy.Networked); !ok {
		return e.isolate(group[0])
	}
	rest := e.others(group)
	heal := e.condition(proxy.Condition{Cut: true}, append(between(group, rest), between(rest, group)...)...)
	return activeFault{target: list(group), detail: "from " + list(rest), heal: heal}, nil
}

func partitionLeader(ctx context.Context, e *env) (activeFault, error) {
	leader, err := e.leader(ctx)
	if err != nil {
		return activeFault{}, err
	}
	return e.isolate(leader)
}

func (e *env) isolate(node string) (activeFault, error) {
	i := e.cluster.(deploy.Isolator)
	err := i.Isolate(node, true)
	return activeFault{target: node, detail: "from all", heal: func(context.Context) error { return i.Isolate(node, false) }}, err
}

func partitionOneWay(_ context.Context, e *env) (activeFault, error) {
	group := e.some(1)
	rest := e.others(group)
	from, to, detail := group, rest, "cannot send"
	if e.dice.Chance(0.5) {
		from, to, detail = rest, group, "cannot receive"
	}
	heal := e.condition(proxy.Condition{Cut: true}, between(from, to)...)
	return activeFault{target: list(group), detail: detail, heal: heal}, nil
}

func partitionPair(_ context.Context, e *env) (activeFault, error) {
	pair := e.some(2)
	heal := e.condition(proxy.Condition{Cut: true}, between(pair, pair)...)
	return activeFault{target: list(pair), detail: "from each other", heal: heal}, nil
}

func slow(_ context.Context, e *env) (activeFault, error) {
	c := proxy.Condition{
		Latency: e.dice.Between(5*time.Millisecond, 150*time.Millisecond),
		Jitter:  e.dice.Between(0, 150*time.Millisecond),
	}
	nodes := e.cluster.Nodes()
	heal := e.condition(c, between(nodes, nodes)...)
	return activeFault{target: "all links", detail: fmt.Sprintf("latency %v, jitter %v", c.Latency, c.Jitter), heal: heal}, nil
}

func lossy(_ context.Context, e *env) (activeFault, error) {
	c := proxy.Condition{
		StallChance: 0.02 + 0.18*e.dice.Float64(), Stall: e.dice.Between(200*time.Millisecond, time.Second),
		ResetChance: 0.02 * e.dice.Float64(),
	}
	nodes := e.cluster.Nodes()
	heal := e.condition(c, between(nodes, nodes)...)
	detail := fmt.Sprintf("%.0f%% stall for %v, %.1f%% reset", 100*c.StallChance, c.Stall, 100*c.ResetChance)
	return activeFault{target: "all links", detail: detail, heal: heal}, nil
}

// lateTime is how long the links stay slow after a pause.
const lateTime = 2 * time.Second

// pauseLate pauses the leader until long after the other nodes have replaced it. After it
// resumes, its incoming traffic has a random delay, so its connections catch up at different
// times.
func pauseLate(ctx context.Context, e *env) (activeFault, error) {
	leader, err := e.leader(ctx)
	if err != nil {
		return activeFault{}, err
	}
	c := proxy.Condition{Latency: 5 * time.Millisecond, Jitter: e.dice.Between(50*time.Millisecond, 500*time.Millisecond)}
	clear := e.condition(c, between(e.others([]string{leader}), []string{leader})...)
	heal := func(ctx context.Context) error {
		err := e.cluster.Pause(leader, false)
		e.sleep(ctx, lateTime)
		return errors.Join(err, clear(ctx))
	}
	return activeFault{target: leader, detail: fmt.Sprintf("then up to %v late", c.Jitter), heal: heal}, e.cluster.Pause(leader, true)
}

func dropRandomResponses(_ context.Context, e *env) (activeFault, error) {
	c := proxy.Condition{DropAnswers: 0.2 + 0.6*e.dice.Float64()}
	heal := e.condition(c, between(e.cluster.Nodes(), []string{deploy.Clients})...)
	return activeFault{target: "all nodes", detail: fmt.Sprintf("%.0f%% of answers", 100*c.DropAnswers), heal: heal}, nil
}

// DropResponses drops a share of all responses to clients until [Heal]. The cluster must be
// [deploy.Networked].
func DropResponses(c deploy.Cluster, share float64) {
	for _, l := range between(c.Nodes(), []string{deploy.Clients}) {
		c.(deploy.Networked).Mesh().Set(l, proxy.Condition{DropAnswers: share})
	}
}
