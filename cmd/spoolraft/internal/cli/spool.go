package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func spoolCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "spool",
		Short: "Manage spools (namespaces) and their quotas",
		Long: `Manage spools. A spool is a namespace of queues with its own quotas. The spool named
default always exists; other commands select another one with --spool. Requires an API
key with the admin scope.`,
		GroupID: groupQueues,
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft spool create team-a --max-messages 1000000
  spoolraft spool list`,
	}
	c.AddCommand(spoolCreateCommand(), spoolGetCommand(), spoolUpdateCommand(), spoolDeleteCommand(), spoolListCommand())
	return c
}

func spoolCreateCommand() *cobra.Command {
	var (
		r remote
		s quotaFlags
	)
	c := &cobra.Command{
		Use:   "create SPOOL",
		Short: "Create a spool",
		Long:  `Create a spool. Omitted quotas are unlimited.`,
		Example: `  spoolraft spool create team-a --max-messages 1000000 --max-queues 100
  spoolraft queue create jobs --spool team-a`,
		Args: cobra.ExactArgs(1),
	}
	s.add(c.Flags())
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		made, err := api.CreateSpool(c.Context(), args[0], s.given(c.Flags()))
		err = reword(err, http.StatusConflict, client.SpoolExists,
			fmt.Sprintf("Spool %s already exists and was not changed. To change its quotas, run: spoolraft spool update %[1]s", args[0]))
		return r.printSpool(c, made, err)
	})
}

func spoolGetCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "get SPOOL",
		Short:   "Show the quotas and usage of a spool",
		Example: `  spoolraft spool get default`,
		Args:    cobra.ExactArgs(1),
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		found, err := api.Spool(c.Context(), args[0])
		return r.printSpool(c, found, err)
	})
}

func spoolUpdateCommand() *cobra.Command {
	var (
		guard lossGuard
		r     remote
		s     quotaFlags
	)
	c := &cobra.Command{
		Use:   "update SPOOL",
		Short: "Change the quotas of a spool, suspend it or resume it",
		Long: `Change the quotas of a spool, suspend it or resume it. Omitted settings keep their
values. A quota below the current usage rejects new sends and deletes nothing. A shorter
--max-retention, however, applies immediately to stored messages too, and needs --force.

A suspended spool keeps its messages, but any retention keeps running.`,
		Example: `  spoolraft spool update default --max-messages 5000000
  spoolraft spool update team-a --suspend
  spoolraft spool update team-a --suspend=false`,
		Args: cobra.ExactArgs(1),
	}
	s.add(c.Flags())
	guard.add(c, &r)
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		given := s.given(c.Flags())
		if given == (client.SpoolSettings{}) {
			return exit.Usagef("nothing to change: give at least one quota, or --suspend")
		}
		if err := guard.checkUpdate("the spool "+args[0], func() (client.Losses, error) { return api.SpoolLosses(c.Context(), args[0], given) }); err != nil {
			return err
		}
		given.Force = true
		changed, err := api.UpdateSpool(c.Context(), args[0], given)
		return r.printSpool(c, changed, err)
	})
}

// deleteByForce deletes a spool that is suspended, or has nothing but schedules.
func deleteByForce(ctx context.Context, api *client.Client, spool string) error {
	notSuspended := api.DeleteSuspendedSpool(ctx, spool)
	if !errors.Is(notSuspended, client.SpoolNotEmpty) {
		return notSuspended
	}
	err := api.DeleteSpool(ctx, spool)
	if errors.Is(err, client.Refused) {
		return notSuspended
	}
	return err
}

func spoolDeleteCommand() *cobra.Command {
	var (
		r     remote
		guard lossGuard
	)
	c := &cobra.Command{
		Use:   "delete SPOOL",
		Short: "Delete a spool that is empty or suspended",
		Long: `Delete a spool that has no queues, topics or schedules. With --force, delete a suspended spool
