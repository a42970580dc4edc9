package reference

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/cli"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/server"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

// option is a flag as the generated reference pages show it.
type option struct{ Name, Value, Default, Usage string }

func (o option) Variable() string { return settings.EnvName(o.Name) }

// command is the section of the CLI reference for one command. If earlier sections have the same text or
// flags, the section refers to them instead of repeating them.
type command struct {
	*cobra.Command
	Description string
	Continued   *command // the earlier command whose description ends with the same paragraph
	Options     []option
	Shared      []sharedOption
	Common      []option // the flags of cliPage.Common that the command takes; nil if it takes all of them, or all but --spool
}

// sharedOption is a flag that the section of another command describes.
type sharedOption struct {
	Name  string
	Owner *command
}

func (c *command) Anchor() string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

func (c *command) Path() string { return strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ") }

// Synopsis returns the usage line without "[flags]", because the section lists the flags.
func (c *command) Synopsis() string { return strings.TrimSuffix(c.UseLine(), " [flags]") }

// FirstExample returns the command's first example that contains a flag, if the command has several flags.
// Any other example would add nothing to the usage line and the list of flags.
func (c *command) FirstExample() string {
	if len(c.Options)+len(c.Shared) < 2 {
		return ""
	}
	return regexp.MustCompile(`(?m)^  ` + c.CommandPath() + `.* --(.*\\\n)*.*`).FindString(c.Example)
}

var (
	flagName = regexp.MustCompile(`--[a-z][a-z-]*(=false)?`)
	markdown = strings.NewReplacer("|", `\|`, "<", "&lt;", `\`, `\\`, "*", `\*`)
)

func optionsOf(c *cobra.Command) (options []option) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		o := option{Name: f.Name, Value: value, Usage: flagName.ReplaceAllString(markdown.Replace(usage), "`$0`")}
		if !slices.Contains([]string{"", "0", "0s", "0B", "false", "[]"}, f.DefValue) {
			o.Default = "`" + strings.Trim(f.DefValue, "[]") + "`"
		}
		if !f.Hidden {
			options = append(options, o)
		}
	})
	return options
}

// cliPage is the content of the CLI reference.
type cliPage struct {
	Common     []option
	ExitCodes  string
	Commands   []*command
	Standalone []*command // the commands that take no common flag
}

// addCommands adds a section for each subcommand, depth first.
func (p *cliPage) addCommands(parent *cobra.Command) {
	for _, sub := range parent.Commands() {
		c := &command{Command: sub, Description: strings.TrimSpace(strings.TrimSuffix(cmp.Or(sub.Long, sub.Short+"."), p.ExitCodes))}
		if i := strings.LastIndex(c.Description, "\n\n"); i >= 0 {
			c.Continued = p.find(func(earlier *command) bool { return strings.HasSuffix(earlier.Description, c.Description[i:]) })
			if c.Continued != nil {
				c.Description = c.Description[:i]
			}
		}
		p.Commands = append(p.Commands, c)
		p.addCommands(sub)
	}
}

// addAllOptions describes each flag in the first section that has it. The commands send and serve count as first,
// because publish and dev borrow their flags.
func (p *cliPage) addAllOptions() {
	var others []*command
	for _, c := range p.Commands {
		if lendsFlags := c.Path() == "send" || c.Path() == "serve"; lendsFlags {
			p.addOptions(c)
		} else {
			others = append(others, c)
		}
	}
	for _, c := range others {
		p.addOptions(c)
	}
}

// addOptions divides the flags of c into three classes: the page's common flags, flags that an earlier
// command's section describes, and c's own flags.
func (p *cliPage) addOptions(c *command) {
	for _, o := range optionsOf(c.Command) {
		owner := p.find(func(earlier *command) bool { return slices.Contains(earlier.Options, o) })
		switch {
		case slices.Contains(p.Common, o):
			c.Common = append(c.Common, o)
		case owner == nil:
			c.Options = append(c.Options, o)
		default:
			c.Shared = append(c.Shared, sharedOption{o.Name, owner})
		}
	}
	if len(c.Common) == 0 && !c.HasSubCommands() {
		p.Standalone = append(p.Standalone, c)
	}
	if !slices.ContainsFunc(p.Common, func(o option) bool { return o.Name != "spool" && !slices.Contains(c.Common, o) }) {
		c.Common = nil
	}
}

// find returns the first section that matches, or nil.
func (p *cliPage) find(matches func(*command) bool) *command {
	if i := slices.IndexFunc(p.Commands, matches); i >= 0 {
		return p.Commands[i]
	}
	return nil
}

func TestPagesMatchTheCode(t *testing.T) {
	root := cli.Tree(server.Commands()...)
	flagsOf := func(path ...string) []option {
		c, _, err := root.Find(path)
		if err != nil {
			t.Fatal(err)
		}
		return optionsOf(c)
	}
	commands := &cliPage{
		Common:    flagsOf("queue", "get"), // This command has only the common flags.
		ExitCodes: root.Long[strings.Index(root.Long, "Exit codes:"):],
	}
	commands.addCommands(root)
	commands.addAllOptions()
	for page, data := range map[string]any{"cli": commands, "configuration": map[string]any{"Settings": flagsOf("serve")}} {
		want := bytes.NewBufferString("<!-- Generated. To update: " + regenerate + " -->\n")
		if err := template.Must(template.ParseFiles(page+".tmpl")).Execute(want, data); err != nil {
			t.Fatal(err)
		}
		check(t, "docs/reference/"+page+".md", want.String())
	}
}
