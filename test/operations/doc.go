// Package operations tests the manual. It runs the examples of every page under docs/
// against real nodes, checks links and anchors, and checks that every alert has a
// runbook entry. A benchmark measures how bulk jobs affect other clients.
package operations
