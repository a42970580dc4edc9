package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// minIDPrefix is the minimum length of an id prefix that selects a key. With a lower minimum, a key name
// such as "db" could match the start of another key's id by chance.
const minIDPrefix = 6

const flagSecretFile = "secret-file"

func keyRevokeCommand() *cobra.Command {
	var (
		r          remote
		question   confirmation
		secretFile string
	)
	c := &cobra.Command{
		Use:   "revoke NAME|ID|KEY",
		Short: "Revoke an API key",
		Long: `Revoke an API key, given its name, at least the first six digits of its ID, or the key
itself, which is neither sent nor printed. If several keys have the same name, use the ID.
To revoke a key in the --keys file, remove its line on every node.

The command warns if a node is down, cut off or behind, because a node that is cut off
still accepts the key for stale reads.`,
		Example: `  spoolraft key revoke web-shop
  spoolraft key revoke 9d76af12c2be
  spoolraft key revoke --secret-file leaked.key`,
		Args: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed(flagSecretFile) {
				return cobra.ExactArgs(0)(c, args)
			}
			return cobra.ExactArgs(1)(c, args)
		},
	}
	c.Flags().StringVar(&secretFile, flagSecretFile, "", "read the key to revoke from this `file`, or from standard input with -, instead of an argument")
	question.add(c, &r, usageOfQuestion)
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if len(args) == 1 {
			return revokeKey(c, api, &question, args[0])
		}
		secret, err := readSecret(c.InOrStdin(), flagSecretFile, secretFile)
		if err != nil {
			return err
		}
		return revokeKey(c, api, &question, secret)
	})
}

// revokeKey repeats what it was given only if that is a name or an ID in the cluster, because any other text can be a key.
func revokeKey(c *cobra.Command, api *client.Client, question *confirmation, given string) error {
	keys, err := api.Keys(c.Context())
	if err != nil {
		return err
	}
	ownID := client.KeyID(strings.TrimSpace(given))
	found := slices.DeleteFunc(keys, func(k client.Key) bool {
		isPrefix := len(given) >= minIDPrefix && strings.HasPrefix(k.ID, given)
		return k.Name != given && k.ID != ownID && !isPrefix
	})
	switch len(found) {
	case 0:
		return exit.Failure{Err: fmt.Errorf("the cluster has no API key that matches, so nothing was changed; see spoolraft key list. "+
			"An ID needs at least %d digits. If the key is in the --keys file, remove its line on every node; "+
			"if you gave the key itself, that line has sha256:%s", minIDPrefix, ownID[:term.ShortID])}
	case 1:
	default:
		return exit.Failure{Err: fmt.Errorf("%d keys match %s, so nothing was changed: use an ID from spoolraft key list", len(found), given)}
	}
	if err := question.confirm("this revokes the API key " + found[0].Name); err != nil {
		return err
	}
	if err := api.DeleteKey(c.Context(), found[0].ID); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "%s was revoked.\n", found[0].Name)
	return exit.OutputError(err)
}
