package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/imports"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

var messageIDPattern = regexp.MustCompile(`^\d+-\d+$`)

func findCommand() *cobra.Command {
	var (
		r            remote
		sent         client.Message
		wide, follow bool
		wait         waitFlags
	)
	c := &cobra.Command{
		Use:   "find ID | --dedup-key KEY",
		Short: "Find a message in any queue of the spool, or learn how it ended",
		Long: `Find a message by its ID, its stable ID (the SQS MessageId), or a deduplication key whose
window has not ended. Without --json, the command fails if it has no message to list.

With --trail, it also accepts the ID or key of a publish and the key of a channel, and lists each
queue that a message has been in. If the message has left one, a timeline on standard error says
how and when.

If the queue keeps results and the API key may read payloads, the message's status follows, also
after it has ended. With --json, that is in the field statuses.

` + waitHelp + `
It also takes a result token as the ID.`,
		GroupID: groupMessages,
		Example: `  spoolraft find 7-1
  spoolraft find --dedup-key order-1 --trail
  spoolraft find 7-1 --wait --wait-timeout 5m`,
		Args: cobra.MaximumNArgs(1),
	}
	c.Flags().StringVar(&sent.Key, "dedup-key", "", "deduplication key that the message was sent with")
	c.Flags().StringVar(&sent.KeyHash, "dedup-hash", "", "deduplication key given as a hash: the first 16 bytes of its SHA-256, in hex")
	c.Flags().BoolVar(&wide, "wide", false, wideReasonUsage)
	c.Flags().BoolVar(&follow, "trail", false, "follow moves and publishes, and say how the message ended")
	wait.add(c)
	c.MarkFlagsMutuallyExclusive("wait", "trail")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		r.failIfUnreachable = wait.on
		return cmp.Or(checkKey(c, &sent), wait.check())
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if (len(args) == 1) == (sent.Key+sent.KeyHash != "") {
			return exit.Usagef("specify either a message ID or --dedup-key")
		}
		imports.HashKey(&sent)
		lookup := client.Lookup{Key: sent.Key, KeyHash: sent.KeyHash}
		if len(args) == 1 {
			lookup.ID = args[0]
		}
		if wait.on {
			id, err := onlyID(c.Context(), api, lookup)
			if err != nil {
				return err
			}
			return wait.printResult(c, &r, api, id)
		}
		trail, err := search(c.Context(), api, lookup, follow)
		if len(args) == 1 && !messageIDPattern.MatchString(args[0]) {
			err = reword(err, http.StatusBadRequest, "", fmt.Sprintf("%q is not a message ID such as 7-1, or an SQS MessageId. To search by deduplication key, run: spoolraft find --dedup-key %[1]q", args[0]))
		}
		if err != nil {
			return err
		}
		response := r.answer.body.Load().Bytes()
		kept := r.keptStatuses(c.Context(), api, lookup, trail.Items)
		if !follow {
			trail.Items = slices.DeleteFunc(trail.Items, func(m client.Found) bool { return isGone(m) && hasStatus(kept, m.ID) })
		}
		switch {
		case r.json:
			return term.PrintJSON(c.OutOrStdout(), withStatuses(response, kept))
		case len(trail.Items) == 0 && len(kept) > 0:
			return printStatuses(c.OutOrStdout(), kept, false)
		case follow:
			err = printTrail(c, lookup, trail, wide)
		default:
			err = printFound(c, trail.Items, wide)
		}
		return cmp.Or(err, printStatuses(c.OutOrStdout(), kept, true))
	})
}

// onlyID returns the id of the one message that a lookup names.
func onlyID(ctx context.Context, api *client.Client, l client.Lookup) (string, error) {
	if l.ID != "" {
		return l.ID, nil
	}
	trail, err := search(ctx, api, l, false)
	switch {
	case err != nil:
		return "", err
	case len(trail.Items) == 0:
		return "", exit.Failure{Err: errors.New(noSuchMessage)}
	case len(trail.Items) > 1:
		return "", exit.Failure{Err: fmt.Errorf("%d queues have a message with this key. List them without --wait, and wait for one by its ID", len(trail.Items))}
	}
	return trail.Items[0].ID, nil
}

// search follows moves and publishes only on request, because scripts act on every result.
func search(ctx context.Context, api *client.Client, l client.Lookup, follow bool) (trail client.Trail, err error) {
	switch {
	case follow:
		return api.FindTrail(ctx, l)
	case l.Key != "":
		trail.Items, err = api.FindKey(ctx, l.Key)
	case l.KeyHash != "":
		trail.Items, err = api.FindKeyHash(ctx, l.KeyHash)
	default:
		trail.Items, err = api.Find(ctx, l.ID)
	}
	return trail, err
}

const (
	noSuchMessage = "no such message in this spool. A search finds a deduplication key only within its window, and only while its queue or topic exists"
	channelLimits = ". It finds a channel's key only if the channel still exists, has a single step, which enqueues or publishes, and uses the replicated store"
)

func printFound(c *cobra.Command, found []client.Found, wide bool) error {
	if len(found) == 0 {
		return exit.Failure{Err: errors.New(noSuchMessage + ". To search for publishes, moved messages and the keys of channels too, add --trail")}
	}
	if err := table(c.OutOrStdout(), foundRows(found, wide)); err != nil {
		return err
	}
	if slices.ContainsFunc(found, isGone) {
		term.Notef(c.ErrOrStderr(), "to learn what became of a message that is gone, add --trail")
	}
	return nil
}

