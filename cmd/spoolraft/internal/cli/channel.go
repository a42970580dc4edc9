package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func channelCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "channel",
		Short:   "Configure and inspect channels, which deduplicate incoming requests",
		GroupID: groupChannels,
		Long: `Configure and inspect channels. A channel deduplicates HTTP requests, webhooks or Kafka
records by idempotency key, and passes them to a queue or a server.

docs/reference/channels.md lists the settings. The API key needs the admin scope.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft channel put payments payments.json
  spoolraft channel status payments`,
	}
	c.AddCommand(configuredCommands(configuredKind{
		word: "channel", example: "payments",
		put: (*client.Client).PutChannel, get: (*client.Client).Channel, remove: (*client.Client).DeleteChannel, list: (*client.Client).Channels,
		removal: "Delete a channel and the idempotency keys that the cluster stores for it.\nA channel that deduplicates needs --force.",
		rows:    channelRows, losses: (*client.Client).ChannelLosses, removalLosses: channelLosses,
	})...)
	c.AddCommand(channelStatusCommand(), channelReplayCommand())
	return c
}

func connectorCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "connector",
		Short:   "Configure where channels store idempotency keys",
		GroupID: groupChannels,
		Long: `Configure connectors, which tell channels where to store idempotency keys. Write a secret
in a URL as a reference to an environment variable that is set on every node, such as
${SPOOLRAFT_SECRET_REDIS}.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  echo '{"type": "cache", "backend": "redis", "url": "redis://10.0.0.9:6379"}' | spoolraft connector put dedup-store
  spoolraft connector list`,
	}
	c.AddCommand(configuredCommands(configuredKind{
		word: "connector", example: "dedup-store",
		put: (*client.Client).PutConnector, get: (*client.Client).Connector, remove: (*client.Client).DeleteConnector, list: (*client.Client).Connectors,
		removal: "Delete a connector. Channels that use it are quarantined until they use another one.\nOn a single node, those with the allow policy keep their keys in memory instead.\nA connector in use needs --force.",
		rows:    connectorRows, removalLosses: connectorLosses,
	})...)
	return c
}

// configuredKind holds the differences between the channel commands and the connector commands.
type configuredKind struct {
	word, example string
	put           func(*client.Client, context.Context, string, json.RawMessage) (client.Configured, error)
	get           func(*client.Client, context.Context, string) (client.Configured, error)
	remove        func(*client.Client, context.Context, string) error
	list          func(*client.Client, context.Context, client.List) (client.Page[client.Configured], error)
	removal       string
	rows          func([]client.Configured) [][]string // formats the table of a listing

	losses        func(*client.Client, context.Context, string, json.RawMessage) (client.Losses, error) // nil if a change forgets no keys
	removalLosses func(context.Context, *client.Client, string) (client.Losses, error)
}

func configuredCommands(k configuredKind) []*cobra.Command {
	return []*cobra.Command{k.putCommand(), k.getCommand(), k.deleteCommand(), k.listCommand()}
}

func (k configuredKind) putCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "put NAME [FILE]",
		Short: "Create a " + k.word + " or replace its configuration",
		Long: "Create a " + k.word + ` or replace its configuration. The JSON is read from FILE, or from
standard input if FILE is omitted. The output of get --json is also accepted.`,
		Example: fmt.Sprintf(`  spoolraft %[1]s put %[2]s %[2]s.json
  spoolraft %[1]s put %[2]s < %[2]s.json`, k.word, k.example),
		Args: cobra.RangeArgs(1, 2),
	}
	var guard lossGuard
	if k.losses != nil {
		guard.add(c, &r)
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		config, err := readJSON(c.InOrStdin(), args[1:])
		if err != nil {
			return err
		}
		if k.losses != nil {
			err = guard.checkUpdate("the "+k.word+" "+args[0], func() (client.Losses, error) { return k.losses(api, c.Context(), args[0], configIn(config)) })
		}
		if err != nil && !errors.Is(err, client.ChannelNotFound) {
			return err
		}
		d, err := k.put(api, c.Context(), args[0], configIn(config))
		return r.printConfigured(c, d, err)
	})
}

// configIn extracts the configuration from text, if text is the output of "get --json". It returns any
// other JSON unchanged.
func configIn(text json.RawMessage) json.RawMessage {
	var printed struct {
		Name, Version, Config json.RawMessage
	}
	if json.Unmarshal(text, &printed) == nil && printed.Name != nil && printed.Version != nil && printed.Config != nil {
		return printed.Config
	}
	return text
}

func (k configuredKind) getCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "get NAME",
		Short:   "Show a " + k.word + " and its configuration",
		Example: fmt.Sprintf("  spoolraft %s get %s", k.word, k.example),
		Args:    cobra.ExactArgs(1),
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		d, err := k.get(api, c.Context(), args[0])
		return r.printConfigured(c, d, err)
	})
}

