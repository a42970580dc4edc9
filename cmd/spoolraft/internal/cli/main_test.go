package cli

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // Each command builds the whole tree of commands, so garbage collection would take a third of the tests' time.
	m.Run()
}