func printTrail(c *cobra.Command, l client.Lookup, trail client.Trail, wide bool) error {
	for _, p := range trail.Publishes {
		term.Notef(c.ErrOrStderr(), "%s", describePublish(p, trail.Items))
	}
	isPublish := len(trail.Publishes) > 0 || len(trail.LostCopies) > 0 || trail.OtherCopiesAcked
	if isPublish {
		term.Notef(c.ErrOrStderr(), "%s", describeOtherCopies(trail))
	}
	if len(trail.Items) > 0 {
		if err := table(c.OutOrStdout(), foundRows(trail.Items, wide)); err != nil {
			return err
		}
	}
	switch err := printTimeline(c.ErrOrStderr(), slices.Concat(trail.Items, trail.LostCopies)); {
	case err != nil || len(trail.Items) > 0:
		return err
	case isPublish:
		return exit.Failure{Err: errors.New("no message to list")}
	case l.ID != "":
		return exit.Failure{Err: errors.New("no such message in this spool: it is not stored, and the cluster has no record of how it ended")}
	}
	return exit.Failure{Err: errors.New(noSuchMessage + channelLimits)}
}

func foundRows(found []client.Found, wide bool) [][]string {
	rows := [][]string{{"QUEUE", "ID", "STATE", "RETRIES", "CREATED", "VISIBLE", "LEASE ENDS", "FAILED", "EXPIRES", "HANDLE"}}
	for _, m := range found {
		rows = append(rows, []string{
			m.Queue, m.ID, m.State, count(m.Retries), term.Instant(m.CreatedAt, "-"), term.Instant(m.VisibleAt, "-"), term.Instant(m.LeaseExpiresAt, "-"),
			failure(m.MessageInfo), term.Instant(m.ExpiresAt, "-"), term.OrDash(m.Handle),
		})
	}
	if slices.ContainsFunc(found, func(m client.Found) bool { return m.Priority > 0 }) {
		addColumn(rows, "PRIORITY", func(i int) string { return term.OrDash(priority(found[i].Priority)) })
	}
	if wide {
		addColumn(rows, "REASON", func(i int) string { return reason(found[i].MessageInfo) })
	}
	if slices.ContainsFunc(found, func(m client.Found) bool { return m.Ended != "" }) {
		addColumn(rows, "ENDED", func(i int) string { return term.OrDash(found[i].Ended) })
	}
	return rows
}

// printTimeline explains what the table cannot: how and when messages left their queues.
func printTimeline(stderr io.Writer, places []client.Found) error {
	if !slices.ContainsFunc(places, isGone) {
		return nil
	}
	t := tabwriter.NewWriter(stderr, 0, 0, columnGap, ' ', 0)
	fmt.Fprintln(t)
	for _, m := range places {
		fmt.Fprintf(t, "%s\t%s\t%s\n", m.Queue, m.ID, describeStep(m))
	}
	return exit.OutputError(t.Flush())
}

func isGone(m client.Found) bool { return m.State == "gone" }

func describePublish(p client.FoundPublish, items []client.Found) string {
	stored := 0
	for _, m := range items {
		if m.PublishID == p.ID && !isGone(m) {
			stored++
		}
	}
	if stored == 0 {
		return fmt.Sprintf("topic %s accepted publish %s, but no copy is stored", p.Topic, p.ID)
	}
	return fmt.Sprintf("topic %s accepted publish %s; copies still stored: %d", p.Topic, p.ID, stored)
}

// describeOtherCopies says what became of the copies of a publish that are no longer stored.
func describeOtherCopies(trail client.Trail) string {
	lost := fmt.Sprintf("copies that ended without an ack: %d", len(trail.LostCopies))
	switch {
	case !trail.OtherCopiesAcked && len(trail.LostCopies) == 0:
		return "the cluster cannot tell whether a copy was lost, or whether a subscribed queue missed the publish"
	case !trail.OtherCopiesAcked:
		return lost + ". The cluster cannot tell whether others were lost too"
	case len(trail.LostCopies) == 0:
		return "no copy was lost: each is stored or was acked, or no subscription matched"
	}
	return lost + ". No other copy was lost"
}

// describeStep says what became of a message in one queue.
func describeStep(m client.Found) string {
	switch {
	case !isGone(m):
		return m.State
	case m.Ended == "" && m.MovedTo.ID == "":
		return "gone, and the cluster no longer knows how it ended"
	case m.Ended == "":
		return "gone, and the cluster no longer knows its route to " + describePlace(m.MovedTo)
	}
	text := cell(m.Ended)
	switch from, to := term.Instant(m.EndedBetween.From, ""), term.Instant(m.EndedBetween.To, ""); {
	case from != to:
		text += " between " + from + " and " + to
	case from != "":
		text += " at " + from
	}
	if m.MovedTo.ID != "" {
		text += " to " + describePlace(m.MovedTo)
	}
	return text
}

func describePlace(p client.Place) string {
	if p.Queue == "" {
		return p.ID + " in a queue that has been deleted; what happened there is no longer known"
	}
	return p.Queue + " " + p.ID
}
