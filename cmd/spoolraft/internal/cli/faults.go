package cli

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/httpapi/faults"
)

func faultsCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "faults",
		Short:   "Inject faults to test how producers and workers retry",
		GroupID: groupServer,
		Long: `Inject faults to test how producers and workers retry. faults test does the whole job
for a producer, and faults test-consumer for a consumer. The other commands need a server
that was started with --faults. See docs/guides/testing-retries.md.

Each of them covers all addresses in --api, and warns of a node that it cannot reach.
A node keeps its rules and their counters across restarts.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft faults test --sent orders.txt -- ./producer
  spoolraft dev --faults
  spoolraft faults add drop --operation send --probability 0.3
  spoolraft faults list
  spoolraft faults check orders --sent orders.txt`,
	}
	c.AddCommand(faultsTestCommand(), faultsTestConsumerCommand(), faultsAddCommand(), faultsListCommand(), faultsClearCommand(), faultsCheckCommand())
	return c
}

func faultsAddCommand() *cobra.Command {
	var (
		r     remote
		rule  client.FaultRule
		delay time.Duration
		shut  time.Duration
		seed  uint32
	)
	const flagProbability, flagCount, flagSeed, flagDelay, flagFor = "probability", "count", "seed", "delay", "for"
	c := &cobra.Command{
		Use:   "add FAULT",
		Short: "Add a rule that makes matching requests fail",
		Long: `Add a rule that makes matching requests fail. Rules are evaluated in order. After a delay
the next rule is evaluated; every other fault ends the request.

  drop    execute the request, then reset the connection without a response
  cut     execute the request, then close the connection in the middle of the response
  reset   reset the connection without executing the request
  refuse  reset the connection and close the node's port for --for; once unless --count is set
  402     respond like a suspended spool
  409     respond with dedup_in_flight to a send that has a deduplication key
  429     respond like a rate limit, except over SQS
  500     respond that the outcome is unknown
  502     respond like a proxy that lost its connection to the server
  503     respond like a cluster without a leader
  504     respond like a proxy that timed out
  507     respond to a send like a full spool
  delay   delay the request or its response by --delay

--when chooses whether the fault occurs before or after the request is executed. The
default is after for drop, cut, 500, 502 and 504, and before for the others. The other
status codes cannot occur after, because they promise that nothing changed.

A real cluster reports 500 and 503 in the items of a batch, inside a response with the
status 200. Add --per-item for that. Without it, the whole request fails.

With several addresses, each node gets the rule and counts for itself. A refuse rule
goes only to the first node, so that clients can fail over to the others.

To test a worker, use --operation receives and --operation settlements. They match
single and batch requests.`,
		Example: `  spoolraft faults add drop --operation send --probability 0.3
  spoolraft faults add drop --operation receives --probability 0.2
  spoolraft faults add drop --operation settlements --first-of-key 1
  spoolraft faults add drop --first-of-key 2
  spoolraft faults add 503 --operation send --queue orders --count 2
  spoolraft faults add refuse --for 10s --operation send
  spoolraft faults add delay --delay 3s --when after --seed 7 --probability 0.1`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	f.StringVar(&rule.When, "when", "", "inject the fault before or after the request is executed")
	f.StringVar(&rule.Operation, "operation", "", "only this operation, such as send, receive, ack or ack_and_send, or the set receives or settlements (default: all)")
	f.StringVar(&rule.Queue, "queue", "", "only requests that name this queue")
	f.StringVar(&rule.Topic, "topic", "", "only requests that name this topic")
	f.DurationVar(&delay, flagDelay, 0, "length of a delay fault, such as 250ms or 3s")
	f.DurationVar(&shut, flagFor, 0, "how long a refuse fault closes the node's port, up to 1m")
	f.Float64Var(&rule.Probability, flagProbability, 1, "fraction of the matching requests that fail")
	f.Uint64VarP(&rule.Count, flagCount, "n", 0, "maximum number of faults that each node injects (default: unlimited, or 1 for refuse)")
	f.Uint64Var(&rule.FirstOfKey, "first-of-key", 0, "only the first N attempts with each deduplication key, call, receive key or lease")
	f.BoolVar(&rule.PerItem, "per-item", false, "make a 500 or 503 fail the items of a batch, as a real cluster does")
	f.Uint32Var(&seed, flagSeed, 0, "random seed; the same seed selects the same requests (default: random)")
	c.ValidArgsFunction = oneOf(faults.Names())
	return r.command(c, func(c *cobra.Command, _ *client.Client, args []string) error {
		switch {
		case !(rule.Probability > 0 && rule.Probability <= 1):
			return exit.Usagef("--probability must be above 0 and at most 1")
		case f.Changed(flagCount) && rule.Count == 0:
			return exit.Usagef("--count must be at least 1")
		case f.Changed(flagDelay) != (args[0] == "delay"):
			return exit.Usagef("the delay fault needs --delay, and no other fault accepts it")
		case f.Changed(flagFor) != (args[0] == "refuse"):
			return exit.Usagef("the refuse fault needs --for, and no other fault accepts it")
		case f.Changed(flagDelay) && !wholeMillis(delay):
			return exit.Usagef("--delay must be whole milliseconds, like 250ms or 3s")
		case f.Changed(flagFor) && !wholeMillis(shut):
			return exit.Usagef("--for must be whole milliseconds, like 250ms or 10s")
		}
		rule.Fault, rule.Spool, rule.DelayMs, rule.ForMs = args[0], r.spool, delay.Milliseconds(), shut.Milliseconds()
		if f.Changed(flagSeed) {
			rule.Seed = &seed
		}
		set, err := r.faultSet(c.Context(), c.ErrOrStderr(), "it does not get the rule")
		if err != nil {
			return err
		}
		nodes := set.nodes
		if rule.Fault == "refuse" && len(nodes) > 1 {
			nodes = nodes[:1]
			term.Notef(c.ErrOrStderr(), "the rule closes only the port of %s, so that clients can fail over; to close another, list its address first", nodes[0].address)
		}
		added, err := set.add(c.Context(), rule, nodes)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		shared := &sharedRule{FaultRule: added}
		for _, n := range nodes {
			shared.include(added, n.address)
		}
		return printFaults(c, shared)
	})
}

func wholeMillis(d time.Duration) bool { return d > 0 && d%time.Millisecond == 0 }

func faultsListCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "list",
		Short: "List the fault rules and their counters",
		Long: `List the fault rules and their counters, summed over all addresses. MATCHED counts the
requests that matched a rule, and INJECTED those that it made fail. HIDDEN counts the
injected faults that concealed a success: repeating such a send without a deduplication
key stores the message twice.`,
		Example: `  spoolraft faults list`,
		Args:    cobra.NoArgs,
	}
	return r.spoolless(c, func(c *cobra.Command, _ *client.Client, _ []string) error {
		set, err := r.faultSet(c.Context(), c.ErrOrStderr(), "its rules and counts are missing")
		if err != nil {
			return err
		}
		if len(r.addresses()) == 1 {
			if err := set.nodes[0].refresh(c.Context()); err != nil || r.json {
				return r.printResponse(c, explainNoFaults(err))
			}
		}
		if r.json {
			return term.PrintJSON(c.OutOrStdout(), listingOf(set))
		}
		rules := set.rules()
		for _, rule := range rules {
			if len(rule.Nodes) < len(set.nodes) {
				term.Notef(c.ErrOrStderr(), "rule %s (%s) applies only at %s", rule.ID, rule.Fault, strings.Join(rule.Nodes, ", "))
			}
		}
		return printFaults(c, rules...)
	})
}

