//go:build race

package main

// buildFlags makes the program's build match that of the tests.
var buildFlags = []string{"-race"}
