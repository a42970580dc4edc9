// Package operations tests the manual. It runs the examples of every page under docs/
// against real nodes, checks links and anchors, and checks that every alert has a
// runbook entry. A benchmark measures how bulk jobs affect other clients.
//
// The tests named TestReleased run the manuals and the tests of the releases against today's code, apart
// from the cases in testdata/excluded.txt.
package operations
