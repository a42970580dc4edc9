package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const jobHelp = `

This starts a job in the cluster, which continues if the command is interrupted.
"spoolraft queue jobs" shows its progress and "spoolraft queue stop" stops it. Messages
that arrive later are not affected. Exit code 5 means that the job did not process all
of its messages, or that its outcome could not be read.`

func queuePurgeCommand() *cobra.Command {
	return jobCommand(client.Job{Action: client.DiscardAll}, &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Discard all messages of a queue, or those in one state",
		Long: `Discard all messages of a queue, including leased ones, or those in one state. Once
the purge has started, none of them is delivered or moved. Without --tenant, it is
refused while a move, a redrive or a recovery runs in the queue.

With --tenant, and without --state or a reason, the purge also removes that tenant's kept
results. Any other purge leaves them until the queue's --result-retention ends.` + jobHelp,
		Example: `  spoolraft queue purge jobs
  spoolraft queue purge jobs --state failed
  spoolraft queue purge exports --tenant acme`,
	})
}

func queueRecoverCommand() *cobra.Command {
	return jobCommand(client.Job{Action: client.RecoverAll}, &cobra.Command{
		Use:   "recover QUEUE",
		Short: "Return all failed messages to their queue",
		Long: `Return all failed messages to their queue and reset their retry counts. Any retention
restarts.` + jobHelp,
		Example: `  spoolraft queue recover jobs`,
	})
}

func queueMoveCommand() *cobra.Command {
	return jobCommand(client.Job{Action: client.MoveAll}, &cobra.Command{
		Use:   "move QUEUE --to QUEUE",
		Short: "Move all messages to another queue, or those in one state",
		Long: `Move all messages to the end of another queue, or those in one state. They get
new IDs and their retry counts are reset. Leased messages stay with their consumers,
and the command reports them.` + jobHelp,
		Example: `  spoolraft queue move jobs --to parked --state failed`,
	})
}

func queueRedriveCommand() *cobra.Command {
	return jobCommand(client.Job{Action: client.MoveAll, ToOrigin: true}, &cobra.Command{
		Use:   "redrive QUEUE",
		Short: "Move the messages of a dead-letter queue back to the queues they failed in",
		Long: `Move each message of a dead-letter queue back to the end of the queue that it failed in.
It gets a new ID, a reset retry count and fresh retention. A message is skipped if it has
no origin, if that queue is missing or draining, or if a consumer has leased it.` + jobHelp,
		Example: `  spoolraft queue redrive jobs-dead --per-second 50
  spoolraft queue redrive jobs-dead --with-reason 'card declined'`,
	})
}

