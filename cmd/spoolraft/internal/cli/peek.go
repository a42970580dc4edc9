package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

const maxPeek = 1000

func peekCommand() *cobra.Command {
	var (
		r     remote
		state string
		limit int
	)
	c := &cobra.Command{
		Use:        "peek QUEUE",
		Short:      "Read messages without leasing them",
		GroupID:    groupMessages,
		SuggestFor: []string{"browse", "head", "view"},
		Long: `Read messages without leasing them, oldest first. This neither delays their delivery
nor counts a retry. Consumers may receive them at any time. If fewer than --count are
visible, the command reports the messages in other states.

Exits with code 3 if there are none.`,
		Example: `  spoolraft peek jobs
  spoolraft peek jobs --state failed --count 20 --json`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().StringVar(&state, "state", "visible", "only messages in this state: delayed, visible, pending (leased), failed or unavailable")
	c.Flags().IntVar(&limit, "count", 1, "number of messages to read, up to 1000")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if limit < 1 || limit > maxPeek {
			return usagef("--count must be 1 to 1000")
		}
		page, err := api.Messages(c.Context(), args[0], client.MessageList{State: state, Limit: limit, Handles: true})
		if err != nil {
			return err
		}
		found, err := inspectAll(c.Context(), api, page.Items)
		if err != nil {
			return err
		}
		// Point out messages that the listing omits, because they are in other states or beyond maxPeek. Skip this
		// if the user evidently wanted only a sample: the limit is 1, or the user chose a limit below maxPeek that
		// cut the listing short.
		if limit > 1 && (page.Next == "" || limit == maxPeek) {
			notePeekLeftOut(c, api, args[0], page.Next != "")
		}
		if len(found) == 0 {
			return errNothing
		}
		for n, m := range found {
			if n > 0 && !r.json {
				fmt.Fprintln(c.OutOrStdout())
			}
			if err := r.printInspected(c.OutOrStdout(), m); err != nil {
				return err
			}
		}
		return nil
	})
}

// parallelReads is how many read requests a command has in flight at most.
const parallelReads = 8

// inParallel calls read(i) concurrently for each i from 0 to n-1. After the first error, it starts no
// further calls and returns that error.
func inParallel(n int, read func(i int) error) error {
	var (
		next   atomic.Int64
		failed atomic.Pointer[error]
		all    sync.WaitGroup
	)
	for range min(n, parallelReads) {
		all.Go(func() {
			for i := int(next.Add(1)); i <= n && failed.Load() == nil; i = int(next.Add(1)) {
				if err := read(i - 1); err != nil {
					failed.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	all.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}

// inspectAll reads the listed messages. It skips those whose handles have become stale since
// the listing.
func inspectAll(ctx context.Context, api *client.Client, listed []client.MessageInfo) ([]client.Inspected, error) {
	found := make([]client.Inspected, len(listed))
	err := inParallel(len(listed), func(i int) (err error) {
		if found[i], err = api.Inspect(ctx, listed[i].Handle); errors.Is(err, client.StaleToken) {
			return nil
		}
		return err
	})
	return slices.DeleteFunc(found, func(m client.Inspected) bool { return m.ID == "" }), err
}
