package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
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

func keyCreateCommand() *cobra.Command {
	var (
		r             remote
		terms         client.Key
		expires, file string
	)
	c := &cobra.Command{
		Use:   "create NAME --scopes LIST",
		Short: "Create an API key and print it once",
		Long: `Create an API key and print it once. Only its digest is stored. NAME identifies the key
in listings and logs, and must be unused.

With --queues or --topics, the key can use no other queue or topic, and nothing that spans
spools. Each takes names, and prefixes that end in *.

With --file, the command adds the key to a key file and contacts no server. Nodes reload
their --keys file when it changes.`,
		Example: `  spoolraft key create web-shop --scopes send --spools default
  spoolraft key create billing --scopes send,receive --queues 'invoices,billing-*'
  spoolraft key create support --scopes read,peek --expires 90d
  spoolraft key create ops --scopes admin,read --file /etc/spoolraft/keys`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	f.StringSliceVar(&terms.Scopes, "scopes", nil, "permissions of the key, separated by commas: any of send, receive, read, peek, schedule and admin, and with --file also backup")
	f.StringSliceVar(&terms.Spools, "spools", nil, "spools that the key may access, separated by commas (default: all)")
	f.StringSliceVar(&terms.Queues, "queues", nil, "queues that the key may use, separated by commas (default: all, or none with --topics)")
	f.StringSliceVar(&terms.Topics, "topics", nil, "topics that the key may use, separated by commas (default: all, or none with --queues)")
	f.StringVar(&expires, "expires", "", "`lifetime` of the key, such as 90d, or the time at which it stops working (default: never)")
	f.StringVarP(&file, "file", "f", "", "add the key to this key file instead of the cluster")
	var key string
	create := r.spoolless(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		made, err := api.PutKey(c.Context(), terms)
		if err != nil {
			err = reword(err, http.StatusNotFound, client.SpoolNotFound,
				"no key was created, because a spool in --spools does not exist: see spoolraft spool list. For the names of queues, use --queues")
			return advise(err, "The key may have been created, but its secret was not printed. Revoke it if spoolraft key list shows it, then create it again.")
		}
		return r.printKey(c, key, made)
	})
	remotely := create.RunE
	create.RunE = func(c *cobra.Command, args []string) (err error) {
		if len(terms.Scopes) == 0 {
			return exit.Usagef("--scopes is required: use any of send, receive, read, peek, schedule and admin")
		}
		if expires != "" {
			if terms.ExpiresAt, err = parseExpiry(expires, time.Now()); err != nil {
				return err
			}
		}
		if err := checkOutputFile("file", file); err != nil {
			return err
		}
		key = client.NewKey()
		terms.ID = client.KeyID(key)
		terms.Name = args[0]
		if file == "" {
			return remotely(c, args)
		}
		if err := addToFile(file, terms); err != nil {
			return err
		}
		return r.printKey(c, key, terms)
	}
	return create
}

// parseExpiry takes a lifetime with a unit, or a time. A bare number could mean days, seconds or a year.
func parseExpiry(text string, now time.Time) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, text)
	var lifetime term.Seconds
	if hasUnit := strings.Trim(text, "0123456789") != ""; hasUnit && lifetime.Set(text) == nil {
		at, err = now.Add(time.Duration(lifetime)), nil
	}
	if err != nil || !at.After(now) {
		return at, exit.Usagef("no key was created: --expires must be a lifetime such as 90d, or a future time with an offset, such as 2030-06-30T00:00:00Z")
	}
	return at.UTC().Truncate(time.Millisecond), nil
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

// breaksWord reports whether a key file cannot have the character inside a word.
func breaksWord(r rune) bool { return r <= ' ' || r > '~' || r == ',' }

// addToFile appends an API key to a key file. It rejects a key that would make the file invalid, because
// the nodes would then refuse to load the file.
func addToFile(path string, k client.Key) error {
	for _, word := range slices.Concat([]string{k.Name}, k.Scopes, k.Spools, k.Queues, k.Topics) {
		if word == "" || strings.ContainsFunc(word, breaksWord) {
			return exit.Usagef("%q must be printable ASCII characters without spaces and commas", word)
		}
	}
	for _, s := range k.Scopes {
		if !slices.Contains(scopeNames, s) {
			return exit.Usagef("there is no scope %q: --scopes accepts send, receive, read, peek, schedule, admin and backup", s)
		}
	}
	line := keyLineOf(k)
	if _, err := httpapi.ParseKeys(strings.NewReader(line)); err != nil {
		return exit.Usagef("the key was not added: %v", errors.Unwrap(err))
	}
	before, err := os.ReadFile(path)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return exit.Failure{Err: fmt.Errorf("the key was not added: %w", err)}
	case bytes.IndexByte(before, 0) >= 0:
		return exit.Failure{Err: fmt.Errorf("the key was not added: %s is in UTF-16. Save it in UTF-8 first", path)}
	case slices.Contains(wordsOutsideComments(string(before)), "name="+k.Name):
		return exit.Failure{Err: fmt.Errorf("the key was not added: %s has a key named %s. Choose another name, so that the audit log can tell them apart", path, k.Name)}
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

// keyLineOf returns a key's line in a key file, without its name.
func keyLineOf(k client.Key) string {
	line := "sha256:" + k.ID
	add := func(option string, values ...string) {
		if text := strings.Join(values, ","); text != "" {
			line += " " + option + "=" + text
		}
	}
	add("scopes", k.Scopes...)
	add("spools", k.Spools...)
	add("queues", k.Queues...)
	add("topics", k.Topics...)
	add("expires", term.Instant(k.ExpiresAt, ""))
	return line
}

// wordsOutsideComments also works on a key file that has a mistake.
func wordsOutsideComments(text string) (words []string) {
	for line := range strings.Lines(text) {
		for word := range strings.FieldsSeq(line) {
			if word[0] == '#' {
				break
			}
			words = append(words, word)
		}
	}
	return words
}
