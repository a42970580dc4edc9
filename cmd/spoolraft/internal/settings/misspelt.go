package settings

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// otherVariables matches environment variables that start with envPrefix but are not settings:
//   - SECRET_*, which hold the secrets of channels
//   - TEST_*, which are test hooks
//   - TIMERS, which [relaxTimers] sets before it re-executes the program
//   - the variables that Kubernetes sets for a service named spoolraft
var otherVariables = regexp.MustCompile(`^` + envPrefix + `(SECRET_|TEST_|TIMERS$)|_(SERVICE|PORT)(_|$)`)

func variablesOf(f *pflag.FlagSet) (names []string) {
	f.VisitAll(func(flag *pflag.Flag) { names = append(names, EnvName(flag.Name)) })
	return names
}

// misspelt returns the environment variables that look like settings but match none. Only a near miss stops a node, because
// any other may be a setting of a later release, and must not prevent a rollback.
func misspelt(f *pflag.FlagSet) (names []string) {
	known := variablesOf(f)
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, envPrefix) && !slices.Contains(known, name) && !otherVariables.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}
