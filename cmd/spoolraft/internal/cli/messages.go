package cli

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func messagesCommand() *cobra.Command {
	var (
		r                    remote
		l                    listFlags
		state, tenant, group string
		handles, wide        bool
		reasons              reasonFlags
	)
	c := &cobra.Command{
		Use:     "messages QUEUE",
		Short:   "List the messages of a queue, without payloads",
		GroupID: groupMessages,
		Example: `  spoolraft messages jobs
  spoolraft messages jobs --state failed --wide`,
		Args: cobra.ExactArgs(1),
	}
	l.add(c.Flags(), false)
	c.Flags().StringVarP(&state, "state", "s", "", "only messages in this state: delayed, visible, pending (leased), failed or unavailable")
	c.Flags().StringVarP(&tenant, "tenant", "t", "", tenantFilterUsage)
	c.Flags().StringVarP(&group, "group", "g", "", groupFilterUsage)
	c.Flags().BoolVar(&handles, "handle", false, "include the handles that inspect, recover, run-now and discard accept")
	c.Flags().BoolVar(&wide, "wide", false, wideReasonUsage)
	reasons.add(c)
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		page, err := api.Messages(c.Context(), args[0], client.MessageList{
			State: state, Tenant: tenant, Group: group, Limit: l.Limit, After: l.After, Handles: handles, ReasonFilter: reasons.given(c),
		})
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		head := []string{"ID", "STATE", "RETRIES", "CREATED", "VISIBLE", "LEASE ENDS", "FAILED", "EXPIRES"}
		if handles {
			head = append(head, "HANDLE")
		}
		rows := [][]string{head}
		for _, m := range page.Items {
			row := []string{
				m.ID, m.State, strconv.Itoa(m.Retries), term.Instant(m.CreatedAt, "-"),
				term.Instant(m.VisibleAt, "-"), term.Instant(m.LeaseExpiresAt, "-"), failure(m), term.Instant(m.ExpiresAt, "-"),
			}
			if handles {
				row = append(row, term.OrDash(m.Handle))
			}
			rows = append(rows, row)
		}
		if slices.ContainsFunc(page.Items, func(m client.MessageInfo) bool { return m.Tenant != "" }) {
			addColumn(rows, "TENANT", func(i int) string { return term.OrDash(page.Items[i].Tenant) })
		}
		if slices.ContainsFunc(page.Items, func(m client.MessageInfo) bool { return m.Priority > 0 }) {
			addColumn(rows, "PRIORITY", func(i int) string { return strconv.Itoa(page.Items[i].Priority) })
		}
		if wide {
			addColumn(rows, "REASON", func(i int) string { return reason(page.Items[i]) })
		}
		more(c.ErrOrStderr(), page.Next)
		return table(c.OutOrStdout(), rows)
	})
}

const (
	wideReasonUsage  = "add a column with the latest failure reason"
	groupFilterUsage = "only the messages of this group; add --tenant if they have a tenant"
)

// reason returns a message's latest failure reason. If the message has none in its current queue, reason
// returns the one from the queue that the message was moved from.
func reason(m client.MessageInfo) string {
	return term.OrDash(cell(cmp.Or(m.Reason, m.MovedFrom.Reason)))
}

// failure describes when and how a message failed. If the message has not failed in its current queue,
// failure describes the failure in the queue that the message was moved from.
func failure(m client.MessageInfo) string {
	switch from := m.MovedFrom; {
	case !m.FailedAt.IsZero():
		return term.Instant(m.FailedAt, "") + " by " + m.FailedBy
	case !from.FailedAt.IsZero():
		return term.Instant(from.FailedAt, "") + " by " + from.FailedBy + " in " + from.Queue
	case from.Queue != "":
		return "in " + from.Queue
	}
	return "-"
}

func inspectCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "inspect HANDLE",
		Short:   "Read a message by its handle without leasing it",
		GroupID: groupMessages,
		Example: `  spoolraft inspect "$HANDLE"`,
		Args:    cobra.ExactArgs(1),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		m, err := api.Inspect(c.Context(), args[0])
		if err != nil {
			return err
		}
		return r.printInspected(c.OutOrStdout(), m)
	})
}

func (r *remote) printInspected(w io.Writer, m client.Inspected) error {
	if r.json {
		return term.PrintJSON(w, deliveryJSON{
			ID: m.ID, State: m.State, Retries: m.Retries, CreatedAt: term.Instant(m.CreatedAt, ""), VisibleAt: term.Instant(m.VisibleAt, ""),
			ExpiresAt: term.Instant(m.ExpiresAt, ""), LeaseExpiresAt: term.Instant(m.LeaseExpiresAt, ""), Traceparent: m.Traceparent,
			StableID: m.StableID, FirstID: m.FirstID, FirstCreatedAt: term.Instant(m.FirstCreatedAt, ""),
		}.with(m.Metadata, m.Payload))
	}
	rows := [][]string{{"Message", m.ID}, {"State", m.State}, {"Retries", strconv.Itoa(m.Retries)}}
	rows = timed(rows, "Created", m.CreatedAt)
	rows = timed(rows, "Visible", m.VisibleAt)
	rows = timed(rows, "Lease ends", m.LeaseExpiresAt)
	rows = timed(rows, "Expires", m.ExpiresAt)
	return printDelivery(w, rows, m.Traceparent, m.Metadata, m.Payload)
}

func recoverCommand() *cobra.Command {
	var (
		r     remote
		delay term.Seconds
	)
	c := &cobra.Command{
		Use:     "recover HANDLE",
		Short:   "Return a failed message to its queue",
		Long:    `Return a failed message to its queue and reset its retry count. Any retention restarts.`,
		GroupID: groupMessages,
		Example: `  spoolraft recover "$HANDLE"
  spoolraft recover "$HANDLE" --delay 1m`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().Var(&delay, "delay", "time before the message becomes visible")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		err := api.RecoverWith(c.Context(), args[0], client.RecoverOptions{Delay: time.Duration(delay)})
		return advise(err, "Repeat the command. If it then reports stale_token, this attempt succeeded or the message has changed.")
	})
}
