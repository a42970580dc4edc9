package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/httpapi"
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

func keyCreateCommand() *cobra.Command {
	var (
		r              remote
		scopes, spools []string
		file           string
	)
	c := &cobra.Command{
		Use:   "create NAME --scopes LIST",
		Short: "Create an API key and print it once",
		Long: `Create an API key and print it once. Only its digest is stored. NAME identifies the key
in listings and logs.

With --file, the command adds the key to a key file and contacts no server. Nodes reload
their --keys file when it changes.`,
		Example: `  spoolraft key create web-shop --scopes send --spools default
  spoolraft key create support --scopes read,peek
  spoolraft key create ops --scopes admin,read --file /etc/spoolraft/keys`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	f.StringSliceVar(&scopes, "scopes", nil, "permissions of the key, separated by commas: any of send, receive, read, peek, schedule and admin, and with --file also backup")
	f.StringSliceVar(&spools, "spools", nil, "spools that the key may access, separated by commas (default: all)")
	f.StringVarP(&file, "file", "f", "", "add the key to this key file instead of the cluster")
	create := r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		key := client.NewKey()
		made, err := api.PutKey(c.Context(), client.Key{ID: client.KeyID(key), Name: args[0], Scopes: scopes, Spools: spools})
		if err != nil {
			return advise(err, "The key may have been created, but its secret was not printed. Revoke it if spoolraft key list shows it, then create it again.")
		}
		if err := r.printKey(c, key, made); err != nil {
			return err
		}
		for _, spool := range spools { // A key may be created before its spool, so a missing spool causes only a warning.
			if _, err := api.Spool(c.Context(), spool); errors.Is(err, client.SpoolNotFound) {
				term.Notef(c.ErrOrStderr(), "warning: the spool %s does not exist yet. --spools takes the names of spools, not queues; see spoolraft spool list", spool)
			}
		}
		return nil
	})
	remotely := create.RunE
	create.RunE = func(c *cobra.Command, args []string) error {
		if len(scopes) == 0 {
			return exit.Usagef("--scopes is required: use any of send, receive, read, peek, schedule and admin")
		}
		if err := checkOutputFile("file", file); err != nil {
			return err
		}
		if file == "" {
			return remotely(c, args)
		}
		made := client.Key{Name: args[0], Scopes: scopes, Spools: spools, CreatedAt: time.Now().UTC()}
		key := client.NewKey()
		made.ID = client.KeyID(key)
		if err := addToFile(file, made); err != nil {
			return err
		}
		return r.printKey(c, key, made)
	}
	return create
}

// printKey prints the secret API key and nothing else. With --json, it also prints the key's id and name.
func (r *remote) printKey(c *cobra.Command, key string, made client.Key) error {
	if r.json {
		return term.PrintJSON(c.OutOrStdout(), struct {
			Key  string `json:"key"`
			ID   string `json:"id"`
			Name string `json:"name"`
		}{key, made.ID, made.Name})
	}
	_, err := fmt.Fprintln(c.OutOrStdout(), key)
	return exit.OutputError(err)
}

var scopeNames = []string{"send", "receive", "read", "peek", "schedule", "admin", "backup"}

// addToFile appends an API key to a key file. It rejects a key that would make the file invalid, because
// the nodes would then refuse to load the file.
func addToFile(path string, k client.Key) error {
	for _, word := range slices.Concat([]string{k.Name}, k.Scopes, k.Spools) {
		if word == "" || strings.ContainsFunc(word, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' }) {
			return exit.Usagef("%q must be printable ASCII characters without spaces and commas", word)
		}
	}
	for _, s := range k.Scopes {
		if !slices.Contains(scopeNames, s) {
			return exit.Usagef("there is no scope %q: --scopes accepts send, receive, read, peek, schedule, admin and backup", s)
		}
	}
	line := fmt.Sprintf("sha256:%s scopes=%s", k.ID, strings.Join(k.Scopes, ","))
	if len(k.Spools) > 0 {
		line += " spools=" + strings.Join(k.Spools, ",")
	}
	if _, err := httpapi.ParseKeys(strings.NewReader(line)); err != nil {
		return exit.Usagef("the key was not added: %v", errors.Unwrap(err))
	}
	before, err := os.ReadFile(path)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return exit.Failure{Err: fmt.Errorf("the key was not added: %w", err)}
	case bytes.IndexByte(before, 0) >= 0:
		return exit.Failure{Err: fmt.Errorf("the key was not added: %s is in UTF-16. Save it in UTF-8 first", path)}
	case len(before) > 0 && before[len(before)-1] != '\n': // Some editors omit the final newline.
		line = "\n" + line
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return exit.Failure{Err: fmt.Errorf("the key was not added: %w", err)}
	}
	_, err = fmt.Fprintf(f, "%s name=%s\n", line, k.Name)
	if err = errors.Join(err, f.Close()); err != nil {
		return exit.Partly(err, "the key may be incomplete in %s; check its last line", path)
	}
	return nil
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
		rows := [][]string{{"ID", "NAME", "SCOPES", "SPOOLS", "CREATED", "LAST USED"}}
		for _, k := range keys {
			spools, used := "all", "never"
			if len(k.Spools) > 0 {
				spools = strings.Join(k.Spools, ",")
			}
			if !k.LastUsedAt.IsZero() {
				used = k.LastUsedAt.Format(time.RFC3339)
			}
			rows = append(rows, []string{k.ID[:min(term.ShortID, len(k.ID))], k.Name, strings.Join(k.Scopes, ","), spools, k.CreatedAt.Format(time.RFC3339), used})
		}
		return table(c.OutOrStdout(), rows)
	})
}

func keySQSCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "sqs",
		Short: "Print the AWS credentials of your API key, for the SQS API",
		Long: `Print the AWS credentials of the API key that this command uses, as environment variables.
They have the key's scopes and spools, and are revoked with it. Any API key can request its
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
