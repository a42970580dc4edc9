package apply

import (
	"context"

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
}

// ReadSpool reads the contents of the client's spool.
func ReadSpool(ctx context.Context, api *client.Client, quotas client.Spool) (*Spool, error) {
	queues, err := listAll(ctx, api.QueuesCounts)
	if err != nil {
		return nil, err
	}
	schedules, err := listAll(ctx, api.Schedules)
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
		Spool:     quotas,
		queues:    byName(queues, func(q client.QueueCounts) string { return q.Name }),
		topics:    byName(topics, func(t client.Topic) string { return t.Name }),
		schedules: byName(schedules, func(s client.Schedule) string { return s.Name }),
	}, nil
}

func listAll[T any](ctx context.Context, list func(context.Context, client.List) (client.Page[T], error)) (all []T, _ error) {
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
