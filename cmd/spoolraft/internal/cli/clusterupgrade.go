package cli

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func clusterFinishUpgradeCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "finish-upgrade",
		Short: "Make a held upgrade permanent",
		Long: `Make an upgrade permanent that SPOOLRAFT_UPGRADE=manual holds. The cluster adopts the new
log version without a restart, and its new features become available. This cannot be undone:
the previous release can then no longer read the data directories or new backups.

Every member must be up and run the new release. The command is safe to repeat, and the
next upgrade is held again. See docs/operations/upgrades.md.`,
		Example: "  spoolraft cluster finish-upgrade",
		Args:    cobra.NoArgs,
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		version, err := api.FinishUpgrade(c.Context())
		if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusNotFound {
			if o, unknown := api.Cluster(c.Context()); unknown == nil {
				return exit.Failure{Err: fmt.Errorf("nothing was changed, because the node that was asked runs a release before 0.8.0. Upgrade every node first:%s", versionsOf(o))}
			}
		}
		if err != nil || r.json {
			return r.printResponse(c, advise(err, "Do not roll back. Start any member that is down, and run this command again."))
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "The upgrade is finished. The cluster uses log version %d permanently, and cannot return to a release with an earlier one.\n", version)
		return exit.OutputError(err)
	})
}

func versionsOf(o client.Cluster) (list string) {
	for _, n := range o.Nodes {
		list += fmt.Sprintf(" %s (%s)", n.Name, term.OrDash(n.Version))
	}
	return list
}