func (k configuredKind) deleteCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a " + k.word,
		Long:    k.removal,
		Example: fmt.Sprintf("  spoolraft %s delete %s", k.word, k.example),
		Args:    cobra.ExactArgs(1),
	}
	var guard lossGuard
	guard.add(c, &r)
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if err := guard.checkDeletion("the "+k.word+" "+args[0], func() (client.Losses, error) { return k.removalLosses(c.Context(), api, args[0]) }); err != nil {
			return err
		}
		return k.remove(api, c.Context(), args[0])
	})
}

func (k configuredKind) listCommand() *cobra.Command {
	var (
		r remote
		l listFlags
	)
	c := &cobra.Command{
		Use:     "list",
		Short:   "List " + k.word + "s by name",
		Example: fmt.Sprintf("  spoolraft %s list", k.word),
		Args:    cobra.NoArgs,
	}
	l.add(c.Flags(), false)
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		page, err := k.list(api, c.Context(), l.List)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		more(c.ErrOrStderr(), page.Next)
		return table(c.OutOrStdout(), k.rows(page.Items))
	})
}

func channelRows(all []client.Configured) [][]string {
	rows := [][]string{{"NAME", "STATE", "CHANGED", "REASON"}}
	for _, d := range all {
		rows = append(rows, []string{d.Name, d.State, d.ChangedAt.Format(time.RFC3339), term.OrDash(cmp.Or(d.Reason, rejectedLately(d.RejectedInARow)))})
	}
	return rows
}

func connectorRows(all []client.Configured) [][]string {
	rows := [][]string{{"NAME", "CHANGED", "CONFIG"}}
	for _, d := range all {
		rows = append(rows, []string{d.Name, d.ChangedAt.Format(time.RFC3339), string(d.Config)})
	}
	return rows
}

func (r *remote) printConfigured(c *cobra.Command, d client.Configured, err error) error {
	if err != nil || r.json {
		return r.printResponse(c, err)
	}
	rows := [][]string{{"Name", d.Name}, {"Changed", d.ChangedAt.Format(time.RFC3339)}}
	if d.State != "" {
		rows = append(rows, []string{"State", d.State})
	}
	if d.Reason != "" {
		rows = append(rows, []string{"Reason", d.Reason})
	}
	return table(c.OutOrStdout(), append(rows, []string{"Config", string(d.Config)}))
}

func channelStatusCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "status NAME",
		Short: "Show the status of a channel on one node",
		Long: `Show the status of a channel on the node that receives the request. The exit code is 1 if
the channel is quarantined on that node. The outcomes of past deliveries go to standard error,
or into the output of --json.`,
		Example: `  spoolraft channel status payments
  spoolraft channel status payments --api http://10.0.0.2:8080/v1`,
		Args: cobra.ExactArgs(1),
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		s, err := api.ChannelStatus(c.Context(), args[0])
		if err != nil {
			return err
		}
		if r.json {
			err = r.printResponse(c, nil)
		} else {
			err = table(c.OutOrStdout(), statusRows(s))
			// A reader such as "grep -q" may be gone by now, and an unwritable standard error does not fail the command.
			defer exit.SurviveClosedPipes()()
			_ = printOutcomes(c.ErrOrStderr(), s.Outcomes)
		}
		if err == nil && s.State == "quarantined" {
			err = exit.Failure{Err: fmt.Errorf("channel %s is quarantined on this node: %s", s.Name, s.Reason)}
		}
		return err
	})
}

func statusRows(s client.ChannelStatus) [][]string {
	rows := [][]string{{"Name", s.Name}, {"State", s.State}, {"Since", s.Since.Format(time.RFC3339)}, {"Keys in", term.OrDash(s.Store)}}
	for _, row := range [][]string{{"Reason", s.Reason}, {"Detail", s.Detail}, {"Warning", s.Warning}} {
		if row[1] != "" {
			rows = append(rows, row)
		}
	}
	if k := s.Claims; k != nil {
		rows = append(rows,
			[]string{"Keys settled", count(k.Settled)},
			[]string{"Keys in flight", count(k.Open)},
			[]string{"Claims so far", fmt.Sprintf("%d: %d settled, %d released, %d lapsed", k.ClaimedTotal, k.SettledTotal, k.ReleasedTotal, k.LapsedTotal)})
	}
	if s.KafkaLag != nil {
		rows = append(rows, []string{"Kafka lag", count(*s.KafkaLag)})
	}
	if s.Kafka != nil {
		rows = append(rows, kafkaRows(s.Kafka)...)
	}
	return rows
}
