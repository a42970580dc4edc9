package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/internal/nearmiss"
)

const wrongLetters = 2 // the largest edit distance at which a name is suggested

// suggest makes a command and its subcommands suggest alternatives to a mistyped subcommand.
func suggest(c *cobra.Command) {
	// Skip a command that takes arguments of its own, because noCommand would reject them. Such a command has
	// a space in its usage line.
	if c.HasSubCommands() && !strings.Contains(c.Use, " ") {
		c.SuggestionsMinimumDistance = wrongLetters
		c.Args = noCommand
	}
	for _, sub := range c.Commands() {
		suggest(sub)
	}
}

// noCommand rejects an unknown subcommand and suggests similar ones.
func noCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	meant := c.SuggestionsFor(args[0])
	if len(meant) == 0 { // Look one level deeper, so that "purge" suggests "queue purge".
		for _, sub := range c.Commands() {
			for _, further := range sub.Commands() {
				if further.Name() == args[0] {
					meant = append(meant, sub.Name()+" "+args[0])
				}
			}
		}
	}
	return exit.Usagef("unknown command %q for %q%s", args[0], c.CommandPath(), didYouMean(meant))
}

// noFlag adds suggestions to the error for an unknown flag.
func noFlag(c *cobra.Command, err error) error {
	name, unknown := strings.CutPrefix(err.Error(), "unknown flag: --")
	if !unknown {
		return err
	}
	var meant []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		isMistyped := nearmiss.Meant(name, nearmiss.Names(f.Name)) != ""
		isSynonym := name == "yes" && f.Name == "force"
		overlaps := strings.Contains(f.Name, name) || strings.Contains(name, f.Name)
		if isMistyped || isSynonym || overlaps {
			meant = append(meant, "--"+f.Name)
		}
	})
	return exit.Usagef("%s%s", err, didYouMean(meant))
}

// noQueue adds similar queue names to a queue_not_found error, if the API key may list queues.
func noQueue(ctx context.Context, api *client.Client, err error) error {
	var e *client.Error
	if !errors.As(err, &e) || e.Kind != client.QueueNotFound || e.Details.Queue == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(completionTime))
	defer cancel()
	name := e.Details.Queue
	third := len(name) / 3 // Two typos cannot change all three thirds of a name, so list the queues whose names contain any third.
	list := client.List{Match: fmt.Sprintf("(?i)%s|%s|%s", name[:third], name[third:2*third], name[2*third:]), Limit: 1000}
	// cobra can only suggest command names, so each queue is added as a command.
	there := cobra.Command{SuggestionsMinimumDistance: wrongLetters}
	for more := true; more; more = list.After != "" {
		page, _ := api.Queues(ctx, list)
		for _, q := range page.Items {
			there.AddCommand(&cobra.Command{Use: q.Name, Run: func(*cobra.Command, []string) {}})
		}
		list.After = page.Next
	}
	meant := there.SuggestionsFor(name)
	if len(meant) == 0 {
		return err
	}
	return fmt.Errorf("%w Did you mean %s?", err, strings.Join(meant[:min(len(meant), 3)], " or "))
}

func didYouMean(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf(" (did you mean %s?)", strings.Join(names, " or "))
}

// reword replaces the message of err if err is a response with the given status and kind. The CLI needs
// its own wording, because the server's advice is written for users of the HTTP API.
func reword(err error, status int, kind client.Kind, message string) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Status != status || e.Kind != kind {
		return err
	}
	reworded := *e
	reworded.Message = message
	return &reworded
}
