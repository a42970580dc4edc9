package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// Operations returns the names of the faults that are routine operator actions. These faults break
// nothing, so requests in progress must survive them.
func Operations() []string { return []string{"join", "leave", "transfer", "rolling"} }

// maxExtraNodes is the maximum number of nodes that the join fault adds.
const maxExtraNodes = 2

// join either adds a new node, or permanently removes a node that it added earlier.
func join(ctx context.Context, e *env) (activeFault, error) {
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	g := e.cluster.(deploy.Growable)
	grown := slices.DeleteFunc(slices.Clone(e.cluster.Nodes()), func(n string) bool { return slices.Contains(e.initialMembers, n) })
	if shrink := e.dice.Chance(0.5); len(grown) == maxExtraNodes || len(grown) > 0 && shrink {
		return e.retire(ctx, dice.Pick(e.dice, grown), true)
	}
	node, err := g.Add()
	if err != nil {
		return activeFault{}, err
	}
	active := activeFault{target: node, detail: "joins"}
	return active, errors.Join(e.cluster.Start(node), e.awaitMember(ctx, node))
}

// leave removes the leader or a random node, and lets it rejoin with an empty data directory.
func leave(ctx context.Context, e *env) (activeFault, error) {
	node, err := e.leaderOrAny(ctx)
	if err != nil {
		return activeFault{}, err
	}
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	if !e.present(node) {
		return activeFault{}, errNoTarget
	}
	active, err := e.retire(ctx, node, false)
	if err == nil {
		err = errors.Join(e.cluster.Start(node), e.awaitMember(ctx, node))
	}
	return active, err
}

// retire removes a node from the cluster. It does not treat a refusal as an error, because the cluster
// must refuse the removal while other nodes are down.
func (e *env) retire(ctx context.Context, node string, permanent bool) (activeFault, error) {
	byItself, err := e.cluster.(deploy.Growable).Retire(ctx, node, permanent)
	active := activeFault{target: node, detail: "is removed and killed"}
	switch {
	case errors.Is(err, deploy.ErrRefused):
		active.detail, err = "is not removed: "+err.Error(), nil
	case byItself:
		active.detail = "is removed and exits"
	}
	return active, err
}

func (e *env) present(node string) bool { return slices.Contains(e.cluster.Nodes(), node) }

// awaitMember waits until a joining node is ready. It returns nil if the run ends first.
func (e *env) awaitMember(ctx context.Context, node string) error {
	if err := e.awaitReady(ctx, readyTimeout, node); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// upgrade restarts a node with whichever of the two server versions it is not running, so it performs both
// upgrades and rollbacks.
func upgrade(ctx context.Context, e *env) (activeFault, error) {
	node, err := e.anyRunning()
	if err != nil {
		return activeFault{}, err
	}
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	if !e.present(node) {
		return activeFault{}, errNoTarget
	}
	err = e.stop(ctx, node)
	detail := e.cluster.(deploy.Versioned).SwitchVersion(node)
	return activeFault{target: node, detail: detail}, errors.Join(err, e.cluster.Start(node), e.awaitMember(ctx, node))
}

func transfer(ctx context.Context, e *env) (activeFault, error) {
	node := e.some(1)[0]
	status, err := e.cluster.(deploy.Growable).Transfer(ctx, node)
	if err != nil { // For example, the node that received the request was killed.
		status = err.Error()
	}
	return activeFault{target: node, detail: fmt.Sprintf("receives leadership: %s", status)}, nil
}
