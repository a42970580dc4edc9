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

// lossGuard stops a command that would delete messages or forget deduplication keys, until the user accepts that.
// It also stops one whose losses it cannot learn.
type lossGuard struct{ confirmation }

// lossPreview asks the server what a command would lose.
type lossPreview func() (client.Losses, error)

func (g *lossGuard) add(c *cobra.Command, r *remote) { g.confirmation.add(c, r, usageOfLosses) }

// checkUpdate checks the change of an object, such as "the queue orders".
func (g *lossGuard) checkUpdate(object string, preview lossPreview) error {
	losses, err := g.learn(preview)
	if err != nil || len(losses.Update) == 0 && !g.force {
		return err
	}
	return g.accept("changing " + object + " " + strings.Join(losses.Update, ", and "))
}

func (g *lossGuard) checkDeletion(object string, preview lossPreview) error {
	losses, err := g.learn(preview)
	switch {
	case err != nil:
		return err
	case len(losses.Delete) == 0:
		return g.confirm("this deletes " + object)
	}
	return g.accept("deleting " + object + " " + strings.Join(losses.Delete, ", and "))
}

// learn needs no preview if the command has --force.
func (g *lossGuard) learn(preview lossPreview) (client.Losses, error) {
	if g.force {
		return client.Losses{}, nil
	}
	losses, err := preview()
	if err != nil && !rejectsTheCommand(err) {
		err = fmt.Errorf("nothing was changed: cannot tell whether this command would delete messages or forget deduplication keys; to skip this check, add --force: %w", err)
	}
	return losses, err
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
