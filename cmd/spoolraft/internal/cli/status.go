package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/spoolraft/spoolraft/client"
)

// keptStatus is the status of a message in a queue that keeps results.
type keptStatus struct {
	client.Status
	item map[string]any // as the server has sent it
}

// keptStatuses reads the statuses of the messages that a search has found. It leaves out those that it cannot read,
// because most queues keep none, and a search needs only the scope read.
func (r *remote) keptStatuses(ctx context.Context, api *client.Client, l client.Lookup, found []client.Found) (kept []keptStatus) {
	for _, id := range firstStages(l, found) {
		s, err := api.Status(ctx, client.Ref{ID: id})
		if err == nil && s.State != client.StateGone {
			kept = append(kept, keptStatus{s, r.lastStatus(s)})
		}
	}
	return kept
}

func hasStatus(kept []keptStatus, id string) bool {
	return slices.ContainsFunc(kept, func(s keptStatus) bool { return s.ID == id })
}

// firstStages returns one id for each message, because a status follows the moves itself.
func firstStages(l client.Lookup, found []client.Found) (ids []string) {
	if len(found) == 0 && l.ID != "" {
		return []string{l.ID}
	}
	for _, m := range found {
		if !slices.ContainsFunc(found, func(earlier client.Found) bool { return earlier.MovedTo.ID == m.ID }) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// withStatuses adds the field statuses to the response of a search, if there are any.
func withStatuses(response json.RawMessage, kept []keptStatus) any {
	if len(kept) == 0 {
		return response
	}
	var fields map[string]any
	_ = json.Unmarshal(response, &fields) // The client has already decoded this response.
	var items []any
	for _, s := range kept {
		items = append(items, s.item)
	}
	fields["statuses"] = items
	return fields
}

// printStatuses prints statuses, with a blank line before each that follows other output.
func printStatuses(w io.Writer, kept []keptStatus, followsTable bool) error {
	for i, s := range kept {
		if i > 0 || followsTable {
			fmt.Fprintln(w)
		}
		if err := table(w, messageStatusRows(s.Status)); err != nil {
			return err
		}
	}
	return nil
}

func messageStatusRows(s client.Status) [][]string {
	rows := [][]string{{"ID", s.ID}, {"State", s.State}}
	rows = optional(rows, "Last stage", s.LastID)
	rows = optional(rows, "Queue", s.Queue)
	rows = optional(rows, "Tenant", s.Tenant)
	if s.Attempts > 0 {
		rows = optional(rows, "Attempts", count(s.Attempts))
	}
	rows = timed(rows, "Created", s.CreatedAt)
	rows = timed(rows, "Started", s.StartedAt)
	rows = timed(rows, "Finished", s.FinishedAt)
	rows = timed(rows, "Kept until", s.ExpiresAt)
	rows = optional(rows, "Failed by", s.FailedBy)
	rows = optional(rows, "Reason", s.Reason)
	rows = optional(rows, "Progress", string(s.Progress))
	rows = optional(rows, "Next ID", s.NextID)
	if result, _ := s.Bytes(); result != nil {
		rows = append(rows, []string{"Result", fmt.Sprintf("%d bytes, which find --wait prints", len(result))})
	}
	return rows
}
