//go:build !race

package main

// buildFlags is empty, so that the program under test is built without the race detector, like the tests.
var buildFlags []string
