package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func topicCommand() *cobra.Command {
	c := &cobra.Command{
		Use:        "topic",
		Short:      "Manage topics, which copy each message to the queues that subscribe",
		GroupID:    groupQueues,
		SuggestFor: []string{"exchange", "fanout"},
		Args:       cobra.NoArgs,
		RunE:       func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft topic create orders
  spoolraft topic subscribe orders billing
  spoolraft publish orders 'two lamps' --dedup-key order-1042`,
	}
	c.AddCommand(topicCreateCommand(), topicGetCommand(), topicUpdateCommand(), topicDeleteCommand(), topicListCommand(),
		topicSubscribeCommand(), topicUnsubscribeCommand(), topicMatchCommand())
	return c
}

// topicFlags holds the flags for a topic's settings.
type topicFlags struct {
	window       term.Seconds
	requireMatch bool
}

const flagRequireMatch = "require-match"

func (t *topicFlags) add(f *pflag.FlagSet) {
	f.Var(&t.window, flagWindow, "how long a deduplication key is remembered (0: publishes with a key are rejected)")
	f.BoolVar(&t.requireMatch, flagRequireMatch, false, "reject a publish that would reach no queue; --require-match=false turns this off")
}

// given returns the settings whose flags were given.
func (t *topicFlags) given(f *pflag.FlagSet) client.TopicSettings {
	return client.TopicSettings{
		DedupWindowSeconds: ifChanged(f, flagWindow, t.window.Whole()),
		RequireMatch:       ifChanged(f, flagRequireMatch, t.requireMatch),
	}
}

func topicCreateCommand() *cobra.Command {
	var (
		r remote
		s topicFlags
	)
	c := &cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic",
		Long: `Create a topic. The default deduplication window is 5m. The command also succeeds if the
topic exists with the same settings.`,
		Example: `  spoolraft topic create orders --dedup-window 1h --require-match`,
		Args:    cobra.ExactArgs(1),
	}
	s.add(c.Flags())
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		t, err := api.CreateTopic(c.Context(), args[0], s.given(c.Flags()))
		err = reword(err, http.StatusConflict, client.TopicExists,
			fmt.Sprintf("Topic %s exists with other settings and was not changed. To change them, run: spoolraft topic update %[1]s", args[0]))
		return r.printTopic(c, t, err)
	})
}

func topicGetCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{
		Use:   "get TOPIC",
		Short: "Show a topic and its subscriptions",
		Long: `Show a topic and its subscriptions. SKIPPED counts the publishes that a queue missed
because it was missing or draining.`,
		Example: `  spoolraft topic get orders`,
		Args:    cobra.ExactArgs(1),
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		t, err := api.Topic(c.Context(), args[0])
		return r.printTopic(c, t, err)
	})
}

func topicUpdateCommand() *cobra.Command {
	var (
		r     remote
		s     topicFlags
		guard lossGuard
		uid   string
	)
	c := &cobra.Command{
		Use:   "update TOPIC",
		Short: "Change the settings of a topic",
		Long: `Change the settings of a topic. Omitted settings keep their values. Changing
--dedup-window forgets all deduplication keys of the topic, and needs --force.`,
		Example: `  spoolraft topic update orders --require-match`,
		Args:    cobra.ExactArgs(1),
	}
	s.add(c.Flags())
	guard.add(c, &r)
	c.Flags().StringVar(&uid, "uid", "", "update the topic only if it has this UID, and not if it has been recreated")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		settings := s.given(c.Flags())
		if settings == (client.TopicSettings{}) {
			return exit.Usagef("nothing to change: give at least one setting")
		}
		if err := guard.checkUpdate("the topic "+args[0], func() (client.Losses, error) { return api.TopicLosses(c.Context(), args[0], settings) }); err != nil {
			return err
		}
		settings.Force = true
		t, err := api.UpdateTopic(c.Context(), args[0], uid, settings)
		return r.printTopic(c, t, err)
	})
}

func topicDeleteCommand() *cobra.Command {
	var (
		r     remote
		guard lossGuard
		uid   string
	)
	c := &cobra.Command{
		Use:   "delete TOPIC",
		Short: "Delete a topic",
		Long: `Delete a topic with its subscriptions and deduplication keys. Its copies stay in their queues.
A topic with a deduplication window needs --force.`,
		Example: `  spoolraft topic delete orders --force`,
		Args:    cobra.ExactArgs(1),
	}
	guard.add(c, &r)
	c.Flags().StringVar(&uid, "uid", "", "delete the topic only if it has this UID, which makes retries safe")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if err := guard.checkDeletion("the topic "+args[0], func() (client.Losses, error) { return api.TopicLosses(c.Context(), args[0], client.TopicSettings{}) }); err != nil {
			return err
		}
		return api.DeleteTopic(c.Context(), args[0], uid)
	})
}

func topicListCommand() *cobra.Command {
	var (
		r remote
		l listFlags
	)
	c := &cobra.Command{
		Use:     "list",
		Short:   "List topics",
		Example: `  spoolraft topic list --match '^order'`,
		Args:    cobra.NoArgs,
	}
	l.add(c.Flags(), true)
	return r.command(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		page, err := api.Topics(c.Context(), l.List)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		rows := [][]string{{"NAME", "SUBSCRIPTIONS", "WINDOW", "REQUIRE MATCH", "PUBLISHED", "UNROUTED"}}
		for _, t := range page.Items {
			rows = append(rows, []string{
				t.Name, count(t.SubscriptionCount), term.Span(t.Settings.DedupWindowSeconds), yesNo(t.Settings.RequireMatch),
				count(t.Stats.PublishedTotal), count(t.Stats.UnroutedTotal),
			})
		}
		more(c.ErrOrStderr(), page.Next)
		return table(c.OutOrStdout(), rows)
	})
}

func topicSubscribeCommand() *cobra.Command {
	var (
		r       remote
		o       client.SubscribeOptions
		filter  string
		replace bool
	)
	c := &cobra.Command{
		Use:   "subscribe TOPIC QUEUE",
		Short: "Copy a topic's later messages to a queue",
		Long: `Copy a topic's later messages to an existing queue. If the queue already subscribes, omitted
options keep their values, and --replace removes them instead.
See docs/reference/http-topics.md#filters for the syntax of filters.`,
		Example: `  spoolraft topic subscribe orders billing --filter '{"type": ["paid"]}'
  spoolraft topic subscribe orders review --filter '{"total": [{"numeric": [">=", 100]}]}' --filter-on payload`,
		Args: cobra.ExactArgs(2),
	}
	c.Flags().StringVar(&filter, "filter", "", "copy only the messages that match this `JSON` object")
	c.Flags().StringVar(&o.FilterOn, "filter-on", "", "what the filter examines: attributes or payload (default: attributes)")
	c.Flags().BoolVar(&o.SNSEnvelope, "sns-envelope", false, "deliver each copy to SQS consumers as an SNS notification")
	c.Flags().StringVar(&o.DeadLetterQueue, "dead-letter-queue", "", "`queue` that gets the copies while the subscribed one is missing or draining")
	c.Flags().BoolVar(&o.Unordered, "unordered", false, "store the copies without their group, so that they are delivered in parallel")
	c.Flags().BoolVar(&replace, "replace", false, "remove the omitted options of an existing subscription, such as its filter")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		switch {
		case filter == "" && o.FilterOn != "":
			return exit.Usagef("--filter-on requires --filter")
		case filter != "" && (!json.Valid([]byte(filter)) || !strings.HasPrefix(strings.TrimSpace(filter), "{")):
			// This also rejects null. jq prints null for a missing value, and the API would treat it as no filter.
			return exit.Usagef(`nothing was changed: --filter must be a JSON object in single quotes, such as '{"type": ["paid"]}'`)
		}
		o.Filter = json.RawMessage(filter)
		o.Replace = true // It will have all that is to stay.
		if !replace {
			before, err := api.Topic(c.Context(), args[0])
			if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusForbidden {
				return fmt.Errorf("%w To subscribe without reading the present options, add --replace", err)
			}
			if err != nil {
				return err
			}
			o = keepOmitted(c.Flags(), o, before, args[1])
		}
		s, err := api.Subscribe(c.Context(), args[0], args[1], o)
		for _, warning := range s.Warnings {
			term.Notef(c.ErrOrStderr(), "warning: %s", warning)
		}
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		return printSubscriptions(c.OutOrStdout(), s)
	})
}