with all its messages, queues, topics and schedules. It accepts no request meanwhile. The spool
default is then only emptied, and stays suspended.`,
		Example: `  spoolraft spool delete team-a
  spoolraft spool delete moved --force`,
		Args: cobra.ExactArgs(1),
	}
	guard.add(c, &r)
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if err := guard.checkDeletion("the spool "+args[0], func() (client.Losses, error) { return api.SpoolLosses(c.Context(), args[0], client.SpoolSettings{}) }); err != nil {
			return err
		}
		if guard.force {
			return deleteByForce(c.Context(), api, args[0])
		}
		err := api.DeleteSpool(c.Context(), args[0])
		if errors.Is(err, client.SpoolNotEmpty) {
			return fmt.Errorf("%w If the spool is suspended, --force deletes its queues and topics too", err)
		}
		return err
	})
}

func spoolListCommand() *cobra.Command {
	var (
		r remote
		l listFlags
	)
	c := &cobra.Command{
		Use:     "list",
		Short:   "List spools with their usage and quotas",
		Example: `  spoolraft spool list`,
		Args:    cobra.NoArgs,
	}
	l.add(c.Flags(), true)
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		page, err := api.Spools(c.Context(), l.List)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		rows := [][]string{{"NAME", "STATE", "QUEUES", "MESSAGES", "DATA BYTES", "DEDUP KEYS", "RETENTION"}}
		for _, s := range page.Items {
			rows = append(rows, []string{
				s.Name, spoolState(s), used(s.Usage.Queues, s.MaxQueues), used(s.Usage.Messages, s.MaxMessages),
				used(s.Usage.DataBytes, s.MaxDataBytes), used(s.Usage.DedupKeys, s.MaxDedupKeys), retentionQuota(s),
			})
		}
		more(c.ErrOrStderr(), page.Next)
		return table(c.OutOrStdout(), rows)
	})
}

func (r *remote) printSpool(c *cobra.Command, s client.Spool, err error) error {
	if err != nil || r.json {
		return r.printResponse(c, err)
	}
	var got spoolFields
	_ = json.Unmarshal(r.answer.body.Load().Bytes(), &got) // The client has already decoded this response.
	rows := [][]string{{"Name", s.Name}, {"State", spoolState(s)}}
	if got.Usage == nil {
		term.Notef(c.ErrOrStderr(), "left out the quotas, which need an API key with the scope peek or admin")
		return table(c.OutOrStdout(), append(rows, got.countRows()...))
	}
	rows = append(rows, [][]string{
		{"Queues", used(s.Usage.Queues, s.MaxQueues)},
		{"Messages", used(s.Usage.Messages, s.MaxMessages)},
		{"Data bytes", used(s.Usage.DataBytes, s.MaxDataBytes)},
		{"Dedup keys", used(s.Usage.DedupKeys, s.MaxDedupKeys)},
		{"Max retention", retentionQuota(s)},
	}...)
	if s.Usage.Schedules > 0 || s.MaxSchedules > 0 {
		rows = append(rows, []string{"Schedules", used(s.Usage.Schedules, s.MaxSchedules)})
	}
	return table(c.OutOrStdout(), rows)
}

// spoolFields holds the parts of a spool that a response may lack, depending on the API key and the spool's state.
type spoolFields struct {
	Usage      *client.SpoolUsage
	QueueCount *int64
	Stats      *client.Stats
}

func (s spoolFields) countRows() (rows [][]string) {
	if s.QueueCount != nil {
		rows = append(rows, []string{"Queues", count(*s.QueueCount)})
	}
	if s.Stats != nil {
		rows = append(rows, []string{"Messages", count(s.Stats.Total)}, []string{"Data bytes", count(s.Stats.DataBytes)})
	}
	return rows
}

func spoolState(s client.Spool) string {
	if s.Suspended {
		return "suspended"
	}
	return "active"
}

func used(n, cap int64) string {
	if cap == 0 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%d of %d", n, cap)
}

func retentionQuota(s client.Spool) string {
	if s.MaxRetentionSeconds == 0 {
		return "any"
	}
	return term.Span(s.MaxRetentionSeconds)
}

// quotaFlags holds the flags for a spool's settings.
type quotaFlags struct {
	messages, dataBytes, dedupKeys, queues, schedules int64
	retention                                         term.Seconds
	suspend                                           bool
}

const (
	flagMaxMessages  = "max-messages"
	flagMaxDataBytes = "max-data-bytes"
	flagMaxDedupKeys = "max-dedup-keys"
	flagMaxQueues    = "max-queues"
	flagMaxSchedules = "max-schedules"
	flagMaxRetention = "max-retention"
	flagSuspend      = "suspend"
)

func (s *quotaFlags) add(f *pflag.FlagSet) {
	f.Int64Var(&s.messages, flagMaxMessages, 0, "maximum number of messages (0: unlimited)")
	f.Int64Var(&s.dataBytes, flagMaxDataBytes, 0, "maximum total payload size in bytes (0: unlimited)")
	f.Int64Var(&s.dedupKeys, flagMaxDedupKeys, 0, "maximum number of deduplication keys (0: unlimited)")
	f.Int64Var(&s.queues, flagMaxQueues, 0, "maximum number of queues (0: unlimited)")
	f.Int64Var(&s.schedules, flagMaxSchedules, 0, "maximum number of schedules (0: unlimited)")
	f.Var(&s.retention, flagMaxRetention, "maximum retention of messages (0: unlimited)")
	f.BoolVar(&s.suspend, flagSuspend, false, "reject every request for the spool's queues and messages; --suspend=false resumes")
}

// given returns the settings whose flags were given.
func (s *quotaFlags) given(f *pflag.FlagSet) client.SpoolSettings {
	whole := func(name string, v *int64) *int64 {
		if !f.Changed(name) {
			return nil
		}
		return v
	}
	p := client.SpoolSettings{
		MaxMessages: whole(flagMaxMessages, &s.messages), MaxDataBytes: whole(flagMaxDataBytes, &s.dataBytes),
		MaxDedupKeys: whole(flagMaxDedupKeys, &s.dedupKeys), MaxQueues: whole(flagMaxQueues, &s.queues),
		MaxSchedules: whole(flagMaxSchedules, &s.schedules),
	}
	if f.Changed(flagMaxRetention) {
		p.MaxRetentionSeconds = new(int(time.Duration(s.retention) / time.Second))
	}
	if f.Changed(flagSuspend) {
		p.Suspended = &s.suspend
	}
	return p
}
