package cli

import (
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// completionTime bounds how long a shell waits for names.
const completionTime = term.Seconds(2 * time.Second)

// completes registers shell completion of the cluster's names, for the arguments in the command's usage line and for its flags.
func (r *remote) completes(c *cobra.Command) {
	for flag, what := range map[string]string{"spool": "SPOOL", "to": "QUEUE", "queue": "QUEUE", flagDeadLetters: "QUEUE", "topic": "TOPIC"} {
		_ = c.RegisterFlagCompletionFunc(flag, func(c *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
			return r.names(c, what, begun)
		}) // Registration fails if the command lacks the flag.
	}
	if c.ValidArgsFunction != nil {
		return
	}
	use := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(c.Use))[1:]
	c.ValidArgsFunction = func(c *cobra.Command, given []string, begun string) ([]string, cobra.ShellCompDirective) {
		what := ""
		if len(given) < len(use) {
			what = use[len(given)]
		} else if len(use) > 0 && strings.HasSuffix(use[len(use)-1], "...") {
			what = use[len(use)-1]
		}
		return r.names(c, strings.TrimSuffix(what, "..."), begun)
	}
}

// names returns the queue, topic, schedule or spool names that start with the given prefix. It returns none if
// the request fails.
func (r *remote) names(c *cobra.Command, what, begun string) (names []string, _ cobra.ShellCompDirective) {
	r.timeout = completionTime
	api, err := r.client(c.Flags())
	list := client.List{Match: "^" + regexp.QuoteMeta(begun), Limit: 1000}
	switch {
	case err != nil:
	case what == "QUEUE":
		page, _ := api.Queues(c.Context(), list)
		for _, q := range page.Items {
			names = append(names, q.Name)
		}
	case what == "TOPIC":
		page, _ := api.Topics(c.Context(), list)
		for _, t := range page.Items {
			names = append(names, t.Name)
		}
	case what == "SCHEDULE":
		page, _ := schedules(c.Context(), api, client.ScheduleFilter{Prefix: begun}, client.List{Limit: list.Limit})
		for _, s := range page.Items {
			names = append(names, s.Name)
		}
	case what == "SPOOL":
		page, _ := api.Spools(c.Context(), list)
		for _, s := range page.Items {
			names = append(names, s.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
