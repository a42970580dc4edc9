package membership

import "fmt"

// Reason says why the leader rejected an operator's request.
type Reason string

// These are the values of [Reason]. They are part of the peer protocol and of the HTTP API.
const (
	RefusedNotFound    Reason = "node_not_found"
	RefusedNotAVoter   Reason = "not_a_voter"
	RefusedUnreachable Reason = "node_unreachable"
	RefusedBehind      Reason = "node_behind"
	RefusedNoMajority  Reason = "no_majority_left"
	RefusedLastVoter   Reason = "last_voter"
	RefusedNoSuccessor Reason = "no_successor"
)

// Refusal is the error for a request that the cluster has not executed and never will.
type Refusal struct {
	Reason Reason
	Node   string // the node that the refusal concerns
	Text   string // a human-readable explanation
}

// Error returns the explanation.
func (r *Refusal) Error() string { return r.Text }

func refusal(reason Reason, node, format string, args ...any) *Refusal {
	return &Refusal{reason, node, fmt.Sprintf(format, args...)}
}

// NotFound returns the refusal for a node that is not a member.
func NotFound(node string) *Refusal {
	return refusal(RefusedNotFound, node, "There is no node %s in the cluster. Nothing was changed. Check its name.", node)
}
