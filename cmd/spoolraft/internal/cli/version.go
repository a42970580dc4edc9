package cli

import (
	"io"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/zones"
)

// buildInfo describes how this binary was built.
type buildInfo struct {
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	Go      string `json:"go"`
	Zones   string `json:"timeZones"` // the version of the time zone rules that a node would use here
}

// Version is the release that this source is, or that it leads to. The clients and the chart state it too.
const Version = "0.12.0"

func readBuildInfo() buildInfo {
	b := buildInfo{Version: Version, Go: runtime.Version(), Zones: zones.Current().Version}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	modified := false
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.modified":
			modified = s.Value == "true"
		}
	}
	if modified && b.Commit != "" {
		b.Commit += " and uncommitted changes"
	}
	return b
}

func (b buildInfo) print(w io.Writer) error {
	return table(w, [][]string{{"spoolraft", b.Version}, {"commit", term.OrDash(b.Commit)}, {"go", b.Go}, {"zones", b.Zones}})
}

func versionCommand() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this binary",
		Example: `  spoolraft version --json`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			b := readBuildInfo()
			if asJSON {
				return term.PrintJSON(c.OutOrStdout(), b)
			}
			return b.print(c.OutOrStdout())
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}
