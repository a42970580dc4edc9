// Package publish evaluates the filters of topics for the commands that a node proposes.
//
// The node that accepts a publish evaluates the filters in its own state, which may be stale. The command
// records the version of the filters that the node used. If the topic has a different version when the
// command is applied, the state machine changes nothing. The node then reads the topic from the leader and
// tries again.
//
// Invariants:
//   - A command is proposed again only after the result [fsm.CodeStaleRoute], which proves that it had no
//     effect. A command whose outcome is unknown is never repeated.
//   - Callers never see [fsm.CodeStaleRoute], and their commands are not modified.
//   - The commands of one attempt use one version of each topic's filters, so they become stale together
//     and keep their order.
package publish
