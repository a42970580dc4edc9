package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

// savedContext is a named set of connection settings for one cluster. The CLI calls such a set a context.
type savedContext struct {
	API   string `json:"api"`
	Key   string `json:"key,omitempty"`
	Spool string `json:"spool,omitempty"`
	CA    string `json:"ca,omitempty"` // PEM certificates to trust instead of the system's CAs
}

// savedContexts is the content of contexts.json.
type savedContexts struct {
	Current  string                  `json:"current,omitempty"`
	Contexts map[string]savedContext `json:"contexts"`
}

func contextsPath() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "spoolraft", "contexts.json"), err
}

func readContexts() (all savedContexts, err error) {
	all.Contexts = make(map[string]savedContext)
	path, err := contextsPath()
	if err != nil {
		return all, nil // Without a home directory, there are no saved contexts.
	}
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err == nil {
		err = text.JSON(&all)
	}
	if err != nil {
		return all, exit.Failure{Err: fmt.Errorf("cannot read the saved contexts: %w", err)}
	}
	if all.Contexts == nil { // The file may contain null.
		all.Contexts = make(map[string]savedContext)
	}
	return all, nil
}

// write replaces the file atomically, because other commands may read it at any time.
func (all savedContexts) write() error {
	path, err := contextsPath()
	if err != nil {
		return exit.Failure{Err: fmt.Errorf("cannot find a configuration directory for the contexts: %w", err)}
	}
	data, err := json.MarshalIndent(all, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = os.WriteFile(path+".tmp", append(data, '\n'), 0o600)
	}
	if err == nil {
		err = os.Rename(path+".tmp", path)
	}
	if err != nil {
		return exit.Failure{Err: fmt.Errorf("the contexts could not be saved: %w", err)}
	}
	return nil
}

func (all savedContexts) named(name string) (savedContext, error) {
	found, ok := all.Contexts[name]
	if !ok {
		return found, exit.Usagef("there is no context %q: see spoolraft context list", name)
	}
	return found, nil
}

func contextCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "context",
		Short: "Save the addresses and API keys of clusters and switch between them",
		Long: `Save the addresses and API keys of clusters and switch between them. Commands use the
current context unless --context names another, or --api or SPOOLER_API names an address
that it does not list. Its spool applies if it lists any of those addresses, and its API key
only if it lists all. Contexts are stored in a file that only you can read.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft context set test --api http://test.internal:8080 --key-file test.key
  spoolraft context use test
  spoolraft stats --context production`,
	}
	c.AddCommand(contextSetCommand(), contextUseCommand(), contextListCommand(), contextDeleteCommand())
	return c
}

func contextSetCommand() *cobra.Command {
	var (
		given   savedContext
		caFile  string
		keyFile string
		replace bool
	)
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Create or change a context",
		Long:  `Create a context, which needs --api, or change one. Omitted options keep their values, unless you add --replace.`,
		Example: `  spoolraft context set test --api http://n1.test:8080,http://n2.test:8080 --key-file test.key
  spoolraft context set test --spool staging`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: contextNames,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if c.Flags().Changed("key-file") {
				if given.Key, err = readSecret(c.InOrStdin(), "key-file", keyFile); err != nil {
					return err
				}
			}
			if caFile != "" {
				if given.CA, err = readCA(c.InOrStdin(), caFile); err != nil {
					return exit.Usagef("--ca: %v", err)
				}
			}
			return saveContext(c.ErrOrStderr(), args[0], given, replace)
		},
	}
	f := c.Flags()
	f.StringVar(&given.API, "api", "", "API address; separate several nodes with commas for failover")
	f.StringVar(&given.Key, "key", "", "API key to save; prefer --key-file, which keeps it out of the process list (default: each command reads SPOOLER_KEY)")
	f.StringVar(&keyFile, "key-file", "", "`file` with the API key to save, or - for standard input")
	c.MarkFlagsMutuallyExclusive("key", "key-file")
	f.StringVar(&caFile, "ca", "", "`file` with the CA certificates to trust, or - for standard input; the context keeps a copy (default: the system's CAs)")
	f.StringVar(&given.Spool, "spool", "", "spool (namespace) to use (default: default)")
	f.BoolVar(&replace, "replace", false, "remove the omitted options of an existing context, such as its API key")
	return c
}

