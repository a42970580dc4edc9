package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/zones"
)

func scheduleCommand() *cobra.Command {
	c := &cobra.Command{
		Use:        "schedule",
		Short:      "Manage schedules, which send a message at recurring times",
		GroupID:    groupQueues,
		SuggestFor: []string{"cron", "recurring", "periodic"},
		Args:       cobra.NoArgs,
		RunE:       func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft schedule put nightly --cron '30 2 * * *' --time-zone Europe/Berlin --queue reports
  spoolraft schedule list`,
	}
	c.AddCommand(schedulePutCommand(), scheduleListCommand(), scheduleDeleteCommand(),
		scheduleActionCommand("get", "Show a schedule with its last and next ticks", (*client.Client).Schedule),
		scheduleActionCommand("pause", "Stop a schedule until it is resumed", (*client.Client).PauseSchedule),
		scheduleActionCommand("resume", "Continue a schedule, without the ticks during its pause", (*client.Client).ResumeSchedule))
	return c
}

func schedulePutCommand() *cobra.Command {
	var (
		r                remote
		s                client.ScheduleSettings
		m                client.Message
		file, start, end string
		attributes       []string
		every, delay     term.Seconds
		replace          bool
	)
	c := &cobra.Command{
		Use:        "put SCHEDULE [PAYLOAD]",
		Short:      "Create or change a schedule",
		SuggestFor: []string{"create", "add", "update"},
		Long: `Create or change a schedule, and show its next three ticks. The cluster stores one message
for each tick. An existing schedule keeps its pause, and without --replace also its omitted
options and payload.

The payload is the argument or a file. To read it from standard input, give - as either.
See docs/guides/recurring-jobs.md.`,
		Example: `  spoolraft schedule put nightly --cron '30 2 * * *' --time-zone Europe/Berlin --queue reports 'sales'
  spoolraft schedule put poll --every 10s --topic feeds --missed all`,
		Args: cobra.RangeArgs(1, 2),
	}
	f := c.Flags()
	f.StringVar(&s.Cron, "cron", "", "cron `expression` with five fields, in quotes, or a name such as @daily")
	f.StringVar(&s.TimeZone, "time-zone", "", "IANA time `zone` of --cron (default UTC)")
	f.Var(&every, "every", "interval, which counts from --start, or else from the Unix epoch")
	f.StringVar(&start, "start", "", "`time` before which it does not tick, with an offset, such as 2027-03-01T09:00:00+01:00")
	f.StringVar(&end, "end", "", "`time` from which it no longer ticks, with an offset")
	f.StringVar(&s.Missed, "missed", "", "which ticks to send if they are more than a minute late: latest, all or skip (default latest)")
	f.StringVar(&s.Queue, "queue", "", "queue to send to")
	f.StringVar(&s.Topic, "topic", "", "topic to publish to")
	f.StringVarP(&file, "file", "f", "", "file with the payload; - is standard input")
	f.Var(&delay, "delay", "time before each message becomes visible")
	f.IntVar(&s.Priority, "priority", 0, priorityUsage)
	f.StringVarP(&m.Group, "group", "g", "", "ordered group; a failed run blocks the later ones unless the queue has a dead-letter queue")
	f.StringVarP(&m.Tenant, "tenant", "t", "", "tenant of the messages; with the queue's --tenant-concurrency 1, runs do not overlap")
	f.StringArrayVarP(&attributes, "attribute", "a", nil, "attribute to deliver with the payload, as `NAME=VALUE`; repeat the flag for up to 30")
	f.BoolVar(&replace, "replace", false, "give the omitted options and payload of an existing schedule their defaults")
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) (err error) {
		switch {
		case (s.Cron == "") == (every == 0):
			return exit.Usagef("give either --cron, or --every with at least 1s")
		case (s.Queue == "") == (s.Topic == ""):
			return exit.Usagef("give either --queue or --topic")
		}
		if err := setMetadata(&m, attributes); err != nil {
			return err
		}
		if s.StartAt, err = scheduleTime("start", start); err != nil {
			return err
		}
		if s.EndAt, err = scheduleTime("end", end); err != nil {
			return err
		}
		var hasPayload bool
		if s.Payload, hasPayload, err = optionalPayload(c, args[1:], file); err != nil {
			return err
		}
		s.EverySeconds, s.DelaySeconds, s.Attributes, s.Group, s.Tenant = every.Whole(), delay.Whole(), m.Attributes, m.Group, m.Tenant
		body, _ := json.Marshal(s) // All of its types encode.
		if _, err := httpapi.ParseSchedule(string(body)); err != nil {
			return exit.Usagef("nothing was changed: %s", term.InFlagWords(err.Error()))
		}
		if !replace {
			was, err := api.Schedule(c.Context(), args[0])
			if err != nil && !errors.Is(err, client.ScheduleNotFound) {
				return err
			}
			s = keepOmittedOfSchedule(f, s, was.ScheduleSettings)
			if !hasPayload {
				s.Payload = was.Payload
			}
		}
		s.Replace = true // It has all that is to stay.
		stored, err := api.PutSchedule(c.Context(), args[0], s)
		return r.printSchedule(c, stored, err)
	})
}

// scheduleTime parses the value of --start or --end. An empty one stands for none.
func scheduleTime(flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, exit.Usagef("nothing was changed: --%s must be an RFC 3339 time with an offset, such as 2027-03-01T09:00:00+01:00", flag)
	}
	return at, nil
}

func keepOmittedOfSchedule(f *pflag.FlagSet, s, was client.ScheduleSettings) client.ScheduleSettings {
	if s.Cron != "" {
		keep(f, "time-zone", &s.TimeZone, was.TimeZone)
	}
	keep(f, "group", &s.Group, was.Group)
	keep(f, "tenant", &s.Tenant, was.Tenant)
	keep(f, "start", &s.StartAt, was.StartAt)
	keep(f, "end", &s.EndAt, was.EndAt)
	keep(f, "missed", &s.Missed, was.Missed)
	keep(f, "delay", &s.DelaySeconds, was.DelaySeconds)
	keep(f, "priority", &s.Priority, was.Priority)
	keep(f, "attribute", &s.Attributes, was.Attributes)
	return s
}

func scheduleActionCommand(verb, short string, act func(*client.Client, context.Context, string) (client.Schedule, error)) *cobra.Command {
	var r remote
	c := &cobra.Command{Use: verb + " SCHEDULE", Short: short, Example: "  spoolraft schedule " + verb + " nightly", Args: cobra.ExactArgs(1)}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		s, err := act(api, c.Context(), args[0])
		return r.printSchedule(c, s, err)
	})
}

func scheduleDeleteCommand() *cobra.Command {
	var (
		r        remote
		question confirmation
		tenant   string
	)
	c := &cobra.Command{
		Use:   "delete [SCHEDULE]",
		Short: "Delete a schedule, and keep the messages that it has sent",
		Example: `  spoolraft schedule delete nightly
  spoolraft schedule delete --tenant acme`,
		Args: cobra.MaximumNArgs(1),
	}
	c.Flags().StringVarP(&tenant, "tenant", "t", "", "delete all schedules of this tenant instead")
	question.add(c, &r, usageOfQuestion)
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if (len(args) == 1) == (tenant != "") {
			return exit.Usagef("give either a schedule, or --tenant with a name")
		}
		if len(args) == 1 {
			if err := question.confirm("this deletes the schedule " + args[0]); err != nil {
				return err
			}
			return api.DeleteSchedule(c.Context(), args[0])
		}
		if err := question.confirm("this deletes all schedules of the tenant " + tenant); err != nil {
			return err
		}
		deleted, err := deleteSchedulesOf(c.Context(), api, tenant)
		term.Notef(c.ErrOrStderr(), "schedules deleted for the tenant %s: %d", tenant, deleted)
		return err
	})
}

// deleteSchedulesOf returns once the tenant has no schedule left.
func deleteSchedulesOf(ctx context.Context, api *client.Client, tenant string) (deleted int, err error) {
	for {
		page, err := api.FindSchedules(ctx, client.ScheduleFilter{Tenant: tenant}, client.List{})
		if err != nil || len(page.Items) == 0 {
			return deleted, err
		}
		for _, s := range page.Items {
			if err := api.DeleteSchedule(ctx, s.Name); err != nil && !errors.Is(err, client.ScheduleNotFound) {
				return deleted, err
			}
			deleted++
		}
	}
}

func scheduleListCommand() *cobra.Command {
	var (
		r      remote
		l      listFlags
		filter client.ScheduleFilter
	)
	c := &cobra.Command{Use: "list", Short: "List schedules", Example: `  spoolraft schedule list
  spoolraft schedule list --tenant acme`, Args: cobra.NoArgs}
	l.add(c.Flags(), false)
	c.Flags().StringVar(&filter.Prefix, "prefix", "", "only names that begin with this text")
	c.Flags().StringVarP(&filter.Tenant, "tenant", "t", "", "only the schedules of this tenant")
	return r.command(c, func(c *cobra.Command, api *client.Client, _ []string) error {
		page, err := schedules(c.Context(), api, filter, l.List)
		if err != nil || r.json {
			return r.printResponse(c, err)
		}
		rows := [][]string{{"NAME", "WHEN", "TARGET", "LAST TICK", "NEXT TICK", "STATE"}}
		for _, s := range page.Items {
			next := "-"
			if len(s.NextTicks) > 0 {
				next = tickText(s.NextTicks[0], "")
			}
			when, target, state := describeSchedule(s)
			rows = append(rows, []string{s.Name, when, target, tickText(s.LastTick, ""), next, state})
		}
		more(c.ErrOrStderr(), page.Next)
		return table(c.OutOrStdout(), rows)
	})
}

func schedules(ctx context.Context, api *client.Client, filter client.ScheduleFilter, l client.List) (client.Page[client.Schedule], error) {
	if filter == (client.ScheduleFilter{}) {
		return api.Schedules(ctx, l)
	}
	return api.FindSchedules(ctx, filter, l)
}

func (r *remote) printSchedule(c *cobra.Command, s client.Schedule, err error) error {
	if err != nil || r.json {
		return r.printResponse(c, err)
	}
	when, target, state := describeSchedule(s)
	rows := [][]string{{"Name", s.Name}, {"State", state}, {"When", when}, {"Missed", s.Missed}, {"Target", target}}
	for _, row := range [][]string{{"Payload", cell(string(s.Payload))}, {"Group", s.Group}, {"Tenant", s.Tenant}, {"Priority", priority(s.Priority)}} {
		if row[1] != "" {
			rows = append(rows, row)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Attributes)) {
		rows = append(rows, []string{"Attribute", cell(name + "=" + s.Attributes[name])})
	}
	if s.DelaySeconds > 0 {
		rows = append(rows, []string{"Delay", term.Span(s.DelaySeconds)})
	}
	if !s.StartAt.IsZero() {
		rows = append(rows, []string{"Start", tickText(s.StartAt, s.TimeZone)})
	}
	if !s.EndAt.IsZero() {
		rows = append(rows, []string{"End", tickText(s.EndAt, s.TimeZone)})
	}
	if s.DroppedTicks > 0 {
		rows = append(rows, []string{"Dropped ticks", fmt.Sprint(s.DroppedTicks)})
	}
	rows = append(rows, []string{"Last tick", tickText(s.LastTick, s.TimeZone)})
	label := "Next ticks"
	for _, tick := range s.NextTicks {
		rows, label = append(rows, []string{label, tickText(tick, s.TimeZone)}), ""
	}
	return table(c.OutOrStdout(), rows)
}

func describeSchedule(s client.Schedule) (when, target, state string) {
	when, target, state = s.Cron+" in "+s.TimeZone, "queue "+s.Queue, s.State
	if s.Cron == "" {
		when = "every " + term.Span(s.EverySeconds)
	}
	if s.Topic != "" {
		target = "topic " + s.Topic
	}
	if s.Ended {
		state = "ended"
	}
	if s.Reason != "" {
		state += ": " + s.Reason
	}
	return when, target, state
}

// tickText returns a tick in UTC, and also in the given zone if that is another one.
func tickText(tick time.Time, zone string) string {
	if tick.IsZero() {
		return "-"
	}
	text := tick.UTC().Format(time.RFC3339)
	if in, err := zones.Current().Load(zone); err == nil && in != time.UTC {
		text += tick.In(in).Format(" (Mon 2006-01-02 15:04 MST)")
	}
	return text
}
