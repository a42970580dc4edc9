package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

var layout = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// cell escapes a user's text so that it cannot add rows or columns to a table, even in a pipe.
func cell(text string) string { return layout.Replace(term.Visible(text)) }

// takeDecimals applies [term.TakeDecimals] to a command and its subcommands.
func takeDecimals(c *cobra.Command) {
	term.TakeDecimals(c.Flags())
	for _, sub := range c.Commands() {
		takeDecimals(sub)
	}
}
