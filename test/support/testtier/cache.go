package testtier

import (
	"flag"
	"os"
)

// NeverCache keeps Go from caching the result of this run of a package's tests. Go knows only the files that the test
// itself has read, and not those of a program that it runs, such as the compiler or promtool. A cached result could
// therefore pass after a change that breaks the test. [Runs] calls it for every test beyond the quick tier.
//
// Go saves a result only together with the log of the test's inputs, so NeverCache removes that log. The log does not
// exist before [testing.M.Run].
func NeverCache() {
	if inputLog := flag.Lookup("test.testlogfile"); inputLog != nil && inputLog.Value.String() != "" {
		_ = os.Remove(inputLog.Value.String()) // An earlier call may have removed it.
	}
}
