package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// settleCommands returns the CLI commands whose argument is a lease token.
func settleCommands() []*cobra.Command {
	return []*cobra.Command{ackCommand(), nackCommand(), releaseCommand(), failCommand(), discardCommand(), renewCommand()}
}

// settlement holds the flags and state of a command that ends a lease.
type settlement struct {
	remote
	client.Settle

	handle   string
	byHandle func(*cobra.Command, *client.Client) error // nil if the command requires a lease
}

// command sets up c to perform op. The optional function prepare copies the values of c's own flags into
// the request.
func (s *settlement) command(op client.Op, c *cobra.Command, prepare func()) *cobra.Command {
	s.Op, c.GroupID, c.Args = op, groupMessages, cobra.ExactArgs(1)
	if s.byHandle != nil {
		c.Args = cobra.MaximumNArgs(1)
	}
	c.Flags().BoolVar(&s.repeatable, "repeatable", false, "retry for 10s if the response is lost, and succeed again if the command is repeated within two minutes")
	c.PreRun = func(c *cobra.Command, _ []string) {
		if s.repeatable {
			s.retry(repeatFor, c.ErrOrStderr())
		}
	}
	return s.remote.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if prepare != nil {
			prepare()
		}
		switch {
		case (len(args) == 1) == (s.handle != ""):
			return exit.Usagef("specify either a lease or --handle")
		case s.handle != "" && s.repeatable:
			return exit.Usagef("--repeatable requires a lease, not --handle")
		case s.handle != "":
			return advise(s.byHandle(c, api), "Repeat the command. If it then reports stale_token, this attempt succeeded or the message has changed.")
		}
		s.Lease = args[0]
		err := api.Settle(c.Context(), s.Settle)
		if s.repeatable {
			return advise(err, "Repeat the command within two minutes of the first attempt to learn the outcome.")
		}
		return advise(err, "Repeat the command. If it then reports stale_token, this attempt succeeded or the lease has expired. Use --repeatable from the first attempt to tell these apart.")
	})
}

const reasonUsage = "why the message failed; the first 256 bytes are stored with it"

func ackCommand() *cobra.Command {
	return new(settlement).command(client.OpAck, &cobra.Command{
		Use:   "ack LEASE",
		Short: "Acknowledge a message, which removes it from its queue",
		Example: `  spoolraft ack "$LEASE"
  spoolraft ack "$LEASE" --repeatable`,
	}, nil)
}

func nackCommand() *cobra.Command {
	var (
		s     settlement
		delay term.Seconds
	)
	c := &cobra.Command{
		Use:   "nack LEASE",
		Short: "Return a message to its queue and count a retry",
		Long: `Return a message to its queue and count a retry. It is delivered again after the queue's
retry backoff, or after --delay. If it has no retries left, it fails.`,
		Example: `  spoolraft nack "$LEASE"
  spoolraft nack "$LEASE" --delay 30s --reason 'database unavailable'`,
	}
	c.Flags().Var(&delay, "delay", "time before the retry; replaces the queue's backoff, even if it is 0")
	c.Flags().StringVar(&s.Reason, "reason", "", reasonUsage)
	return s.command(client.OpNack, c, func() {
		if c.Flags().Changed("delay") {
			s.Backoff = new(time.Duration(delay))
		}
	})
}

func failCommand() *cobra.Command {
	var s settlement
	c := &cobra.Command{
		Use:   "fail LEASE",
		Short: "Fail a message without further retries",
		Long: `Fail a message without further retries. It moves to the queue's dead-letter queue if there
is one. Otherwise it stays until it is recovered or discarded, or any retention ends.`,
		Example: `  spoolraft fail "$LEASE" --reason 'unknown customer'`,
	}
	c.Flags().StringVar(&s.Reason, "reason", "", reasonUsage)
	return s.command(client.OpFail, c, nil)
}

func releaseCommand() *cobra.Command {
	var (
		s     settlement
		delay term.Seconds
	)
	c := &cobra.Command{
		Use:   "release LEASE | --handle HANDLE",
		Short: "Return a message to its queue without counting a retry",
		Long: `Return a message to its queue without counting a retry. If the lease was lost, get the
message's handle from "spoolraft queue get" or "spoolraft messages --handle", and take it
back. Its consumer may still be working on it, so the job may then run twice.`,
		Example: `  spoolraft release "$LEASE" --delay 1m
  spoolraft release --handle "$HANDLE"`,
	}
	c.Flags().Var(&delay, "delay", "time before the message becomes visible")
	c.Flags().StringVar(&s.handle, "handle", "", "take back the leased message that has this handle")
	s.byHandle = func(c *cobra.Command, api *client.Client) error {
		err := api.TakeBack(c.Context(), s.handle, s.Delay)
		if err == nil {
			term.Notef(c.ErrOrStderr(), "took the lease back. If its consumer is still working on the message, the job may run twice")
		}
		return err
	}
	return s.command(client.OpRelease, c, func() { s.Delay = time.Duration(delay) })
}

func discardCommand() *cobra.Command {
	var s settlement
	c := &cobra.Command{
		Use:   "discard LEASE | --handle HANDLE",
		Short: "Delete a message by its lease or handle",
		Example: `  spoolraft discard "$LEASE"
  spoolraft discard --handle "$HANDLE"`,
	}
	c.Flags().StringVar(&s.handle, "handle", "", "delete the message that has this handle, even if it was never delivered")
	var question confirmation
	question.add(c, &s.remote, "with --handle, "+usageOfQuestion)
	s.byHandle = func(c *cobra.Command, api *client.Client) error {
		if err := question.confirm("this discards the message"); err != nil {
			return err
		}
		return api.Cancel(c.Context(), s.handle)
	}
	return s.command(client.OpDiscard, c, nil)
}

const flagLeaseFor = "lease"

// checkLease rejects --lease 0. In a queue's settings, 0 means that leases never expire, but a single
// request cannot ask for such a lease.
func checkLease(c *cobra.Command, leaseFor term.Seconds) error {
	if c.Flags().Changed(flagLeaseFor) && leaseFor == 0 {
		return exit.Usagef("--%s must be at least 1s", flagLeaseFor)
	}
	return nil
}

func renewCommand() *cobra.Command {
	var (
		r        remote
		leaseFor term.Seconds
	)
	c := &cobra.Command{
		Use:   "renew LEASE",
		Short: "Extend a lease",
		Long: `Make a lease last for the queue's lease timeout from now, or for --lease, which
can also shorten it. The lease token stays the same.`,
		GroupID: groupMessages,
		Example: `  spoolraft renew "$LEASE"
  spoolraft renew "$LEASE" --lease 1h`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().Var(&leaseFor, flagLeaseFor, "length of the lease from now (default: the queue's lease timeout)")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if err := checkLease(c, leaseFor); err != nil {
			return err
		}
		expiresAt, err := api.RenewFor(c.Context(), args[0], time.Duration(leaseFor))
		if err != nil {
			return advise(err, "The lease may have been extended. It is safe to repeat the command.")
		}
		if r.json {
			return term.PrintJSON(c.OutOrStdout(), struct {
				LeaseExpiresAt string `json:"leaseExpiresAt,omitempty"`
			}{term.Instant(expiresAt, "")})
		}
		return table(c.OutOrStdout(), [][]string{{"Lease ends", term.Instant(expiresAt, "never")}})
	})
}
