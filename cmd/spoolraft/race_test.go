//go:build race

package main

// buildFlags builds the program under test with the race detector, like the tests.
var buildFlags = []string{"-race"}
