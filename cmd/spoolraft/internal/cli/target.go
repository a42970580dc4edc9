package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/internal/nearmiss"
)

// This file decides which cluster, spool and API key a command uses.

// settle fills in the connection settings that were not given as flags.
func (r *remote) settle(f *pflag.FlagSet) error {
	spool := f.Lookup("spool")
	return r.resolve(spool != nil && !spool.Changed)
}

// resolve takes what is missing from the context named by --context, or else from the environment, or else from the
// current context.
func (r *remote) resolve(needsSpool bool) error {
	isChosen := r.context != ""
	if isChosen && r.api != "" {
		return exit.Usagef("use --context or --api, not both")
	}
	var env environment
	api := env.get("SPOOLER_API", r.api == "" && !isChosen)
	spool := env.get("SPOOLER_SPOOL", needsSpool && !isChosen)
	r.api = cmp.Or(r.api, api)
	saved, err := r.savedSettings()
	if err != nil {
		return err
	}
	key := env.get("SPOOLER_KEY", r.key == "" && (!isChosen || saved.Key == ""))
	if env.mistake != nil {
		return exit.Usagef("nothing was changed: %v", env.mistake)
	}
	if err := r.answer.trust(saved.CA); err != nil {
		return exit.Failure{Err: fmt.Errorf("the saved context cannot be used: %w", err)}
	}
	r.api = cmp.Or(r.api, saved.API, defaultAPI)
	r.key = cmp.Or(r.key, key, saved.Key)
	if needsSpool {
		r.spool = cmp.Or(spool, saved.Spool, r.spool)
	}
	return nil
}

// environment reads variables, and keeps the first near miss of one that the command would have used.
type environment struct{ mistake error }

func (e *environment) get(name string, applies bool) string {
	if !applies {
		return ""
	}
	value, err := nearmiss.Getenv(name)
	e.mistake = cmp.Or(e.mistake, err)
	return value
}

// savedSettings returns those settings of the selected context that apply to this command, and sets contextInUse.
// One address in common shows that the command means the context's cluster. The API key and the CA go only to its own addresses.
func (r *remote) savedSettings() (savedContext, error) {
	all, err := readContexts()
	name := cmp.Or(r.context, all.Current)
	if r.api == "" {
		if err != nil || name == "" {
			return savedContext{}, err
		}
		r.contextInUse = name
		return all.named(name)
	}
	current := all.Contexts[name] // A command with its own address works even if the contexts cannot be read.
	if !slices.ContainsFunc(r.addresses(), current.lists) {
		return savedContext{}, nil
	}
	r.contextInUse = name
	if !current.listsAll(r.addresses()) {
		return savedContext{Spool: current.Spool}, nil
	}
	return current, nil
}

func (s savedContext) lists(address string) bool {
	bare := func(address string) string {
		address = strings.Replace(strings.ToLower(address), "//localhost:", "//127.0.0.1:", 1)
		return strings.TrimSuffix(strings.TrimRight(address, "/"), "/v1")
	}
	return s.API != "" && slices.ContainsFunc(splitAddresses(s.API), func(known string) bool { return bare(known) == bare(address) })
}

func (s savedContext) listsAll(addresses []string) bool {
	return !slices.ContainsFunc(addresses, func(address string) bool { return !s.lists(address) })
}
