package cluster

import (
	"context"

	"github.com/spoolraft/spoolraft/cluster/internal/publish"
	"github.com/spoolraft/spoolraft/fsm"
)

func (n *Node) newRouter() *publish.Router {
	return publish.New(publish.Config{ReadStale: n.ReadStale, Read: n.Read, Propose: n.doAll, LocalVersion: func(spool, topic string) fsm.FilterVersion {
		version, _ := n.replica.Fanout(spool, topic)
		return version
	}})
}

// route proposes commands through the node's router, which evaluates a topic's subscription filters for
// each publish. It is used if at least one command names a topic. The router's retries all share one
// deadline.
func (n *Node) route(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	ctx, cancel := n.withDeadline(ctx)
	defer cancel()
	return n.router.Do(ctx, cs)
}
