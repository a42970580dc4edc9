package cli

import (
	"bufio"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const (
	flagRestartRetention  = "restart-retention"
	restartRetentionUsage = "count retention from the recovery, also for the later messages of the same group"

	// expiresSoon is the threshold for a warning. The CLI warns if a message that is being recovered will
	// expire within this time.
	expiresSoon = time.Hour
)

// offerRestart reports whether the user wants to restart the retention of a failed message that is being
// recovered (made visible again). If --restart-retention was given, it returns the flag's value. Otherwise
// it warns if the message expires soon and, at a terminal, asks the user.
//
// The expiry callback returns the server's current time and the earliest expiry time of the messages to
// recover. It returns a zero expiry time if its lookup fails, for example because the API key lacks the
// read scope. Such a failure must not prevent the recovery.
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
	term.Notef(stderr, "warning: %s expires in %s and is then deleted, even if it is being retried", what, max(at.Sub(now), 0).Round(time.Second))
	if !term.IsTerminalWriter(stderr) || !term.IsTerminal(c.InOrStdin()) {
		term.Notef(stderr, "this recovery keeps the expiry time. To keep the message longer, raise the retention now with "+
			"\"spoolraft queue update QUEUE --retention DURATION\". Next time, recover with --%s", flagRestartRetention)
		return false
	}
	fmt.Fprint(stderr, "Restart retention with this recovery? [Y/n] ")
	answer, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	return err == nil && strings.HasPrefix("yes", strings.ToLower(strings.TrimSpace(answer)))
}
