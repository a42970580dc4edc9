package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/parallel"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const maxPage = 1000

func peekCommand() *cobra.Command {
	var (
		r     remote
		list  = client.MessageList{Handles: true}
		all   bool
		limit int
		text  string
	)
	c := &cobra.Command{
		Use:        "peek QUEUE",
		Short:      "Read messages without leasing them",
		GroupID:    groupMessages,
		SuggestFor: []string{"browse", "head", "view"},
		Long: `Read messages without leasing them, oldest first. This neither delays their delivery
nor counts a retry. Consumers may receive them at any time.

--contains searches the payloads of messages in every state, and says how far it got. It
stops after a million messages, unless --all is given.

Exits with code 3 if there are none.`,
		Example: `  spoolraft peek jobs
  spoolraft peek jobs --state failed --count 20 --json
  spoolraft peek orders --contains order-1042
  spoolraft peek exports --tenant acme --all --json > acme.jsonl`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().StringVarP(&list.State, "state", "s", "visible", "only messages in this state: delayed, visible, pending (leased), failed or unavailable")
	c.Flags().StringVarP(&list.Tenant, "tenant", "t", "", tenantFilterUsage)
	c.Flags().StringVarP(&list.Group, "group", "g", "", groupFilterUsage)
	c.Flags().IntVarP(&limit, "count", "n", 1, "number of messages to read")
	c.Flags().BoolVarP(&all, "all", "a", false, "read all messages, in every state unless --state is given")
	c.Flags().StringVar(&text, "contains", "", "only messages whose payload contains this text; ASCII letters match in either case")
	c.Flags().StringVar(&list.After, "after", "", "only messages after this ID")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		switch {
		case limit < 1:
			return exit.Usagef("--count must be at least 1")
		case all && c.Flags().Changed("count"):
			return exit.Usagef("use --all or --count, not both")
		case !utf8.ValidString(text):
			return exit.Usagef("--contains needs a text in UTF-8")
		case all:
			limit = math.MaxInt
		}
		if (all || text != "") && !c.Flags().Changed("state") {
			list.State = ""
		}
		defer r.warnOfSQSFields(c.ErrOrStderr())
		if text != "" {
			return r.peekMatches(c, &payloadSearch{api: api, queue: args[0], text: text, bounded: !all}, list, limit)
		}
		listAll := func(ctx context.Context, list client.MessageList) (client.Page[client.MessageInfo], error) {
			return api.Messages(ctx, args[0], list)
		}
		printed, truncated, err := r.peek(c, api, listAll, list, limit)
		if err != nil {
			return err
		}
		// Point out what was left out, unless the user evidently wanted only a sample.
		if truncated && limit >= maxPage {
			term.Notef(c.ErrOrStderr(), "left out the messages after the first %d; --all reads them too", limit)
		}
		if limit > 1 && (!truncated || limit >= maxPage) && !all && !c.Flags().Changed("state") {
			noteOtherStates(c, api, args[0], list)
		}
		if printed == 0 {
			return errNothing
		}
		return nil
	})
}

func (r *remote) peekMatches(c *cobra.Command, search *payloadSearch, list client.MessageList, limit int) error {
	printed, _, err := r.peek(c, search.api, search.list, list, limit)
	if err != nil {
		return err
	}
	search.noteProgress(c.ErrOrStderr())
	if printed == 0 {
		return errNothing
	}
	return nil
}

// lister returns a page of a queue's messages.
type lister func(context.Context, client.MessageList) (client.Page[client.MessageInfo], error)

// peek prints at most limit messages, a page at a time, and reports whether there are more.
func (r *remote) peek(c *cobra.Command, api *client.Client, nextPage lister, list client.MessageList, limit int) (printed int, more bool, err error) {
	for more = true; more && printed < limit; more = list.After != "" {
		list.Limit = min(limit-printed, maxPage)
		page, err := nextPage(c.Context(), list)
		if err != nil {
			return printed, more, err
		}
		found, err := inspectAll(c.Context(), api, page.Items, list.State == "")
		if err != nil {
			return printed, more, err
		}
		for _, m := range found {
			if printed++; printed > 1 && !r.json {
				fmt.Fprintln(c.OutOrStdout())
			}
			if err := r.printInspected(c.OutOrStdout(), m); err != nil {
				return printed, more, err
			}
		}
		list.After = page.Next
	}
	return printed, more, nil
}

// inspectAll reads the listed messages. It skips those that have left the queue since the listing and,
// unless anyState is set, those that have changed their state.
func inspectAll(ctx context.Context, api *client.Client, listed []client.MessageInfo, anyState bool) ([]client.Inspected, error) {
	found := make([]client.Inspected, len(listed))
	err := parallel.Read(len(listed), func(i int) (err error) {
		for handle := listed[i].Handle; handle != ""; {
			if found[i], err = api.Inspect(ctx, handle); !errors.Is(err, client.StaleToken) {
				return err
			}
			if !anyState {
				break
			}
			now, err := api.Find(ctx, listed[i].ID)
			if len(now) == 0 {
				return err
			}
			handle = now[0].Handle
		}
		return nil
	})
	return slices.DeleteFunc(found, func(m client.Inspected) bool { return m.ID == "" }), err
}
