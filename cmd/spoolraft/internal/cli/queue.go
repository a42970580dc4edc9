package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func queueCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "queue",
		Short:   "Create, inspect, update, pause, purge and delete queues",
		GroupID: groupQueues,
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft queue create jobs --dedup-window 1h
  spoolraft queue list`,
	}
	c.AddCommand(queueCreateCommand(), queueGetCommand(), queueUpdateCommand(), queueDeleteCommand(), queueListCommand(), queueTenantsCommand(), queueReasonsCommand(),
		queuePauseCommand(), queueResumeCommand(), queuePurgeCommand(), queueRecoverCommand(), queueRunNowCommand(), queueMoveCommand(), queueRedriveCommand(), queueJobsCommand(), queueStopCommand())
	return c
}

func queueCreateCommand() *cobra.Command {
	var (
		r remote
		s settingFlags
	)
	c := &cobra.Command{
		Use:   "create QUEUE",
		Short: "Create a queue",
		Long: `Create a queue. The defaults are a lease timeout of 5m and 10 retries, with no retention,
deduplication, backoff, dead-letter queue, rate limit or kept results.`,
		Example: `  spoolraft queue create jobs
  spoolraft queue create orders --dedup-window 1h --lease-timeout 2m --max-retries 10
  spoolraft queue create mails --retry-backoff 1s:5m --dead-letter-queue mails-dead
  spoolraft queue create reindex --coalesce throttle --dead-letter-queue dead --dedup-window 1h`,
		Args: cobra.ExactArgs(1),
	}
	s.add(c.Flags())
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		q, err := api.CreateQueue(c.Context(), args[0], s.given(c.Flags()))
		err = reword(err, http.StatusConflict, client.QueueExists,
			fmt.Sprintf("Queue %s already exists and was not changed. To change its settings, run: spoolraft queue update %[1]s", args[0]))
		return r.printQueue(c, q, err)
	})
}

func queueGetCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "get QUEUE",
		Short:   "Show a queue, its settings and why its messages wait",
		Example: `  spoolraft queue get jobs`,
		Args:    cobra.ExactArgs(1),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		q, err := api.ExplainQueue(c.Context(), args[0])
		err = r.printQueue(c, q.Queue, err, append(sqsRows(q.SQS), countRows(q.Stats)...)...)
		if err != nil || r.json {
			return err
		}
		return printCauses(c.OutOrStdout(), q.Causes, r.spool)
	})
}

// sqsRows returns the table rows for a queue's SQS attributes and tags.
func sqsRows(q *client.SQSQueue) (rows [][]string) {
	if q == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(q.Attributes)) {
		rows = append(rows, []string{"SQS attribute", name + "=" + q.Attributes[name]})
	}
	for _, key := range slices.Sorted(maps.Keys(q.Tags)) {
		rows = append(rows, []string{"SQS tag", key + "=" + q.Tags[key]})
	}
	return rows
}

// countRows returns the table rows for a queue's message counts and consumer activity.
func countRows(s client.Counts) (rows [][]string) {
	rows = optional(rows, "Messages", fmt.Sprintf("%d: %d visible, %d pending, %d delayed, %d failed", s.Total, s.Visible, s.Pending, s.Delayed, s.Failed))
	if s.Results > 0 {
		rows = optional(rows, "Results", fmt.Sprintf("%d kept, with %d bytes", s.Results, s.ResultBytes))
	}
	if s.Groups > 0 {
		rows = optional(rows, "Groups", fmt.Sprintf("%d: %d ready, %d blocked by a failed message", s.Groups, s.ReadyGroups, s.FailedGroups))
	}
	if s.Tenants > 0 {
		rows = optional(rows, "Tenants", count(s.Tenants))
	}
	if s.DeadLetteredTotal > 0 {
		rows = optional(rows, "Dead-lettered", count(s.DeadLetteredTotal))
	}
	if s.ReplacedTotal > 0 {
		rows = optional(rows, "Replaced", count(s.ReplacedTotal))
	}
	if s.UngroupedTotal > 0 {
		rows = optional(rows, "Ungrouped", count(s.UngroupedTotal))
	}
	if s.WaitingReceives > 0 {
		rows = optional(rows, "Long polls", count(s.WaitingReceives))
	}
	return timed(rows, "Last receive", s.LastReceiveAt)
}

func queueDeleteCommand() *cobra.Command {
	var (
		r        remote
		question confirmation
		drain    bool
		uid      string
	)
	c := &cobra.Command{
		Use:   "delete QUEUE",
		Short: "Delete a queue",
		Long: `Delete a queue, either immediately with its messages or once it is empty. A draining