func readCA(stdin io.Reader, path string) (string, error) {
	if path != term.StandardStream {
		ca, err := certs.ReadTrusted(path)
		return string(ca), err
	}
	text, err := textfile.ReadInput(stdin, path, textfile.MaxSettingsBytes)
	if err != nil {
		return "", err
	}
	ca, err := certs.TrustedIn(text.File, text.Data)
	return string(ca), err
}

func saveContext(stderr io.Writer, name string, given savedContext, replace bool) error {
	all, err := readContexts()
	if err != nil {
		return err
	}
	if was := all.Contexts[name]; !replace {
		isOtherCluster := given.API != "" && !slices.ContainsFunc(splitAddresses(given.API), was.lists)
		if isOtherCluster && was.Key != "" && given.Key == "" {
			term.Notef(stderr, "the context keeps its API key, which commands will send to the new address; for another cluster, set it again with --key-file or --replace")
		}
		given = savedContext{API: cmp.Or(given.API, was.API), Key: cmp.Or(given.Key, was.Key), Spool: cmp.Or(given.Spool, was.Spool), CA: cmp.Or(given.CA, was.CA)}
	}
	if given.API == "" {
		return exit.Usagef("a context needs a name and an address: context set NAME --api ADDRESS")
	}
	r := remote{api: given.API, key: cmp.Or(given.Key, "none"), timeout: completionTime}
	if _, err := r.clientOf(r.addresses()); err != nil {
		return err
	}
	all.Contexts[name] = given
	return all.write()
}

// withContext returns a cobra RunE function for a command whose argument names an existing context. That
// function calls the function change and then saves all contexts.
func withContext(change func(all *savedContexts, name string)) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		all, err := readContexts()
		if err != nil {
			return err
		}
		if _, err := all.named(args[0]); err != nil {
			return err
		}
		change(&all, args[0])
		return all.write()
	}
}

func contextUseCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "use NAME",
		Short:             "Set the current context",
		Example:           `  spoolraft context use test`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: contextNames,
		RunE:              withContext(func(all *savedContexts, name string) { all.Current = name }),
	}
}

func contextListCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the contexts, without their keys",
		Long: `List the contexts, without their keys. The star marks the spool and the address that commands
use. That row has no name if the environment overrides the current context, or there is none.`,
		Example: `  spoolraft context list`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := readContexts()
			if err != nil {
				return err
			}
			used := remote{spool: client.DefaultSpool}
			if err := used.resolve(true); err != nil {
				return err
			}
			rows := [][]string{{"CURRENT", "NAME", "SPOOL", "API"}}
			isMarked := false
			for _, name := range slices.Sorted(maps.Keys(all.Contexts)) {
				row := []string{"", name, cmp.Or(all.Contexts[name].Spool, client.DefaultSpool), all.Contexts[name].API}
				if name == used.contextInUse && row[2] == used.spool && all.Contexts[name].listsAll(used.addresses()) {
					row[0] = "*"
					isMarked = true
				}
				rows = append(rows, row)
			}
			if !isMarked {
				rows = append(rows, []string{"*", "-", used.spool, used.api})
			}
			if saved := all.Contexts[used.contextInUse].Key; saved != "" && used.key != "" && used.key != saved {
				term.Notef(c.ErrOrStderr(), "commands use SPOOLER_KEY instead of the API key of the context %s", used.contextInUse)
			}
			return table(c.OutOrStdout(), rows)
		},
	}
}

func contextDeleteCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "delete NAME",
		Short:             "Delete a context",
		Example:           `  spoolraft context delete test`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: contextNames,
		RunE: withContext(func(all *savedContexts, name string) {
			delete(all.Contexts, name)
			if all.Current == name {
				all.Current = ""
			}
		}),
	}
}
