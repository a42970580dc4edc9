package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/parallel"
)

const pageSize = 1000

// Spool is a spool's quotas, with its contents by name.
type Spool struct {
	client.Spool
	MaySend bool // whether the plan may store schedules, which needs the scope send

	queues    map[string]client.QueueCounts
	topics    map[string]client.Topic
	schedules map[string]client.Schedule
	channels  channels
	senders   map[Object][]string // the topics and running schedules that send to a queue or topic, even a missing one
}

// ReadSpool reads the contents of the client's spool.
func ReadSpool(ctx context.Context, api *client.Client, quotas client.Spool) (*Spool, error) {
	return readSpool(ctx, api, quotas, api.Schedules)
}

func readSpool(ctx context.Context, api *client.Client, quotas client.Spool, listSchedules lister[client.Schedule]) (*Spool, error) {
	queues, err := listAll(ctx, api.QueuesCounts)
	if err != nil {
		return nil, err
	}
	schedules, err := listAll(ctx, listSchedules)
	if err != nil {
		return nil, err
	}
	topics, err := listAll(ctx, api.Topics)
	if err != nil {
		return nil, err
	}
	err = parallel.Read(len(topics), func(i int) (err error) { // A listing has no subscriptions.
		topics[i], err = api.Topic(ctx, topics[i].Name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &Spool{
		channels:  channels{hidden: true},
		senders:   sendersByTarget(topics, schedules),
		Spool:     quotas,
		queues:    byName(queues, func(q client.QueueCounts) string { return q.Name }),
		topics:    byName(topics, func(t client.Topic) string { return t.Name }),
		schedules: byName(schedules, func(s client.Schedule) string { return s.Name }),
	}, nil
}

// Emptied returns a spool that has the same quotas and no contents.
func (s *Spool) Emptied() *Spool { return &Spool{Spool: s.Spool, MaySend: s.MaySend} }

// ReadChannels lets a plan name the channels that it breaks, if the API key may list them.
func (s *Spool) ReadChannels(ctx context.Context, api *client.Client) (err error) {
	s.channels, err = readChannels(ctx, api, s.Name)
	return err
}

func sendersByTarget(topics []client.Topic, schedules []client.Schedule) map[Object][]string {
	senders := map[Object][]string{}
	for _, t := range topics {
		for _, s := range t.Subscriptions {
			target := Object{kindQueue, s.Queue}
			senders[target] = append(senders[target], "the topic "+t.Name)
		}
	}
	running := map[Object][]string{}
	for _, s := range schedules {
		if s.State != schedulePaused && !s.Ended {
			target := targetOf(s.ScheduleSettings)
			running[target] = append(running[target], "the schedule "+s.Name)
		}
	}
	for target, names := range running {
		if len(names) > maxNamedSchedules {
			names = []string{fmt.Sprintf("each of %d schedules", len(names))}
		}
		senders[target] = append(senders[target], names...)
	}
	return senders
}

// sendersOfNew returns everything that is waiting to send to a queue or topic which does not exist yet.
func (s *Spool) sendersOfNew(target Object) []string {
	senders := slices.Clone(s.senders[target])
	for _, name := range s.channels.sendingTo(target) {
		senders = append(senders, "the channel "+name)
	}
	return senders
}

// sorted returns the objects in the order of their names.
func sorted[T any](named map[string]T) (all []T) {
	for _, name := range slices.Sorted(maps.Keys(named)) {
		all = append(all, named[name])
	}
	return all
}

// lister returns one page of a listing.
type lister[T any] func(context.Context, client.List) (client.Page[T], error)

func listAll[T any](ctx context.Context, list lister[T]) (all []T, _ error) {
	for after := ""; ; {
		page, err := list(ctx, client.List{Limit: pageSize, After: after})
		if all, after = append(all, page.Items...), page.Next; err != nil || after == "" {
			return all, err
		}
	}
}

func byName[T any](items []T, name func(T) string) map[string]T {
	named := make(map[string]T, len(items))
	for _, item := range items {
		named[name(item)] = item
	}
	return named
}
