package fsm

import (
	"flag"
	"os"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// CheckProperty runs a property test with as many cases as the tier asks for, unless -rapid.checks gives a number.
func CheckProperty(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	if err := setCases(); err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, property)
}

// setCases cannot run in TestMain, where Go's test cache would not notice the tier.
var setCases = sync.OnceValue(func() error {
	given := os.Getenv("RAPID_CHECKS") != ""
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "rapid.checks" })
	if given {
		return nil
	}
	return flag.Set("rapid.checks", strconv.Itoa(testtier.Cases(10, 100)))
})