// jobCommand sets up c to start a job from the template j, and to wait for its end unless --detach is
// given. A job is a bulk operation that the server runs on a queue's messages.
func jobCommand(j client.Job, c *cobra.Command) *cobra.Command {
	var (
		r        remote
		reasons  reasonFlags
		question confirmation
		detach   bool
	)
	c.Args = cobra.ExactArgs(1)
	f := c.Flags()
	needsTarget := j.Action == client.MoveAll && !j.ToOrigin
	recoversFailed := j.Action == client.RecoverAll && !runsNow(j)
	switch {
	case runsNow(j):
		f.BoolVar(&j.IncludeLater, "include-later", false, "also run the messages that were sent or released with a delay or a delivery time")
	case recoversFailed:
		j.RestartRetention = true // A repeat with the same --job must equal the first request, which may have had this field.
	default:
		f.StringVarP(&j.State, "state", "s", "", "only messages in this state: failed, visible or delayed (default: all)")
	}
	if needsTarget {
		f.StringVar(&j.To, "to", "", "destination queue")
	}
	if j.Action == client.MoveAll {
		f.IntVar(&j.PerSecond, "per-second", 0, "maximum number of messages to move per second (default: unlimited)")
		question.add(c, &r, "go ahead even if a queue that coalesces would keep only one message of each group")
	}
	if j.Action == client.DiscardAll {
		question.add(c, &r, usageOfQuestion)
	}
	f.StringVarP(&j.Tenant, "tenant", "t", "", tenantFilterUsage)
	reasons.add(c)
	f.StringVar(&j.ID, "job", "", "job ID; repeating the command with the same ID does not start a second job (default: random)")
	f.BoolVar(&detach, "detach", false, "exit once the job has started")
	c.PreRun = func(*cobra.Command, []string) { r.retryFor = repeatFor }
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		switch {
		case needsTarget && j.To == "":
			return exit.Usagef(`specify the destination with --to QUEUE, or use "spoolraft queue redrive" to return dead letters to their origin`)
		case f.Changed("per-second") && j.PerSecond < 1:
			return exit.Usagef("--per-second must be at least 1")
		}
		if j.ID == "" {
			j.ID = rand.Text()
		}
		j.ReasonFilter = reasons.given(c)
		j.AllTenants = !f.Changed("tenant")
		now, err := openJob(c.Context(), api, &question, args[0], j)
		if err != nil {
			return advise(err, fmt.Sprintf("The job may have started. Repeat the command with --job %s, which starts it at most once.", j.ID))
		}
		if !detach {
			if now, err = awaitJob(c.Context(), c.ErrOrStderr(), api, args[0], now); err != nil {
				return err
			}
		}
		if r.json {
			err = r.printResponse(c, nil)
		} else {
			err = printJobs(c.OutOrStdout(), now)
		}
		selectsAll := j.State == "" && !hasReason(j)
		switch err := cmp.Or(err, jobOutcome(now)); {
		case err != nil || !selectsAll:
			return err
		case j.Action == client.DiscardAll:
			noteResults(c, api, args[0], j.Tenant)
		case j.Action == client.MoveAll && !now.Running():
			return reportPassedOver(c, api, args[0], now)
		}
		return nil
	})
}

// openJob starts a job once the user has accepted what it deletes.
func openJob(ctx context.Context, api *client.Client, question *confirmation, queue string, j client.Job) (client.Job, error) {
	if j.Action == client.DiscardAll {
		if err := question.confirm("this discards " + selectionOf(j) + " of the queue " + queue); err != nil {
			return j, err
		}
	}
	j.RefuseLosses = j.Action == client.MoveAll
	opened, err := api.OpenJob(ctx, queue, j)
	refusal, failed := errors.AsType[*client.Error](err)
	if !failed || refusal.Kind != client.WouldLose {
		return opened, err
	}
	if err := question.accept("the move " + refusal.Details.Loss); err != nil {
		return j, err
	}
	j.RefuseLosses = false
	return api.OpenJob(ctx, queue, j)
}

func selectionOf(j client.Job) string {
	if j.State == "" && j.Tenant == "" && !hasReason(j) {
		return "all messages"
	}
	return "the selected messages"
}

// noteResults says what a purge's counts leave out. It is silent if the API key may not read the queue.
func noteResults(c *cobra.Command, api *client.Client, queue, tenant string) {
	switch q, err := api.Queue(c.Context(), queue); {
	case err != nil, q.Settings.ResultRetentionSeconds == 0:
	case tenant != "":
		term.Notef(c.ErrOrStderr(), "the purge also removes the tenant's kept results, which it does not count")
	default:
		term.Notef(c.ErrOrStderr(), "the kept results stay; to remove them, shorten the queue's --result-retention")
	}
}

// awaitJob polls a job until it ends. If polling fails or is interrupted, the error says that the job has
// started, so that the user does not assume that nothing changed.
func awaitJob(ctx context.Context, stderr io.Writer, api *client.Client, queue string, j client.Job) (client.Job, error) {
	ctx, stop := exit.UntilSignal(ctx)
	defer stop()
	progress := io.Discard
	if term.IsTerminal(stderr) {
		progress = stderr
	}
	defer fmt.Fprint(progress, term.EraseLine)
	for j.Running() {
		fmt.Fprintf(progress, "%s%d of about %d messages", term.EraseLine, j.Done+j.Skipped, j.Expected)
		sleep.For(ctx, jobPoll)
		next, err := api.Job(ctx, queue, j.ID)
		switch {
		case err == nil:
			j = next
		case ctx.Err() != nil:
			return j, exit.Partly(context.Cause(ctx), `the job continues in the cluster ("spoolraft queue stop %s %s" stops it), but this command no longer waits`, queue, j.ID)
		case errors.Is(err, client.QueueNotFound):
			return j, exit.Unfinished{Text: fmt.Sprintf("job %s started for about %d messages, and queue %s has since been removed with its job records. "+
				"If the queue was draining, it was removed because no message was left in it", j.ID, j.Expected, queue)}
		default:
			return j, exit.Unfinished{Text: fmt.Sprintf("job %s started and continues in the cluster, but its progress could not be read (%s). Check it with: spoolraft queue jobs %s", j.ID, pollFailure(err), queue)}
		}
	}
	return j, nil
}

