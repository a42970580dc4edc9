package cli

import (
	"crypto/rand"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

const jobHelp = `

The cluster does it, and goes on where this command is ended: "spoolraft queue jobs"
shows how far it is, and "spoolraft queue stop" ends it. What comes from now on stays.`

// unfinished ends a command whose job did not do all that it was opened for, as far as is
// known.
type unfinished struct{ text string }

func (u unfinished) Error() string { return u.text }

// ExitCode is that of an unknown outcome.
func (unfinished) ExitCode() int { return ExitUnknown }

func queuePurgeCommand() *cobra.Command {
	return jobCommand(client.DiscardAll, &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Discard all messages of a queue, or those in one state",
		Long:  "Discard all messages of a queue, also what is leased, or those in one state." + jobHelp,
		Example: `  spoolraft queue purge jobs
  spoolraft queue purge jobs --state failed`,
	})
}

func queueRecoverCommand() *cobra.Command {
	return jobCommand(client.RecoverAll, &cobra.Command{
		Use:     "recover QUEUE",
		Short:   "Return all failed messages to their queue",
		Long:    "Return all failed messages to their queue, with no retry counted." + jobHelp,
		Example: `  spoolraft queue recover jobs`,
	})
}

func queueMoveCommand() *cobra.Command {
	return jobCommand(client.MoveAll, &cobra.Command{
		Use:   "move QUEUE --to QUEUE",
		Short: "Move all messages to another queue, or those in one state",
		Long: `Move all messages to the end of another queue, or those in one state. They get
new ids there, and no retry is counted. What is leased stays with its receiver.` + jobHelp,
		Example: `  spoolraft queue move jobs --to parked --state failed`,
	})
}

// jobCommand opens a job and, unless told otherwise, waits for its end.
func jobCommand(action string, c *cobra.Command) *cobra.Command {
	var (
		r      remote
		j      = client.Job{Action: action}
		detach bool
	)
	c.Args = cobra.ExactArgs(1)
	f := c.Flags()
	if action != client.RecoverAll {
		f.StringVar(&j.State, "state", "", "only those that are failed, visible or delayed")
	}
	if action == client.MoveAll {
		f.StringVar(&j.To, "to", "", "queue to move them to")
	}
	f.StringVar(&j.ID, "job", "", "id for it, so that the same command again does nothing more (default a new one)")
	f.BoolVar(&detach, "detach", false, "do not wait until it is done")
	c.PreRun = func(*cobra.Command, []string) { r.retryFor = 10 * time.Second }
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if action == client.MoveAll && j.To == "" {
			return usagef("say where to: --to QUEUE")
		}
		if j.ID == "" {
			j.ID = rand.Text()
		}
		now, err := api.OpenJob(c.Context(), args[0], j)
		for err == nil && now.Running() && !detach {
			select {
			case <-time.After(jobPoll):
				now, err = api.Job(c.Context(), args[0], j.ID)
			case <-c.Context().Done():
				return unfinished{fmt.Sprintf("the cluster goes on with it; to end it: spoolraft queue stop %s %s", args[0], j.ID)}
			}
		}
		if err != nil || r.json {
			err = r.printAnswer(c, err)
		} else {
			err = printJobs(c.OutOrStdout(), now)
		}
		switch {
		case err != nil:
			return err
		case now.Status == "stopped":
			return unfinished{"somebody stopped it"}
		case now.Status == "target_gone":
			return unfinished{fmt.Sprintf("the queue %s was deleted meanwhile: what had not been moved stayed", j.To)}
		}
		return nil
	})
}

// jobPoll is how often a job is looked at.
const jobPoll = 200 * time.Millisecond

func printJobs(w io.Writer, jobs ...client.Job) error {
	rows := [][]string{{"JOB", "ACTION", "STATE", "TO", "STATUS", "DONE", "OF ABOUT", "OPENED", "ENDED"}}
	for _, j := range jobs {
		rows = append(rows, []string{j.ID, j.Action, orDash(j.State), orDash(j.To), j.Status, count(j.Done), count(j.Expected), instant(j.OpenedAt, "-"), instant(j.EndedAt, "-")})
	}
	return table(w, rows)
}

func queueJobsCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "jobs QUEUE",
		Short:   "Show what is done to all messages of a queue, and how far it is",
		Example: `  spoolraft queue jobs jobs`,
		Args:    cobra.ExactArgs(1),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		jobs, err := api.Jobs(c.Context(), args[0])
		if err != nil || r.json {
			return r.printAnswer(c, err)
		}
		return printJobs(c.OutOrStdout(), jobs...)
	})
}

func queueStopCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "stop QUEUE JOB",
		Short:   "End a purge, a recovery or a move; what is done stays done",
		Example: `  spoolraft queue stop jobs "$JOB"`,
		Args:    cobra.ExactArgs(2),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		return api.StopJob(c.Context(), args[0], args[1])
	})
}
