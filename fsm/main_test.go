package fsm_test

import (
	"cmp"
	"flag"
	"log"
	"os"
	"runtime/debug"
	"testing"
)

// TestMain seeds the property tests, so that every run tries the same cases. -rapid.seed=0
// draws new ones.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.seed", cmp.Or(os.Getenv("RAPID_SEED"), "1")); err != nil {
		log.Fatal(err)
	}
	debug.SetGCPercent(600) // The heap is small, so with the default setting the tests would spend a third of their time on garbage collection.
	m.Run()
}