// faultListing is the JSON output of "faults list" for several addresses. It extends a single node's response.
type faultListing struct {
	Items        []*sharedRule `json:"items"`
	PendingSends int           `json:"pendingSends"`
	Injector     string        `json:"injector"` // of the first node
	Skipped      []string      `json:"skipped,omitempty"`
}

func listingOf(set faultSet) faultListing {
	listing := faultListing{Items: set.rules(), Injector: set.nodes[0].state.Injector, Skipped: set.skipped}
	for _, n := range set.nodes {
		listing.PendingSends += n.state.PendingSends
	}
	return listing
}

func faultsClearCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "clear [ID...]",
		Short: "Remove the given fault rules, or all of them",
		Example: `  spoolraft faults clear
  spoolraft faults clear 2`,
		Args: cobra.ArbitraryArgs,
	}
	return r.spoolless(c, func(c *cobra.Command, _ *client.Client, ids []string) error {
		set, err := r.faultSet(c.Context(), c.ErrOrStderr(), "it keeps its rules: run this command again when it is back")
		if err != nil {
			return err
		}
		if len(ids) == 0 {
			return set.clear(c.Context())
		}
		for i, id := range ids {
			if err := set.remove(c.Context(), id); err != nil {
				return exit.AfterSome(err, i, "rules removed")
			}
		}
		return nil
	})
}

// explainNoFaults replaces a 404 with the explanation that the server needs --faults.
func explainNoFaults(err error) error {
	return reword(err, http.StatusNotFound, "", "Fault injection is disabled: the server was started without --faults.")
}

func printFaults(c *cobra.Command, rules ...*sharedRule) error {
	rows := [][]string{{
		"ID", "FAULT", "WHEN", "OPERATION", "SPOOL", "QUEUE", "PROBABILITY", "LEFT", "SEED", "MATCHED", "INJECTED", "HIDDEN",
	}}
	for _, f := range rules {
		fault, left := f.Fault, "-"
		if d := f.DelayMs + f.ForMs; d > 0 { // At most one of the two is set.
			fault += " " + (time.Duration(d) * time.Millisecond).String()
		}
		if f.PerItem {
			fault += " per item"
		}
		if f.Count > 0 || f.Ended {
			left = count(f.left)
		}
		rows = append(rows, []string{
			f.ID, fault, f.When, orAny(f.Operation), orAny(f.Spool), faultTarget(f.FaultRule),
			strconv.FormatFloat(f.Probability, 'g', -1, 64), left, seedOf(f.FaultRule), count(f.Matched), count(f.Injected), count(f.HiddenSuccesses),
		})
	}
	return table(c.OutOrStdout(), rows)
}

func orAny(s string) string {
	if s == "" {
		return "any"
	}
	return s
}

// faultTarget returns the queue or topic that a rule is restricted to.
func faultTarget(f client.FaultRule) string {
	if f.Topic != "" {
		return "topic:" + f.Topic
	}
	return orAny(f.Queue)
}
