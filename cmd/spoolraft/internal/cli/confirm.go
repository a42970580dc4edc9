package cli

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// confirmation belongs to a destructive command. It names the cluster and the spool, and asks at a terminal unless the
// command has --force.
type confirmation struct {
	force   bool
	command *cobra.Command
	remote  *remote
}

const (
	usageOfQuestion = "do not ask at a terminal"
	usageOfLosses   = "go ahead even if this deletes messages or forgets deduplication keys"
)

func (q *confirmation) add(c *cobra.Command, r *remote, usage string) {
	q.command = c
	q.remote = r
	c.Flags().BoolVarP(&q.force, "force", "f", false, usage)
}

// place names what the command acts on.
func (q *confirmation) place() string {
	place := "the cluster"
	if q.command.Flags().Lookup("spool") != nil {
		place = "the spool " + q.remote.spool
	}
	place += " at " + q.remote.api
	if q.remote.contextInUse != "" {
		place += " (context " + q.remote.contextInUse + ")"
	}
	return term.Visible(place)
}

func (q *confirmation) announce() { term.Notef(q.command.ErrOrStderr(), "acting on %s", q.place()) }

func (q *confirmation) canAsk() bool {
	return term.IsTerminal(q.command.InOrStdin()) && term.IsTerminal(q.command.ErrOrStderr())
}

// confirm is for what a command exists to do, so a script goes ahead. The effect is a clause such as "this deletes the topic orders".
func (q *confirmation) confirm(effect string) error {
	if q.force || !q.canAsk() {
		q.announce()
		return nil
	}
	fmt.Fprintf(q.command.ErrOrStderr(), "In %s, %s. Continue? [y/N] ", q.place(), term.Visible(effect))
	answer, _ := bufio.NewReader(q.command.InOrStdin()).ReadString('\n') // The end of the input means no.
	if !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return exit.Failure{Err: errors.New("nothing was changed")}
	}
	return nil
}

// accept is for a loss that comes with a command, so a script needs --force. A yes at a terminal counts as that flag.
func (q *confirmation) accept(effect string) error {
	if !q.force && !q.canAsk() {
		return exit.Usagef("nothing was changed in %s: %s; to accept that, add --force", q.place(), effect)
	}
	if err := q.confirm(effect); err != nil {
		return err
	}
	q.force = true
	return nil
}
