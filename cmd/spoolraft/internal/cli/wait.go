package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const waitHelp = `--wait waits until the message has ended, and prints its result as it is, or its status with
--json. The queue needs --result-retention. If the message does not succeed, the command prints
the reason and exits with 7. After --wait-timeout, it leaves the message alone and exits with 5.`

// waitFlags holds the flags with which send and find wait for a result.
type waitFlags struct {
	on    bool
	limit term.Seconds
	began bool
}

func (w *waitFlags) add(c *cobra.Command) {
	c.Flags().BoolVarP(&w.on, "wait", "w", false, "wait until the message has ended, and print its result")
	c.Flags().Var(&w.limit, "wait-timeout", "how long --wait waits (default: no limit)")
}

func (w *waitFlags) check() error {
	if w.limit > 0 && !w.on {
		return exit.Usagef("--wait-timeout needs --wait")
	}
	return nil
}

// printResult waits for the message with an id or a result token, and prints its result.
func (w *waitFlags) printResult(c *cobra.Command, r *remote, api *client.Client, id string) error {
	w.began = true
	status, err := w.await(c.Context(), api, id)
	unsuccessful, hasFailed := errors.AsType[*client.UnsuccessfulError](err)
	if err != nil && !hasFailed {
		return err
	}
	if r.json {
		if err := term.PrintJSON(c.OutOrStdout(), r.lastStatus(status)); err != nil {
			return err
		}
	}
	if hasFailed {
		return exit.Unsuccessful{Text: cell(unsuccessful.Error())}
	}
	if r.json {
		return nil
	}
	result, _ := status.Text() // The message has succeeded.
	_, err = io.WriteString(c.OutOrStdout(), term.Shown(c.OutOrStdout(), result))
	return exit.OutputError(err)
}

// await ends at a signal or the timeout, with an error that says how to resume.
func (w *waitFlags) await(ctx context.Context, api *client.Client, id string) (client.Status, error) {
	ctx, stop := exit.UntilSignal(ctx)
	defer stop()
	if w.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(w.limit), fmt.Errorf("--wait-timeout of %s has passed", term.Span(w.limit.Whole())))
		defer cancel()
	}
	status, err := api.Wait(ctx, client.Ref{ID: id})
	if errors.As(err, new(*client.WaitError)) {
		return status, exit.Partly(context.Cause(ctx), `the message was left alone ("spoolraft find %s --wait" resumes the wait), but this command no longer waits`, id)
	}
	return status, err
}

// lastStatus returns the only item of the last response to a wait. It has the id from the status, because a long wait
// goes on to name later stages.
func (r *remote) lastStatus(s client.Status) map[string]any {
	var page client.Page[map[string]any]
	_ = json.Unmarshal(r.answer.body.Load().Bytes(), &page) // The client has already decoded this response.
	item := page.Items[0]
	item["id"] = s.ID
	if s.LastID != "" {
		item["lastId"] = s.LastID
	}
	return item
}