// keepOmitted fills in the options without a flag from the queue's subscription, if the topic has one.
func keepOmitted(f *pflag.FlagSet, o client.SubscribeOptions, topic client.Topic, queue string) client.SubscribeOptions {
	i := slices.IndexFunc(topic.Subscriptions, func(s client.Subscription) bool { return s.Queue == queue })
	if i < 0 {
		return o
	}
	was := topic.Subscriptions[i]
	keep(f, "filter", &o.Filter, was.Filter)
	keep(f, "filter-on", &o.FilterOn, was.FilterOn)
	keep(f, "sns-envelope", &o.SNSEnvelope, was.SNSEnvelope)
	keep(f, "dead-letter-queue", &o.DeadLetterQueue, was.DeadLetterQueue)
	keep(f, "unordered", &o.Unordered, was.Unordered)
	return o
}

// keep restores a stored value unless its flag was given.
func keep[T any](f *pflag.FlagSet, flag string, to *T, stored T) {
	if !f.Changed(flag) {
		*to = stored
	}
}

func topicUnsubscribeCommand() *cobra.Command {
	var (
		r        remote
		question confirmation
	)
	c := &cobra.Command{
		Use:     "unsubscribe TOPIC QUEUE",
		Short:   "Stop copying a topic's messages to a queue, which keeps those that it has",
		Example: `  spoolraft topic unsubscribe orders billing`,
		Args:    cobra.ExactArgs(2),
	}
	question.add(c, &r, usageOfQuestion)
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if err := question.confirm("the queue " + args[1] + " will get no more messages from the topic " + args[0]); err != nil {
			return err
		}
		return api.Unsubscribe(c.Context(), args[0], args[1])
	})
}

