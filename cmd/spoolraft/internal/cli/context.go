package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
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

// settle fills in the connection settings that were not given as flags. It takes them from the context
// named by --context, or else from the environment, or else from the current context. It uses a context's
// API key and CA only for that context's own addresses.
func (r *remote) settle(f *pflag.FlagSet) error {
	if r.context != "" && r.api != "" {
		return exit.Usagef("use --context or --api, not both")
	}
	keySet, spoolSet := os.Getenv("SPOOLER_KEY"), os.Getenv("SPOOLER_SPOOL")
	if r.context == "" {
		r.api, r.key = cmp.Or(r.api, os.Getenv("SPOOLER_API")), cmp.Or(r.key, keySet)
	} else {
		spoolSet = ""
	}
	from, err := r.savedSettings()
	if err != nil {
		return err
	}
	if err := r.answer.trust(from.CA); err != nil {
		return exit.Failure{Err: fmt.Errorf("the saved context cannot be used: %w", err)}
	}
	r.api, r.key = cmp.Or(r.api, from.API, defaultAPI), cmp.Or(r.key, from.Key, keySet)
	if spool := f.Lookup("spool"); spool != nil && !spool.Changed {
		r.spool = cmp.Or(spoolSet, from.Spool, r.spool)
	}
	return nil
}

// savedSettings returns those settings of the selected context that apply to this command.
func (r *remote) savedSettings() (savedContext, error) {
	all, err := readContexts()
	if r.api != "" { // Ignore err, because a command with its own address needs no context.
		current := all.Contexts[all.Current]
		switch {
		case !current.lists(r.addresses()):
			return savedContext{}, nil
		case r.key != "": // The command has its own API key, so use only the saved CA, not the saved key and spool.
			return savedContext{CA: current.CA}, nil
		}
		return current, nil
	}
	if name := cmp.Or(r.context, all.Current); err == nil && name != "" {
		return all.named(name)
	}
	return savedContext{}, err
}

// lists reports whether the context contains every one of the given addresses.
func (s savedContext) lists(addresses []string) bool {
	bare := func(address string) string { return strings.TrimSuffix(strings.TrimRight(address, "/"), "/v1") }
	known := splitAddresses(s.API)
	return !slices.ContainsFunc(addresses, func(address string) bool {
		return !slices.ContainsFunc(known, func(k string) bool { return bare(k) == bare(address) })
	})
}

func contextCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "context",
		Short: "Save the addresses and API keys of clusters and switch between them",
		Long: `Save the addresses and API keys of clusters and switch between them. Commands use the
current context unless --context names another, or --api or SPOOLER_API names an address
that it does not list. Contexts are stored in a file that only you can read.`,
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
	)
	c := &cobra.Command{
		Use:     "set NAME --api ADDRESS",
		Short:   "Create or replace a context",
		Example: `  spoolraft context set test --api http://n1.test:8080,http://n2.test:8080 --key-file test.key`,
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if given.API == "" {
				return exit.Usagef("a context needs a name and an address: context set NAME --api ADDRESS")
			}
			if c.Flags().Changed("key-file") {
				key, err := readSecret(c.InOrStdin(), "key-file", keyFile)
				if err != nil {
					return err
				}
				given.Key = key
			}
			r := remote{api: given.API, key: cmp.Or(given.Key, "none"), timeout: completionTime}
			if _, err := r.clientOf(r.addresses()); err != nil {
				return err
			}
			if caFile != "" {
				ca, err := certs.ReadTrusted(caFile)
				if err != nil {
					return exit.Usagef("--ca: %v", err)
				}
				given.CA = string(ca)
			}
			all, err := readContexts()
			if err != nil {
				return err
			}
			all.Contexts[args[0]] = given
			return all.write()
		},
	}
	f := c.Flags()
	f.StringVar(&given.API, "api", "", "API address; separate several nodes with commas for failover")
	f.StringVar(&given.Key, "key", "", "API key to save; prefer --key-file, which keeps it out of the process list (default: each command reads SPOOLER_KEY)")
	f.StringVar(&keyFile, "key-file", "", "`file` with the API key to save, or - for standard input")
	c.MarkFlagsMutuallyExclusive("key", "key-file")
	f.StringVar(&caFile, "ca", "", "`file` with the CA certificates to trust; the context keeps a copy (default: the system's CAs)")
	f.StringVar(&given.Spool, "spool", "", "spool (namespace) to use (default: default)")
	return c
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
		Use:     "use NAME",
		Short:   "Set the current context",
		Example: `  spoolraft context use test`,
		Args:    cobra.ExactArgs(1),
		RunE:    withContext(func(all *savedContexts, name string) { all.Current = name }),
	}
}

func contextListCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the contexts, without their keys",
		Example: `  spoolraft context list`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := readContexts()
			if err != nil {
				return err
			}
			rows := [][]string{{"CURRENT", "NAME", "SPOOL", "API"}}
			for _, name := range slices.Sorted(maps.Keys(all.Contexts)) {
				mark := ""
				if name == all.Current {
					mark = "*"
				}
				rows = append(rows, []string{mark, name, cmp.Or(all.Contexts[name].Spool, "default"), all.Contexts[name].API})
			}
			return table(c.OutOrStdout(), rows)
		},
	}
}

func contextDeleteCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a context",
		Example: `  spoolraft context delete test`,
		Args:    cobra.ExactArgs(1),
		RunE: withContext(func(all *savedContexts, name string) {
			delete(all.Contexts, name)
			if all.Current == name {
				all.Current = ""
			}
		}),
	}
}
