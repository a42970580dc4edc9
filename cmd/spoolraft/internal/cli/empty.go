package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

var (
	// emptyFlags lists the flags for which an empty value is harmless. For example, a paging
	// loop starts with an empty --after.
	emptyFlags = []string{"after", "handle", "reason", "report", "separator"}

	// dataCommands lists the commands whose arguments after the first are the user's own data,
	// which may be empty.
	dataCommands = []string{"send", "publish", "work", "test"}
)

// rejectEmpty makes c and its subcommands return a usage error for an empty argument or flag value. An
// empty value usually comes from an unset shell variable. Treating it as absent would make the command act
// on every message, on every spool or on another cluster.
func rejectEmpty(c *cobra.Command) {
	if run := c.RunE; run != nil {
		c.RunE = func(c *cobra.Command, args []string) error {
			if what := firstEmpty(c, args); what != "" {
				return exit.Usagef("%s must not be empty (is a shell variable unset?); nothing was changed", what)
			}
			return run(c, args)
		}
	}
	for _, sub := range c.Commands() {
		rejectEmpty(sub)
	}
}

// firstEmpty names the first flag or argument that is empty although it requires a value.
func firstEmpty(c *cobra.Command, args []string) (what string) {
	c.Flags().Visit(func(f *pflag.Flag) {
		empty := f.Value.Type() == "string" && blank(f.Value.String())
		if list, ok := f.Value.(pflag.SliceValue); ok {
			empty = len(list.GetSlice()) == 0 || slices.ContainsFunc(list.GetSlice(), blank)
		}
		if empty && what == "" && !slices.Contains(emptyFlags, f.Name) {
			what = "--" + f.Name
		}
	})
	if slices.Contains(dataCommands, c.Name()) {
		args = args[:min(1, len(args))]
	}
	if i := slices.IndexFunc(args, blank); i >= 0 && what == "" {
		what = fmt.Sprintf("argument %d", i+1)
	}
	return what
}

func blank(text string) bool { return strings.TrimSpace(text) == "" }
