package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// This file prints the notes that tell the user which messages a bulk read or move has left out.

const perGroupAdvice = "An ordered group delivers no more until its earlier messages are settled. Settle these to get the rest, or use --per-group or --ack next time"

// describeStates lists the number of messages in each state, such as "2 visible, 1 failed". It omits
// states without messages.
func describeStates(s client.Stats) string {
	var parts []string
	for _, state := range []struct {
		name string
		n    int64
	}{{"visible", s.Visible}, {"leased", s.Pending}, {"delayed", s.Delayed}, {"failed", s.Failed}, {"unavailable", s.Unavailable}} {
		if state.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", state.n, state.name))
		}
	}
	return strings.Join(parts, ", ")
}

// noteLeftOut tells the user which messages the queue still holds after the recv command got fewer
// messages than it asked for. If it can, it also says why they were not delivered.
func (r *receiver) noteLeftOut(ctx context.Context) {
	q, err := r.first.QueueCounts(ctx, r.queue)
	if err != nil { // The API key may lack the read scope.
		if r.grouped && !r.ack {
			term.Notef(r.stderr, "messages may have been left out. %s", perGroupAdvice)
		}
		return
	}
	if !r.ack {
		q.Stats.Pending -= int64(r.printed)
	}
	left, why := describeStates(q.Stats.Stats), ""
	switch {
	case left == "":
		return
	case q.Settings.Paused:
		why = ". The queue is paused"
	case q.Stats.Visible > 0 && q.Settings.TenantConcurrency > 0 && (q.Stats.Pending > 0 || !r.ack):
		why = fmt.Sprintf(". The queue leases at most %d messages of each tenant at a time", q.Settings.TenantConcurrency)
	case q.Stats.Visible > 0 && r.grouped && !r.ack:
		why = ". " + perGroupAdvice
	case q.Stats.Visible > 0 && q.Stats.Groups > q.Stats.ReadyGroups:
		why = ". A leased, delayed or failed message blocks the rest of its ordered group"
	}
	term.Notef(r.stderr, "received %d messages and left out %s%s", r.printed, left, why)
}

// noteOtherStates reports the messages that peek did not show because they are not visible.
func noteOtherStates(c *cobra.Command, api *client.Client, queue string, list client.MessageList) {
	// Ignore the error, which would only omit the note. The API key has the required scope, since peek has
	// just listed the messages with it.
	q, _ := api.QueueCounts(c.Context(), queue)
	q.Stats.Visible = 0
	if left := describeStates(q.Stats.Stats); left != "" {
		if list.Tenant != "" {
			left += ", counting all tenants"
		}
		if list.Group != "" {
			left += ", counting all groups"
		}
		term.Notef(c.ErrOrStderr(), "left out messages in other states (%s); select them with --state", left)
	}
}

// reportPassedOver reports the messages that a move job skipped because they were leased. It is called
// after a job that was not restricted to one message state.
//
// The server counts the skipped messages only for a redrive, which returns messages to the queues in which
// they failed. reportPassedOver therefore does its own count, of the
// messages that remain in the queue and are older than the job. After a redrive, it returns an error for
// such messages. After any other move it only prints a note, because a move from a queue with consumers
// normally leaves some messages behind. After a job for one tenant, it prints a note without a count.
func reportPassedOver(c *cobra.Command, api *client.Client, queue string, j client.Job) error {
	if j.Tenant != "" {
		noteTenantLeases(c, api, queue)
		return nil
	}
	page, err := api.Messages(c.Context(), queue, client.MessageList{Limit: maxPage})
	if err != nil && !errors.Is(err, client.QueueNotFound) { // A missing queue is no problem, because a draining queue is removed once it is empty.
		term.Notef(c.ErrOrStderr(), "any leased messages stay in %s, which could not be checked for them (%s)", queue, pollFailure(err))
	}
	left, atLeast := 0, ""
	for _, m := range page.Items {
		if !m.CreatedAt.After(j.OpenedAt) {
			left++
		}
	}
	if left == 0 {
		return nil
	}
	if left == maxPage {
		atLeast = "at least "
	}
	text := fmt.Sprintf("the job moved %d messages and passed over %s%d that consumers had leased, which stay in %s. "+
		"To move them, stop those consumers and start a new job", j.Done, atLeast, left, queue)
	if j.ToOrigin {
		return exit.Unfinished{Text: text}
	}
	term.Notef(c.ErrOrStderr(), "%s", text)
	return nil
}
