package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/offline"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
)

var exportStates = map[string]fsm.MessageState{
	"delayed": fsm.StateDelayed, "visible": fsm.StateVisible, "pending": fsm.StatePending, "failed": fsm.StateFailed,
}

// exporter carries out the export command.
type exporter struct {
	remote
	from               string
	states, exceptLive []string
	selection          offline.Selection
}

func exportCommand() *cobra.Command {
	var e exporter
	c := &cobra.Command{
		Use:        "export [QUEUE] --from SOURCE",
		Short:      "Get messages out of a backup or a stopped node",
		GroupID:    groupMessages,
		SuggestFor: []string{"dump", "salvage", "undelete"},
		Long: `Print a queue's messages from a backup, or from the data directory of a stopped node, in
the form that send --batch reads. Without a queue, list the queues of all spools.

The state is read as of the source's time, so nothing expires. Leased, delayed and failed
messages are included, oldest first. The source is never changed, and no server is contacted
unless you give --except-live. An import gives the messages new IDs and creation times.

A damaged directory yields its last intact state, and the command says what may be missing.
See docs/operations/lost-messages.md.

Exit codes: 0 if all selected messages were exported; 1 if the source cannot be read or
lacks the queue; 3 if there is no such message; 5 if the export may be incomplete.`,
		Example: `  spoolraft export --from cluster.backup
  spoolraft export orders --from cluster.backup --except-live orders > orders.jsonl
  spoolraft export orders --from /var/lib/spoolraft --state visible,pending`,
		Args: cobra.MaximumNArgs(1),
	}
	f := c.Flags()
	f.StringVar(&e.from, "from", "", "a backup, the data directory of a stopped node, or - for a backup on standard input")
	f.StringSliceVarP(&e.states, "state", "s", nil, "only messages in these states: delayed, visible, pending (leased) or failed")
	f.StringSliceVar(&e.exceptLive, "except-live", nil, "leave out the messages that these queues of the running cluster still hold")
	e.command(c, func(c *cobra.Command, api *client.Client, args []string) (err error) {
		if e.selection.Live, err = liveMessages(c.Context(), api, e.exceptLive); err != nil {
			return fmt.Errorf("nothing was exported, because --except-live cannot list a queue: %w", err)
		}
		return e.run(c, args)
	})
	withClient := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := e.parse(c, args); err != nil {
			return err
		}
		if len(e.exceptLive) > 0 {
			return withClient(c, args)
		}
		if err := e.settle(f); err != nil { // This chooses the spool that the import will choose.
			return err
		}
		return e.run(c, args)
	}
	return c
}

func (e *exporter) parse(c *cobra.Command, args []string) error {
	selects := c.Flags().Changed("state") || c.Flags().Changed("except-live")
	switch {
	case e.from == "":
		return exit.Usagef("--from is required: give a backup, or the data directory of a stopped node")
	case selects && len(args) == 0:
		return exit.Usagef("--state and --except-live need the queue to export")
	}
	for _, name := range e.states {
		state, known := exportStates[name]
		if !known {
			return exit.Usagef("--state must be delayed, visible, pending or failed, not %q", name)
		}
		e.selection.States = append(e.selection.States, state)
	}
	return nil
}

func (e *exporter) run(c *cobra.Command, args []string) error {
	source, err := offline.OpenSource(c, e.from, len(args) == 0)
	if err != nil {
		return err
	}
	defer source.Close()
	if len(args) == 0 {
		return cmp.Or(e.printListing(c.OutOrStdout(), source), source.Incomplete())
	}
	e.selection.Spool, e.selection.Queue = e.spool, args[0]
	written, err := source.Export(c.OutOrStdout(), c.ErrOrStderr(), e.selection)
	if err == nil && written == 0 {
		return errNothing
	}
	return err
}

func (e *exporter) printListing(w io.Writer, source *offline.Source) error {
	if e.json {
		return term.PrintJSON(w, source.List())
	}
	fmt.Fprintf(w, "The source holds %s.\n", source)
	rows := [][]string{{"SPOOL", "QUEUE", "TOTAL", "VISIBLE", "DELAYED", "PENDING", "FAILED"}}
	for _, q := range source.List().Queues {
		rows = append(rows, []string{q.Spool, q.Name, count(q.Total), count(q.Visible), count(q.Delayed), count(q.Pending), count(q.Failed)})
	}
	return table(w, rows)
}

// liveMessages returns the fingerprints of the stable ids in the queues, which take less memory than the ids.
func liveMessages(ctx context.Context, api *client.Client, queues []string) (map[fsm.Fingerprint]bool, error) {
	live := make(map[fsm.Fingerprint]bool)
	for _, queue := range queues {
		for list, more := (client.MessageList{Limit: maxPage}), true; more; more = list.After != "" {
			page, err := api.Messages(ctx, queue, list)
			if err != nil {
				return nil, err
			}
			for _, m := range page.Items {
				live[fsm.FingerprintOf(m.StableID)] = true
			}
			list.After = page.Next
		}
	}
	return live, nil
}
