package settings

import (
	"os"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
)

// otherVariables matches environment variables that start with envPrefix but are not settings:
//   - SECRET_*, which hold the secrets of channels
//   - TEST_*, which are test hooks
//   - TIMERS, which [relaxTimers] sets before it re-executes the program
//   - the variables that Kubernetes sets for a service named spoolraft
var otherVariables = regexp.MustCompile(`^` + envPrefix + `(SECRET_|TEST_|TIMERS$)|_(SERVICE|PORT)(_|$)`)

// misspelt returns the environment variables that look like settings but match none.
func misspelt(f *pflag.FlagSet) (names []string) {
	known := map[string]bool{}
	f.VisitAll(func(flag *pflag.Flag) { known[EnvName(flag.Name)] = true })
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, envPrefix) && !known[name] && !otherVariables.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}
