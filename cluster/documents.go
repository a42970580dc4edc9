package cluster

import (
	"context"

	"github.com/spoolraft/spoolraft/fsm"
)

// Documents reads the stored configurations of one kind, such as API keys, from this node's own state,
// which may be stale. It also returns a Go channel that is closed at the next change of the membership, or of a
// document other than a schedule.
func (n *Node) Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	changed := n.replica.DocumentsChanged()
	a := n.replica.Read(fsm.Query{Kind: fsm.QueryDocuments, Document: kind, Limit: fsm.MaxDocuments})
	return a.Documents, changed
}

// ConfirmPermit asks the leader whether the documents that allowed the request of ctx still do, and returns an
// error if not. A node that cannot reach the leader returns nil. Only the server's own APIs make such contexts.
func (n *Node) ConfirmPermit(ctx context.Context) error { return n.permissions.Confirm(ctx) }

// Uninformed waits briefly until every member has applied the changes that were acknowledged before the call,
// such as the revocation of an API key. It returns the names of the members that may not have.
func (n *Node) Uninformed(ctx context.Context) []string { return n.permissions.Uninformed(ctx) }

// NowMs returns this node's estimate of log time, the cluster-wide clock that the leader stamps on log
// entries, in Unix milliseconds.
func (n *Node) NowMs() int64 { return n.replica.Slewed(n.clock.NowMs()) }

// LeaderTimeMs returns log time by this node's clock. It reports false unless this node leads and a quorum's
// clocks support that time. Unlike [Node.NowMs], it follows clocks that are set back.
func (n *Node) LeaderTimeMs() (int64, bool) {
	if nowMs := n.logTime.TrustedMs(); nowMs != 0 {
		return nowMs, n.raft.Serving()
	}
	return n.clock.NowMs(), false
}

// Alone reports whether this node is the only member of its cluster.
func (n *Node) Alone() bool { return len(n.raft.Committed().Servers) == 1 }

// ClusterID returns the cluster's id, or "" until the node has bootstrapped or joined a
// cluster.
func (n *Node) ClusterID() string { return n.identity.ClusterID() }

// Rules returns the log version that the cluster has adopted, according to this node's own state.
func (n *Node) Rules() fsm.Version { return n.replica.Rules() }

// Ticket returns a ticket from this node's own state. See [fsm.Machine.Ticket].
func (n *Node) Ticket() (fsm.Ticket, bool) { return n.replica.Ticket() }

// AppliedIndex returns the log index of the state that [Node.Documents] reads.
func (n *Node) AppliedIndex() uint64 {
	return n.replica.Read(fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument}).AppliedIndex
}

// Schedules serves a query for the documents of schedules from this node's own state, which may be stale.
func (n *Node) Schedules(q fsm.Query) []fsm.DocumentInfo {
	q.Document = fsm.ScheduleDocument
	return n.replica.Read(q).Documents
}

// ScheduleCounts returns the number of schedules in each spool, according to this node's own state.
func (n *Node) ScheduleCounts() map[string]int { return n.replica.ScheduleCounts() }

// TakeScheduleChanges returns the changes of schedules that this node has committed as the leader since the last call.
// It reports whether the schedules have changed in no other way. A node may have only one caller.
func (n *Node) TakeScheduleChanges() (changes []fsm.ScheduleChange, complete bool) {
	return n.replica.TakeScheduleChanges()
}
