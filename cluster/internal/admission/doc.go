// Package admission decides which of the commands that reach the leader go into the log.
//
// Invariants:
//
//   - A rejection or an empty receive writes no log entry.
//   - The retry of a stored send never gets a full node's refusal. In a batch, it may be told to retry.
//   - This node confirms its leadership before it reports that a receive found nothing or that the cluster
//     is full, because a deposed leader's state may be stale. There are two exceptions. A send without a
//     deduplication key is rejected at once, because it cannot be a duplicate of a stored send. A command
//     that combines several sends ([fsm.OpSendMany]) is also rejected at once, because
//     [propose.Dispatcher] then submits those sends one by one.
//   - A rejection with [propose.ErrCritical] (a node is almost out of memory) needs no confirmation of
//     leadership. It says only that this attempt was not appended to the log, which even a deposed leader
//     knows.
//   - A command that stores data is charged before it is queued, and until it has an outcome.
//   - A full cluster still accepts the commands that free capacity.
//
// DESIGN.md gives the reasons.
package admission
