package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// lossGuard stops a command that would delete messages or forget deduplication keys, unless it has --force.
// It also stops one whose losses it cannot learn.
type lossGuard struct {
	force bool
}

// lossPreview asks the server what a command would lose.
type lossPreview func() (client.Losses, error)

func (g *lossGuard) add(c *cobra.Command) {
	c.Flags().BoolVar(&g.force, "force", false, "go ahead even if this deletes messages or forgets deduplication keys")
}

func (g *lossGuard) checkUpdate(preview lossPreview) error {
	return g.check(preview, "the change", func(l client.Losses) []string { return l.Update })
}

func (g *lossGuard) checkDeletion(preview lossPreview) error {
	return g.check(preview, "the deletion", func(l client.Losses) []string { return l.Delete })
}

func (g *lossGuard) check(preview lossPreview, subject string, relevant func(client.Losses) []string) error {
	if g.force {
		return nil
	}
	all, err := preview()
	switch {
	case rejectsTheCommand(err):
		return err
	case err != nil:
		return fmt.Errorf("nothing was changed: cannot tell whether this command would delete messages or forget deduplication keys; to skip this check, add --force: %w", err)
	case len(relevant(all)) > 0:
		return exit.Usagef("nothing was changed: %s %s; to accept that, add --force", subject, strings.Join(relevant(all), ", and "))
	}
	return nil
}

// rejectsTheCommand reports whether the error of a preview is one that the command would get with --force too.
func rejectsTheCommand(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && (e.Kind != "" || e.Status == http.StatusBadRequest)
}

func channelLosses(ctx context.Context, api *client.Client, channel string) (client.Losses, error) {
	return api.ChannelLosses(ctx, channel, nil)
}

// connectorLosses returns what the channels that use a connector lose with it.
func connectorLosses(ctx context.Context, api *client.Client, connector string) (all client.Losses, err error) {
	for list := (client.List{}); ; {
		page, err := api.Channels(ctx, list)
		if err != nil {
			return all, err
		}
		if page.Items == nil {
			return all, exit.Failure{Err: errors.New("the response has no list of channels")}
		}
		for _, c := range page.Items {
			if connectorOf(c) != connector {
				continue
			}
			own, err := channelLosses(ctx, api, c.Name)
			if err != nil {
				return all, err
			}
			for _, lost := range own.Delete {
				all.Delete = append(all.Delete, lost+" in the channel "+c.Name)
			}
		}
		if page.Next == "" {
			return all, nil
		}
		list.After = page.Next
	}
}

func connectorOf(channel client.Configured) string {
	var config struct{ Deduplication struct{ Connector string } }
	_ = json.Unmarshal(channel.Config, &config) // A channel that cannot be read does not run.
	return config.Deduplication.Connector
}
