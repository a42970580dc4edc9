package main

import "testing"

// Each bug is planted by replacing a piece of source text. TestEveryBugCanBePlanted fails if such a piece
// no longer occurs exactly once in its file.
func TestEveryBugCanBePlanted(t *testing.T) {
	if _, err := plant("../.."); err != nil {
		t.Fatal(err)
	}
}
