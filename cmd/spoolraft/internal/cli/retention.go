package cli

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

const (
	flagRestartRetention  = "restart-retention"
	restartRetentionUsage = "count retention from the recovery, also for the later messages of the same group"

	// expiresSoon is the remaining retention below which a recovery warns.
	expiresSoon = time.Hour
)

// offerRestart warns if a message that is about to be recovered expires soon, and reports whether
// the user wants to restart retention. It asks only at a terminal, and only if the flag was not given.
//
// expiry returns the server's time and the earliest expiry. That is zero if the lookup
// failed, which must not prevent a recovery: the API key may lack the read scope.
func offerRestart(c *cobra.Command, what string, expiry func(context.Context) (now, at time.Time)) bool {
	if c.Flags().Changed(flagRestartRetention) {
		restart, _ := c.Flags().GetBool(flagRestartRetention)
		return restart
	}
	ctx, cancel := context.WithTimeout(c.Context(), time.Duration(attemptTimeout))
	defer cancel()
	now, at := expiry(ctx)
	if at.IsZero() || at.Sub(now) >= expiresSoon {
		return false
	}
	stderr := c.ErrOrStderr()
	notef(stderr, "warning: %s expires in %s and is then deleted, even if it is leased", what, max(at.Sub(now), 0).Round(time.Second))
	if !isTerminalWriter(stderr) || !isTerminal(c.InOrStdin()) {
		notef(stderr, "this recovery keeps the expiry time. To keep the message longer, raise the retention now with "+
			"\"spoolraft queue update QUEUE --retention DURATION\". Next time, recover with --%s", flagRestartRetention)
		return false
	}
	fmt.Fprint(stderr, "Restart retention with this recovery? [Y/n] ")
	answer, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	return err == nil && strings.HasPrefix("yes", strings.ToLower(strings.TrimSpace(answer)))
}

// warnOfPartialRestart warns if the cluster is not fully upgraded, because such a cluster
// restarts retention only for the recovered messages. Rejecting the request instead would
// prevent a recovery that earlier releases accept.
func warnOfPartialRestart(c *cobra.Command, api *client.Client) {
	ctx, cancel := context.WithTimeout(c.Context(), time.Duration(attemptTimeout))
	defer cancel()
	if features, _ := api.Features(ctx); !slices.Contains(features, "expiry") {
		notef(c.ErrOrStderr(), "warning: the cluster does not report that every node is upgraded, so retention restarts only for recovered messages. "+
			"Later messages of their ordered groups keep their expiry times. To keep those longer, run \"spoolraft queue update QUEUE --retention DURATION\"")
	}
}
