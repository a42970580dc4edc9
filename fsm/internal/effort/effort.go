// Package effort has the test that no command or query does more work because the backlog is larger.
//
// The test counts instead of timing. It compiles a copy of the state machine in which every loop and every function
// literal increments [Steps], and whose limits on background work are small, so that small backlogs exceed them.
package effort

// Steps counts the work of that copy. It stays 0 in every other program.
var Steps int
