package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/fsm"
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
		if metStoppedNode(err) {
			if o, unknown := r.status(c.Context(), api, time.Now().Add(surveyTimeout)); unknown == nil {
				return exit.Failure{Err: fmt.Errorf("nothing was changed. Every member must be up and run the new release. Check them and the --api addresses, and then retry: %s", versionsAndStates(o))}
			}
		}
		if answeredByOldNode := err == nil && version < int(fsm.LastVersion); answeredByOldNode {
			if o, begun := r.upgradeHasBegun(c.Context(), api); begun {
				return exit.Failure{Err: fmt.Errorf("the upgrade is not finished, and the cluster uses log version %d. Upgrade every member, and then retry: %s", version, versionsAndStates(o))}
			}
			c.PrintErrf("Warning: a node of an older release answered. To adopt log version %d, start every member with this release, and run this command again.\n", fsm.LastVersion)
		}
		if err != nil || r.json {
			return r.printResponse(c, advise(err, "Do not roll back. Start any member that is down, and run this command again."))
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "The upgrade is finished. The cluster uses log version %d permanently, and cannot return to a release with an earlier one.\n", version)
		return exit.OutputError(err)
	})
}

// upgradeHasBegun reports whether a member is known to run this release already. An old node cannot tell that an
// upgrade is under way, so it reports success for its own log version.
func (r *remote) upgradeHasBegun(ctx context.Context, api *client.Client) (client.Cluster, bool) {
	defer r.answer.body.Store(r.answer.body.Load()) // --json prints the earlier response.
	o, err := api.Cluster(ctx)
	return o, err == nil && slices.ContainsFunc(o.Nodes, func(n client.Node) bool { return n.Version == Version })
}

// metStoppedNode reports whether a request changed nothing, and ended at a node that did not respond.
// The client tries each address, and returns only the last error.
func metStoppedNode(err error) bool {
	call, ok := errors.AsType[*client.Error](err)
	return ok && call.Outcome != client.Unknown && call.Status == 0
}

func versionsAndStates(o client.Cluster) string {
	var nodes []string
	for _, n := range o.Nodes {
		nodes = append(nodes, fmt.Sprintf("%s is %s, with version %s", n.Name, stateOf(n), cmp.Or(n.Version, "unknown")))
	}
	return strings.Join(nodes, "; ")
}