queue rejects sends, but its messages can still be received and settled. It also stays until
its kept results have expired. Either way, its deduplication keys are forgotten.
Without --force or --drain, the command asks at a terminal, and otherwise fails.`,
		Example: `  spoolraft queue delete jobs --drain
  spoolraft queue delete jobs --force --uid 7`,
		Args: cobra.ExactArgs(1),
	}
	question.add(c, &r, "delete the queue and its messages immediately")
	c.Flags().BoolVar(&drain, "drain", false, "reject new sends and delete the queue once it is empty")
	c.Flags().StringVar(&uid, "uid", "", "delete the queue only if it has this UID, which makes retries safe")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		const choice = "specify either --force to discard the messages or --drain to wait until the queue is empty"
		switch {
		case question.force && drain:
			return exit.Usagef(choice)
		case drain:
			question.announce()
			return api.DrainQueue(c.Context(), args[0], uid)
		case question.force:
			question.announce()
			return api.DeleteQueue(c.Context(), args[0], uid)
		}
		losses, err := api.QueueLosses(c.Context(), args[0], client.Settings{})
		if errors.Is(err, client.QueueNotFound) {
			return err
		}
		if err != nil { // The command needs one of its flags then.
			return exit.Usagef(choice)
		}
		effect := "deleting the queue " + args[0] + " " + strings.Join(losses.Delete, ", and ")
		if !question.canAsk() {
			return exit.Usagef("nothing was changed in %s: %s; %s", question.place(), effect, choice)
		}
		if err := question.confirm(effect); err != nil {
			return err
		}
		return api.DeleteQueue(c.Context(), args[0], uid)
	})
}

func queueListCommand() *cobra.Command {
	var (
		r remote
		l listFlags
	)
	c := &cobra.Command{
		Use:   "list",
		Short: "List queues with their settings and message counts",
		Example: `  spoolraft queue list
  spoolraft queue list --match '^order-' --limit 1000`,
		Args: cobra.NoArgs,
	}
	l.add(c.Flags(), true)
	return r.command(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		page, err := api.QueuesCounts(c.Context(), l.List)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		rows := [][]string{{"NAME", "STATE", "LEASE", "RETRIES", "WINDOW", "RETENTION", "RATE LIMIT", "CREATED", "MESSAGES", "FAILED"}}
		for _, q := range page.Items {
			rows = append(rows, []string{
				q.Name, queueState(q.Queue), term.Span(q.Settings.LeaseTimeoutSeconds), retries(q.Settings), term.Span(q.Settings.DedupWindowSeconds),
				retention(q.Settings.EffectiveRetentionSeconds), rate(q.Settings.RecvRateLimit), q.CreatedAt.Format(time.RFC3339), count(q.Stats.Total), count(q.Stats.Failed),
			})
		}
		more(c.ErrOrStderr(), page.Next)
		return table(c.OutOrStdout(), rows)
	})
}

func (r *remote) printQueue(c *cobra.Command, q client.Queue, err error, further ...[]string) error {
	if err != nil {
		return err
	}
	r.noteQueueWarnings(c.ErrOrStderr())
	if r.json {
		return r.printResponse(c, nil)
	}
	rows := [][]string{
		{"Name", q.Name},
		{"State", queueState(q)},
		{"UID", q.UID},
		{"Created", q.CreatedAt.Format(time.RFC3339)},
		{"Lease timeout", term.Span(q.Settings.LeaseTimeoutSeconds)},
		{"Max retries", retries(q.Settings)},
		{"Dedup window", term.Span(q.Settings.DedupWindowSeconds)},
		{"Retention", retention(q.Settings.RetentionSeconds) + effective(q.Settings)},
		{"Recv rate limit", rate(q.Settings.RecvRateLimit)},
	}
	rows = optional(rows, "Retry backoff", (*backoffFlag)(&q.Settings.RetryBackoff).String())
	rows = optional(rows, "Dead letters to", q.Settings.DeadLetterQueue)
	if q.Settings.DeadLetterExpired {
		rows = append(rows, []string{"On expiry", "dead-letter"})
	}
	if limit := q.Settings.TenantConcurrency; limit > 0 {
		rows = append(rows, []string{"Tenant limit", count(limit) + " in flight"})
	}
	rows = optional(rows, "Coalesce", q.Settings.Coalesce)
	if kept := q.Settings.ResultRetentionSeconds; kept > 0 {
		rows = append(rows, []string{"Result retention", term.Span(kept)})
	}
	return table(c.OutOrStdout(), append(rows, further...))
}

// noteQueueWarnings prints the warnings of the queue in the last response.
func (r *remote) noteQueueWarnings(stderr io.Writer) {
	var q struct{ Warnings []string }
	_ = json.Unmarshal(r.answer.body.Load().Bytes(), &q) // The client has already decoded this response.
	for _, warning := range q.Warnings {
		noteWarning(stderr, warning)
	}
}

func retries(s client.AppliedSettings) string {
	if s.UnlimitedRetries {
		return "unlimited"
	}
	return count(s.MaxRetries)
}

// queueState returns the state without spaces, so that scripts can split the table's lines into
// fields.
func queueState(q client.Queue) string {
	switch {
	case !q.Settings.Paused:
		return q.State
	case q.State == "active":
		return "paused"
	}
	return q.State + ",paused"
}

func retention(seconds int) string {
	if seconds == 0 {
		return "none"
	}
	return term.Span(seconds)
}

func effective(s client.AppliedSettings) string {
	if s.EffectiveRetentionSeconds == s.RetentionSeconds {
		return ""
	}
	return fmt.Sprintf(" (the spool allows %s)", term.Span(s.EffectiveRetentionSeconds))
}

// listFlags holds the filter and paging flags of a listing.
type listFlags struct{ client.List }

func (l *listFlags) add(f *pflag.FlagSet, match bool) {
	if match {
		f.StringVar(&l.Match, "match", "", "only names that match this regular expression")
	}
	f.IntVarP(&l.Limit, "limit", "L", 100, "maximum number of results, up to 1000")
	f.StringVar(&l.After, "after", "", "continue a listing after this name or ID")
}
