// The planted command shows that the tests of the state machine can fail. It switches on each of
// [mutant.MachineBugs], and expects a named test to find it. Run it in the root of the module:
//
//	go run ./test/support/planted [BUG...]
package main
