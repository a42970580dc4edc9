package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func keyCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "key",
		Short:   "Create, list and revoke API keys",
		GroupID: groupServer,
		Long: `Create, list and revoke API keys. The cluster stores them, and changes apply to every node.
This requires a key with the admin scope. Create the first one in the file that the nodes
read with --keys: spoolraft key create ops --scopes admin --file keys`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft key create web-shop --scopes send --spools default
  spoolraft key list
  spoolraft key revoke web-shop`,
	}
	c.AddCommand(keyCreateCommand(), keyListCommand(), keyRevokeCommand(), keySQSCommand())
	return c
}

func keyListCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the API keys stored in the cluster",
		Long:    `List the API keys stored in the cluster. The time of last use is accurate to one hour.`,
		Example: `  spoolraft key list`,
		Args:    cobra.NoArgs,
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		keys, err := api.Keys(c.Context())
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		for _, k := range keys {
			if k.Expiry == "soon" {
				term.Notef(c.ErrOrStderr(), "warning: the API key %s expires at %s: give its programs a new key", k.Name, inSeconds(k.ExpiresAt))
			}
		}
		return printKeys(c.OutOrStdout(), keys)
	})
}

// printKeys has columns for limits and expiries only if a key has any.
func printKeys(w io.Writer, keys []client.Key) error {
	showsLimits := slices.ContainsFunc(keys, client.Key.IsLimited)
	showsExpiry := slices.ContainsFunc(keys, func(k client.Key) bool { return !k.ExpiresAt.IsZero() })
	heading := []string{"ID", "NAME", "SCOPES", "SPOOLS", "CREATED", "LAST USED"}
	if showsLimits {
		heading = append(heading, "QUEUES", "TOPICS")
	}
	if showsExpiry {
		heading = append(heading, "EXPIRES")
	}
	rows := [][]string{heading}
	for _, k := range keys {
		row := []string{
			k.ID[:min(term.ShortID, len(k.ID))], k.Name, strings.Join(k.Scopes, ","), cmp.Or(strings.Join(k.Spools, ","), "all"),
			inSeconds(k.CreatedAt), inSeconds(k.LastUsedAt),
		}
		if showsLimits {
			row = append(row, patternsOf(k, k.Queues), patternsOf(k, k.Topics))
		}
		if showsExpiry {
			row = append(row, inSeconds(k.ExpiresAt)+expiryMarks[k.Expiry])
		}
		rows = append(rows, row)
	}
	return table(w, rows)
}

func inSeconds(t time.Time) string { return term.Instant(t.Truncate(time.Second), "never") }

var expiryMarks = map[string]string{"soon": " (soon)", "past": " (expired)"}

func patternsOf(k client.Key, patterns []string) string {
	if !k.IsLimited() {
		return "all"
	}
	return cmp.Or(strings.Join(patterns, ","), "none")
}

func keySQSCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "sqs",
		Short: "Print the AWS credentials of your API key, for the SQS API",
		Long: `Print the AWS credentials of the API key that this command uses, as environment variables.
They have the key's permissions, and are revoked or expire with it. Any API key can request its
own credentials. The nodes need --sqs-keys.`,
		Example: `  spoolraft key sqs
  spoolraft key sqs --json`,
		Args: cobra.NoArgs,
	}
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		pair, err := api.SQSCredentials(c.Context())
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", pair.AccessKeyID, pair.SecretAccessKey)
		return exit.OutputError(err)
	})
}
