package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func channelReplayCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "replay NAME",
		Short: "Replay the dead letters of a Kafka channel",
		Long: `Deliver each record in a channel's dead-letter topics to the channel once more.
A record that succeeds is not replayed again. A record that fails returns to the
dead-letter topic: fix the cause and repeat the command. The exit code is 1 if
the replay stopped early.`,
		Example: `  spoolraft channel replay orders`,
		Args:    cobra.ExactArgs(1),
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		all, err := replayAll(func() (client.Replay, error) { return api.ReplayChannel(c.Context(), args[0]) })
		if err != nil {
			return err
		}
		if r.json {
			return term.PrintJSON(c.OutOrStdout(), all)
		}
		remaining := "not known"
		if all.Remaining != nil {
			remaining = count(*all.Remaining)
		}
		err = table(c.OutOrStdout(), [][]string{
			{"Processed", count(all.Processed)}, {"Processed before", count(all.Repeats)}, {"Failed again", count(all.Failed)}, {"Remaining", remaining},
		})
		if err == nil && all.Stopped != "" {
			err = exit.Failure{Err: fmt.Errorf("the replay stopped early and is safe to repeat: %s", all.Stopped)}
		}
		return err
	})
}

// replayAll repeats the replay request until the server has replayed as many dead letters as existed at
// the start. Without that limit, records that fail again would be replayed forever.
func replayAll(replay func() (client.Replay, error)) (all client.Replay, err error) {
	for first := int64(-1); ; {
		r, err := replay()
		if err != nil {
			return all, err
		}
		all = client.Replay{
			Processed: all.Processed + r.Processed, Repeats: all.Repeats + r.Repeats, Failed: all.Failed + r.Failed,
			Remaining: r.Remaining, Stopped: r.Stopped,
		}
		if r.Stopped != "" || r.Remaining == nil || *r.Remaining == 0 {
			return all, nil
		}
		taken := all.Processed + all.Repeats + all.Failed
		if first < 0 {
			first = taken + *r.Remaining
		}
		if taken >= first {
			return all, nil
		}
	}
}
