package nemesis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/jepsen/internal/fusefs"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// The backlog workload always injects these faults.
const (
	PayloadRot = "payload-rot"
	Replace    = "replace"
)

// rotChance is the probability that one [payloadRot] fault flips a bit in a payload, for each payload that
// it may damage on a node.
const rotChance = 0.1

// payloadRot damages payloads on all running nodes at once. It never damages the same payload on two
// nodes: the payload's length selects the one node whose copy is eligible. With at least three nodes, an
// intact copy therefore remains even if the fault named "replace" destroys the disk of a second node.
func payloadRot(_ context.Context, e *env) (activeFault, error) {
	if len(e.initialMembers) < 3 {
		return activeFault{}, errNoTarget
	}
	var nodes, counts []string
	var errs []error
	for i, node := range e.initialMembers {
		flipped, err := e.cluster.(deploy.Disked).RotPayloads(node, func(content []byte) (flips []fusefs.Flip) {
			for offset, length := range history.Paddings(content) {
				if length%len(e.initialMembers) == i && e.dice.Chance(rotChance) {
					flips = append(flips, fusefs.Flip{Offset: int64(offset + e.dice.IntN(length)), Bit: e.dice.IntN(8)})
				}
			}
			return flips
		})
		if errs = append(errs, err); flipped > 0 {
			nodes, counts = append(nodes, node), append(counts, fmt.Sprint(flipped))
		}
	}
	err := errors.Join(errs...)
	if len(nodes) == 0 && err == nil {
		return activeFault{}, errNoTarget
	}
	return activeFault{target: list(nodes), detail: strings.Join(counts, ", ") + " payloads"}, err
}

// replaceTimeout is how long a new node may take to copy the state.
const replaceTimeout = 2 * time.Minute

// replace gives a node an empty disk while all other nodes are healthy. Half of the time, it first removes
// the node from the cluster, as an operator would.
func replace(ctx context.Context, e *env) (activeFault, error) {
	e.maintenance.Lock()
	defer e.maintenance.Unlock()
	if e.awaitReady(ctx, readyTimeout, e.cluster.Nodes()...) != nil {
		return activeFault{}, errNoTarget
	}
	node, err := e.leaderOrAny(ctx)
	if err != nil {
		return activeFault{}, errNoTarget
	}
	active := activeFault{target: node, detail: "loses its disk"}
	if e.dice.Chance(0.5) {
		active, err = e.retire(ctx, node, false)
	} else {
		err = e.cluster.(deploy.Stored).Wipe(node)
	}
	err = errors.Join(err, e.cluster.Start(node))
	if late := e.awaitReady(ctx, replaceTimeout, node); ctx.Err() == nil {
		err = errors.Join(err, late)
	}
	return active, err
}
