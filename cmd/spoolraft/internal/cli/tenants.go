package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func queueTenantsCommand() *cobra.Command {
	var (
		r      remote
		l      listFlags
		byName bool
	)
	c := &cobra.Command{
		Use:   "tenants QUEUE",
		Short: "List the tenants of a queue, largest backlog first",
		Long: `List the tenants that have messages in a queue, largest backlog first. WAITING counts
visible and delayed messages, and WAITING SINCE is when the next one became visible.
A LIMITED tenant has reached --tenant-concurrency, so more workers do not help it.
Messages without a tenant are not listed.`,
		Example: `  spoolraft queue tenants exports --limit 10
  spoolraft queue tenants exports --by-name --after acme`,
		Args: cobra.ExactArgs(1),
	}
	l.add(c.Flags(), false)
	c.Flags().BoolVar(&byName, "by-name", false, "sort by name, which lets --after page through all tenants")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if l.After != "" && !byName {
			return exit.Usagef("--after requires --by-name")
		}
		page, err := api.Tenants(c.Context(), args[0], client.TenantList{Limit: l.Limit, After: l.After, ByBacklog: !byName})
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		rows := [][]string{{"TENANT", "WAITING", "PENDING", "FAILED", "LIMITED", "WAITING SINCE"}}
		for _, t := range page.Items {
			rows = append(rows, []string{t.Name, count(t.Waiting), count(t.Pending), count(t.Failed), yesNo(t.Limited), term.Instant(t.WaitingSince, "-")})
		}
		switch {
		case page.Next != "": // Quote the name for a shell, because senders can put any characters into tenant names.
			more(c.ErrOrStderr(), "'"+strings.ReplaceAll(page.Next, "'", `'\''`)+"'")
		case !byName && l.Limit > 0 && len(page.Items) == l.Limit:
			fmt.Fprintln(c.ErrOrStderr(), "There may be more tenants. To page through all of them, add: --by-name")
		}
		return table(c.OutOrStdout(), rows)
	})
}

// noteTenantLeases warns that a tenant's leased messages stay in the queue. It is called after a job has
// moved that tenant's messages, because such a job skips leased ones.
func noteTenantLeases(c *cobra.Command, api *client.Client, queue string) {
	if q, err := api.QueueCounts(c.Context(), queue); err != nil || q.Stats.Pending > 0 {
		term.Notef(c.ErrOrStderr(), "any leased messages of the tenant stay in %s. Check with: spoolraft queue tenants %[1]s", queue)
	}
}

const tenantFilterUsage = "only the messages of this tenant (default: all)"