func topicMatchCommand() *cobra.Command {
	var (
		r          remote
		m          client.Message
		file       string
		attributes []string
	)
	c := &cobra.Command{
		Use:   "match TOPIC [PAYLOAD]",
		Short: "Show which queues a message would reach and why, without publishing it",
		Example: `  spoolraft topic match orders --attribute type=paid --tenant acme
  spoolraft topic match orders --file order.json`,
		Args: cobra.RangeArgs(1, 2),
	}
	c.Flags().StringVarP(&file, "file", "f", "", "file with the payload; - is standard input")
	c.Flags().StringArrayVarP(&attributes, "attribute", "a", nil, "attribute of the message, as `NAME=VALUE`; repeat the flag for up to 32")
	c.Flags().StringVarP(&m.Tenant, "tenant", "t", "", "tenant of the message")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		err := setMetadata(&m, attributes)
		if err == nil {
			m.Payload, _, err = optionalPayload(c, args[1:], file)
		}
		if err != nil {
			return err
		}
		match, err := api.MatchTopic(c.Context(), args[0], m)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		rows := [][]string{{"QUEUE", "OUTCOME", "REASON"}}
		for _, s := range match.Subscriptions {
			rows = append(rows, []string{s.Queue, s.Outcome, cell(s.Reason)})
		}
		return table(c.OutOrStdout(), rows)
	})
}

func (r *remote) printTopic(c *cobra.Command, t client.Topic, err error) error {
	if err != nil || r.json {
		return r.printResponse(c, err)
	}
	err = table(c.OutOrStdout(), [][]string{
		{"Name", t.Name},
		{"UID", t.UID},
		{"Created", t.CreatedAt.Format(time.RFC3339)},
		{"Dedup window", term.Span(t.Settings.DedupWindowSeconds)},
		{"Require match", yesNo(t.Settings.RequireMatch)},
		{"Published", fmt.Sprintf("%d, of which %d reached no queue", t.Stats.PublishedTotal, t.Stats.UnroutedTotal)},
	})
	if err != nil || len(t.Subscriptions) == 0 {
		return err
	}
	fmt.Fprintln(c.OutOrStdout())
	return printSubscriptions(c.OutOrStdout(), t.Subscriptions...)
}

func printSubscriptions(w io.Writer, subscriptions ...client.Subscription) error {
	rows := [][]string{{"QUEUE", "STATE", "COPIED", "FILTERED", "SKIPPED", "FORMAT", "FILTER"}}
	deadLetters := [][]string{{"QUEUE", "DEAD-LETTER QUEUE", "DEAD-LETTERED"}}
	for _, s := range subscriptions {
		format, filter := "plain", "-"
		if s.SNSEnvelope {
			format = "sns"
		}
		if s.Unordered {
			format += ",unordered"
		}
		if s.DeadLetterQueue != "" {
			deadLetters = append(deadLetters, []string{s.Queue, s.DeadLetterQueue, count(s.DeadLetteredTotal)})
		}
		if len(s.Filter) > 0 {
			filter = s.FilterOn + " " + filterText(s.Filter)
		}
		rows = append(rows, []string{s.Queue, s.State, count(s.CopiedTotal), count(s.FilteredTotal), count(s.SkippedTotal), format, filter})
	}
	if err := table(w, rows); err != nil || len(deadLetters) == 1 {
		return err
	}
	fmt.Fprintln(w)
	return table(w, deadLetters)
}

// htmlEscapes restores the characters that a JSON encoder escapes for HTML. The first replacement maps an
// escaped backslash to itself, so that its second backslash is not mistaken for the start of an escape.
var htmlEscapes = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

// filterText returns a filter as readable JSON on one line.
func filterText(filter json.RawMessage) string {
	var line bytes.Buffer
	_ = json.Compact(&line, filter) // The filter was decoded from a response, so it is valid.
	return cell(htmlEscapes.Replace(line.String()))
}