// pollFailure describes the error of a failed poll for a job's progress. It omits the server's message,
// which says that the failed request changed nothing. A user could take that to mean that the job changed
// nothing.
func pollFailure(err error) string {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok || e.Status == 0:
		return "no response from the server"
	case e.Status == http.StatusForbidden:
		return "that requires an API key with the read scope"
	}
	return strings.TrimSpace(fmt.Sprintf("HTTP %d %s", e.Status, e.Kind))
}

// jobOutcome returns an error if a job ended without processing all of its messages.
func jobOutcome(j client.Job) error {
	switch {
	case j.Status == "stopped":
		return exit.Unfinished{Text: fmt.Sprintf("the job was stopped after %d messages", j.Done)}
	case j.Status == "target_gone":
		return exit.Unfinished{Text: fmt.Sprintf("queue %s was deleted after %d messages had been moved to it; the others stay in the source queue", j.To, j.Done)}
	case j.Running() || runsNow(j):
	case j.Skipped > 0:
		return exit.Unfinished{Text: strings.TrimSpace(fmt.Sprintf("the job moved %d messages and skipped %d, which stay in the source queue. %s", j.Done, j.Skipped, j.WhySkipped))}
	case j.WhySkipped != "":
		return exit.Unfinished{Text: fmt.Sprintf("the job processed %d messages. %s", j.Done, j.WhySkipped)}
	}
	return nil
}

func hasReason(j client.Job) bool { return j.ReasonFilter != client.ReasonFilter{} }

// jobPoll is the interval between polls of a job's progress.
const jobPoll = 200 * time.Millisecond

func printJobs(w io.Writer, jobs ...client.Job) error {
	rows := [][]string{{"JOB", "ACTION", "STATE", "TO", "STATUS", "DONE", "OF ABOUT", "OPENED", "ENDED"}}
	for _, j := range jobs {
		if j.ToOrigin {
			j.To = "(origin)"
		}
		if runsNow(j) {
			j.Action = "run-now"
		}
		rows = append(rows, []string{j.ID, j.Action, term.OrDash(j.State), term.OrDash(j.To), j.Status, count(j.Done), count(j.Expected), term.Instant(j.OpenedAt, "-"), term.Instant(j.EndedAt, "-")})
	}
	if slices.ContainsFunc(jobs, func(j client.Job) bool { return j.Skipped > 0 }) {
		addColumn(rows, "SKIPPED", func(i int) string { return count(jobs[i].Skipped) })
	}
	if slices.ContainsFunc(jobs, func(j client.Job) bool { return j.Tenant != "" }) {
		addColumn(rows, "TENANT", func(i int) string { return term.OrDash(jobs[i].Tenant) })
	}
	if slices.ContainsFunc(jobs, hasReason) {
		addColumn(rows, "REASON", func(i int) string { return cell(*cmp.Or(jobs[i].Reason, jobs[i].ReasonContains, new("-"))) })
	}
	return table(w, rows)
}

func queueJobsCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "jobs QUEUE",
		Short:   "List the bulk jobs of a queue, such as purges and redrives, with their progress",
		Example: `  spoolraft queue jobs jobs`,
		Args:    cobra.ExactArgs(1),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		jobs, err := api.Jobs(c.Context(), args[0])
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		return printJobs(c.OutOrStdout(), jobs...)
	})
}

func queueStopCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "stop QUEUE JOB",
		Short:   "Stop a job without undoing its work",
		Example: `  spoolraft queue stop jobs "$JOB"`,
		Args:    cobra.ExactArgs(2),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		return api.StopJob(c.Context(), args[0], args[1])
	})
}
