package cli

import (
	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const (
	flagWithReason     = "with-reason"
	flagReasonContains = "reason-contains"
)

// reasonFlags holds the flags that select messages by their failure reasons.
type reasonFlags struct{ whole, part string }

func (r *reasonFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&r.whole, flagWithReason, "", "only messages with exactly this failure `reason`, as \"spoolraft queue reasons\" lists it")
	c.Flags().StringVar(&r.part, flagReasonContains, "", "only messages whose failure reason contains this `text`, in either case")
	c.MarkFlagsMutuallyExclusive(flagWithReason, flagReasonContains)
}

func (r *reasonFlags) given(c *cobra.Command) client.ReasonFilter {
	return client.ReasonFilter{Reason: ifChanged(c.Flags(), flagWithReason, r.whole), ReasonContains: ifChanged(c.Flags(), flagReasonContains, r.part)}
}

func queueReasonsCommand() *cobra.Command {
	var (
		r       remote
		l       client.ReasonList
		reasons reasonFlags
	)
	c := &cobra.Command{
		Use:   "reasons QUEUE",
		Short: "Rank the failure reasons of a queue's messages, or count those with one",
		Long: `Rank the failure reasons of a queue's messages. In a reason, … stands for a part that varies,
such as an ID. With a filter of reasons, print how many messages a job with it would take.`,
		Example: `  spoolraft queue reasons jobs-dead
  spoolraft queue reasons jobs --state failed --reason-contains timeout`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().StringVarP(&l.State, "state", "s", "", "only messages in this state: delayed, visible, pending (leased) or failed")
	c.Flags().StringVarP(&l.Tenant, "tenant", "t", "", tenantFilterUsage)
	reasons.add(c)
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		l.ReasonFilter = reasons.given(c)
		found, err := api.Reasons(c.Context(), args[0], l)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		rows := [][]string{{"MESSAGES", "REASON"}}
		if l.ReasonFilter != (client.ReasonFilter{}) {
			rows = append(rows, []string{count(found.Messages), cell(reasons.whole + reasons.part)})
		}
		for _, item := range found.Items {
			rows = append(rows, []string{count(item.Messages), cell(item.Reason)})
		}
		if found.Partial {
			term.Notef(c.ErrOrStderr(), "ranked only the first %d messages", found.Messages)
		}
		return table(c.OutOrStdout(), rows)
	})
}
