package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
	"github.com/spoolraft/spoolraft/httpapi/faults"
)

var (
	jobStates    = []string{"delayed", "visible", "failed"}
	storedStates = []string{"delayed", "visible", "pending", "failed"}
	listedStates = append(slices.Clone(storedStates), "unavailable")
)

// fixedValues has the values of flags, by the name of a command and its flag, or by the flag alone.
var fixedValues = map[string][]string{
	"--state":          jobStates,
	"peek --state":     listedStates,
	"messages --state": listedStates,
	"export --state":   storedStates,
	"reasons --state":  storedStates,

	"--coalesce":  {"throttle", "debounce"},
	"--filter-on": {"attributes", "payload"},
	"--missed":    {"latest", "all", "skip"},
	"--scopes":    scopeNames,

	"--when":               {"before", "after"},
	"--operation":          faults.Operations(),
	"test --case":          faulttest.ProducerCases(),
	"test --skip":          faulttest.ProducerCases(),
	"test-consumer --case": faulttest.ConsumerCases(),
	"test-consumer --skip": faulttest.ConsumerCases(),

	"--new-ca":    {"add", "use", "finish"},
	"--bootstrap": {"auto", "manual"},
	"--upgrade":   {"auto", "manual"},
	"--log-store": {"wal", "bolt"},
	"--log-level": {"debug", "info", "warn", "error"},
	"dev --nodes": {"1", "3", "5", "7"},
}

// completeValues registers shell completion for the flags of c and its subcommands that take fixed values or a context.
func completeValues(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		values := fixedValues[c.Name()+" --"+f.Name]
		if values == nil {
			values = fixedValues["--"+f.Name]
		}
		if values != nil {
			_ = c.RegisterFlagCompletionFunc(f.Name, oneOf(values)) // It fails only for a flag that has a function already.
		}
	})
	_ = c.RegisterFlagCompletionFunc("context", contextNames) // It fails for a command without that flag.
	for _, sub := range c.Commands() {
		completeValues(sub)
	}
}

// oneOf completes a value, or the last of several that are separated by commas.
func oneOf(values []string) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, begun string) (matches []string, _ cobra.ShellCompDirective) {
		earlier := begun[:strings.LastIndex(begun, ",")+1]
		for _, value := range values {
			if strings.HasPrefix(earlier+value, begun) {
				matches = append(matches, earlier+value)
			}
		}
		return matches, cobra.ShellCompDirectiveNoFileComp
	}
}

func contextNames(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	all, _ := readContexts() // A completion has no place for an error.
	return oneOf(slices.Sorted(maps.Keys(all.Contexts)))(c, args, begun)
}
