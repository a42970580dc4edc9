// The planted command shows that the tests of the state machine can fail. It inserts each deliberate bug
// from a list into the state machine, and expects a named test to find it. Run it in the root of the
// module:
//
//	go run ./fsm/internal/planted [BUG...]
//
// It changes no source file. One build with an overlay contains all bugs, and an environment variable
// switches one of them on.
package main
