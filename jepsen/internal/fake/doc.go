// Package fake is an in-memory queue cluster that implements enough of the HTTP API to test the
// harness. Several front ends share one state, and each can be killed, paused or isolated.
//
// Its purpose is to show that the harness detects bugs. Tests plant a bug by name (see [Bugs]).
// Without a planted bug, no checker may report a violation.
//
// Invariant: a single lock guards the state, so every history is linearizable unless a bug is
// planted.
package fake
