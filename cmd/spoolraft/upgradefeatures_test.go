package main

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
)

// features maps names to requests, each of which can be repeated.
type features map[string]func(*testing.T, *api.Client) error

// newFeatures need a later log version than that of the latest release. After a release, they move to releasedFeatures.
var newFeatures = features{
	"limited key": func(t *testing.T, c *api.Client) error {
		_, err := c.PutKey(t.Context(), api.Key{ID: api.KeyID("limited"), Name: "limited", Scopes: []string{"read"}, Queues: []string{"orders"}})
		return err
	},
	"result": func(t *testing.T, c *api.Client) error {
		ctx := t.Context()
		_, err := c.CreateQueue(ctx, "exports", api.Settings{ResultRetentionSeconds: new(3600)})
		if err != nil && !errors.Is(err, api.QueueExists) {
			return err
		}
		sent, unsent := c.Send(ctx, "exports", api.Message{})
		d, err := c.Receive(ctx, "exports", time.Second)
		if d == nil {
			return errors.Join(errors.New("no message has arrived"), unsent, err)
		}
		if err := c.AckWithResult(ctx, d.Lease, []byte("31 rows")); err != nil {
			return err
		}
		status, err := c.Wait(ctx, sent.Ref())
		if err != nil {
			return err
		}
		if text, err := status.Text(); text != "31 rows" {
			return errors.Join(errors.New("the result is "+text), err)
		}
		return nil
	},
}

// releasedFeatures must work in every mix of the latest release and the current build.
var releasedFeatures = features{
	"number of retries": func(t *testing.T, c *api.Client) error {
		_, err := c.UpdateQueue(t.Context(), "steps", api.Settings{MaxRetries: new(1001)})
		return err
	},
	"step with a secret": func(t *testing.T, c *api.Client) error {
		_, err := c.PutChannel(t.Context(), "secretive", []byte(`{"steps":[{"http":{"url":"http://127.0.0.1:9/","headers":{"Authorization":"${SPOOLRAFT_SECRET_A}"}}}]}`))
		return err
	},
	"channel that checks signatures": func(t *testing.T, c *api.Client) error {
		_, err := c.PutChannel(t.Context(), "signed", []byte(`{"steps": [{"enqueue": {"queue": "steps"}}], "signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_MISSING}"]}}`))
		return err
	},
	"job": func(t *testing.T, c *api.Client) error {
		_, err := c.OpenJob(t.Context(), "steps", api.Job{ID: "recover", Action: api.RecoverAll})
		return err
	},
	"end of a pause": func(t *testing.T, c *api.Client) error {
		_, err := c.UpdateQueue(t.Context(), "steps", api.Settings{Paused: new(false)})
		return err
	},
	"long lease": func(t *testing.T, c *api.Client) error {
		_, err := c.UpdateQueue(t.Context(), "leased", api.Settings{LeaseTimeoutSeconds: new(86_400)})
		return err
	},
	"channel that signs in to Kafka": func(t *testing.T, c *api.Client) error { // The secret is missing, so the channel never connects.
		_, err := c.PutChannel(t.Context(), "signed-in", []byte(`{"steps": [{"enqueue": {"queue": "steps"}}], "ingress": {"kafka": {"brokers": ["127.0.0.1:9092"], "topic": "t", "group": "g",
			"sasl": {"mechanism": "PLAIN", "username": "u", "password": "${SPOOLRAFT_SECRET_MISSING}"}}}}`))
		return err
	},
	"channel that forwards headers": func(t *testing.T, c *api.Client) error {
		_, err := c.PutChannel(t.Context(), "forwarding", []byte(`{"steps": [{"enqueue": {"queue": "steps"}}], "forward_headers": ["X-Tenant"]}`))
		return err
	},
	"retry backoff":       changes(api.Settings{RetryBackoff: &api.RetryBackoff{InitialSeconds: 1, MaxSeconds: 2}}),
	"dead-letter queue":   changes(api.Settings{DeadLetterQueue: new("dead")}),
	"unlimited retry":     changes(api.Settings{UnlimitedRetries: new(true)}),
	"message attribute":   sends(api.Message{Attributes: map[string]string{"tenant": "acme"}, Traceparent: someTrace}),
	"message group":       sends(api.Message{Group: "g"}),
	"redrive":             opens(api.Job{ID: "redrive", Action: api.MoveAll, ToOrigin: true}),
	"paced move":          opens(api.Job{ID: "paced", Action: api.MoveAll, To: "features", PerSecond: 10}),
	"restarted retention": opens(api.Job{ID: "restart", Action: api.RecoverAll, RestartRetention: true}),
	"lease length": func(t *testing.T, c *api.Client) error {
		_, err := c.ReceiveWith(t.Context(), "features", api.ReceiveOptions{LeaseFor: time.Hour})
		return err
	},
	"run of a group": func(t *testing.T, c *api.Client) error {
		_, err := c.ReceiveBatchWith(t.Context(), "features", 2, api.ReceiveOptions{PerGroup: 2})
		return err
	},
	"job for a range": func(t *testing.T, c *api.Client) error {
		sent, err := c.Send(t.Context(), "dead", api.Message{Key: "range"})
		if err != nil {
			return err
		}
		return opens(api.Job{ID: "range", Action: api.DiscardAll, FirstID: sent.ID, LastID: sent.ID})(t, c)
	},
	"dead-lettering at expiry": changes(api.Settings{DeadLetterQueue: new("dead"), DeadLetterExpired: new(true)}),
	"message tenant":           sends(api.Message{Tenant: "acme"}),
	"tenant limit":             changes(api.Settings{TenantConcurrency: new(1000)}),
	"job for a tenant":         opens(api.Job{ID: "tenant", Action: api.RecoverAll, Tenant: "acme"}),
	"topic": func(t *testing.T, c *api.Client) error {
		_, err := c.CreateTopic(t.Context(), "events", api.TopicSettings{})
		return err
	},
	"publish": func(t *testing.T, c *api.Client) error {
		if err := subscribes(api.SubscribeOptions{})(t, c); err != nil {
			return err
		}
		_, err := c.Publish(t.Context(), "events", api.Message{})
		return err
	},
	"subscription": subscribes(api.SubscribeOptions{}),
	"channel that publishes": func(t *testing.T, c *api.Client) error {
		_, err := c.PutChannel(t.Context(), "publishing", []byte(`{"steps": [{"publish": {"topic": "events"}}]}`))
		return err
	},
	"channel that names tenants": func(t *testing.T, c *api.Client) error {
		_, err := c.PutChannel(t.Context(), "fair", []byte(`{"steps": [{"enqueue": {"queue": "features", "tenant_from": "X-Account"}}]}`))
		return err
	},
	"schedule": func(t *testing.T, c *api.Client) error { // Its queue is missing, so it never sends.
		_, err := c.PutSchedule(t.Context(), "yearly", api.ScheduleSettings{Cron: "@yearly", Queue: "missing"})
		return err
	},
	"unordered subscription": subscribes(api.SubscribeOptions{Unordered: true}),
	"filter on the tenant":   subscribes(api.SubscribeOptions{Filter: []byte(`{"$tenant": ["acme"]}`)}),
	"listing of one tenant": func(t *testing.T, c *api.Client) error {
		_, err := c.Messages(t.Context(), "features", api.MessageList{Tenant: "acme"})
		return err
	},
	"coalescing queue": func(t *testing.T, c *api.Client) error {
		settings := api.Settings{Coalesce: new("throttle"), DeadLetterQueue: new("dead")}
		_, err := c.CreateQueue(t.Context(), "unique", settings)
		if errors.Is(err, api.QueueExists) {
			_, err = c.UpdateQueue(t.Context(), "unique", settings)
		}
		return err
	},
	"listing of a group": func(t *testing.T, c *api.Client) error {
		_, err := c.Messages(t.Context(), "features", api.MessageList{Group: "doc-7"})
		return err
	},
	"channel that names groups": func(t *testing.T, c *api.Client) error {
		_, err := c.PutChannel(t.Context(), "grouped", []byte(`{"steps": [{"enqueue": {"queue": "features", "group_from": "X-Document"}}]}`))
		return err
	},
	"last day of a month": func(t *testing.T, c *api.Client) error { // Its queue is missing, so it never sends.
		_, err := c.PutSchedule(t.Context(), "monthly", api.ScheduleSettings{Cron: "0 0 L * *", Queue: "missing"})
		return err
	},
	"delivery time":        sends(api.Message{DeliverAt: time.Now().AddDate(1, 0, 0)}),
	"priority":             sends(api.Message{Priority: 5}),
	"job that ends delays": opens(api.Job{ID: "now", Action: api.RecoverAll, State: "delayed"}),
	"batch with a priority and a time": func(t *testing.T, c *api.Client) error {
		_, err := c.SendBatch(t.Context(), "features", []api.Message{{Priority: 5}, {DeliverAt: time.Now().AddDate(1, 0, 0)}})
		return err
	},
	"schedule with a priority": func(t *testing.T, c *api.Client) error { // Its queue is missing, so it never sends.
		_, err := c.PutSchedule(t.Context(), "urgent", api.ScheduleSettings{Cron: "@yearly", Queue: "missing", Priority: 5})
		return err
	},
	"publish from a full spool": func(t *testing.T, c *api.Client) error {
		ctx, spool := t.Context(), rand.Text()
		if _, err := c.CreateSpool(ctx, spool, api.SpoolSettings{MaxMessages: new(int64(1))}); err != nil {
			return err
		}
		c, err := inSpool(c, spool)
		if err != nil {
			return err
		}
		if _, err := c.CreateTopic(ctx, "t", api.TopicSettings{}); err != nil {
			return err
		}
		for _, queue := range []string{"a", "b"} {
			_, notCreated := c.CreateQueue(ctx, queue, api.Settings{})
			if _, err := c.Subscribe(ctx, "t", queue, api.SubscribeOptions{}); err != nil {
				return errors.Join(notCreated, err)
			}
		}
		_, unsent := c.Send(ctx, "a", api.Message{})
		d, err := c.Receive(ctx, "a", time.Second)
		if d == nil {
			return errors.Join(errors.New("no message has arrived"), unsent, err)
		}
		_, err = c.AckAndPublish(ctx, d.Lease, "t", api.Message{})
		return err
	},
	"key that may peek": func(t *testing.T, c *api.Client) error {
		_, err := c.PutKey(t.Context(), api.Key{ID: api.KeyID("peeking"), Name: "peeking", Scopes: []string{"read", "peek"}})
		return err
	},
	"no retention":      changes(api.Settings{RetentionSeconds: new(0)}),
	"group of a tenant": sends(api.Message{Tenant: "acme", Group: "g"}),
	"batch with a group of a tenant": func(t *testing.T, c *api.Client) error {
		_, err := c.SendBatch(t.Context(), "features", []api.Message{{Tenant: "acme", Group: "g"}, {Tenant: "acme", Group: "g"}})
		return err
	},
	"channel that names tenants and groups": func(t *testing.T, c *api.Client) error {
		_, err := c.PutChannel(t.Context(), "both", []byte(`{"steps": [{"enqueue": {"queue": "features", "tenant_from": "X-Account", "group_from": "X-Document"}}]}`))
		return err
	},
	"schedule with a start": func(t *testing.T, c *api.Client) error { // Its queue is missing, so it never sends.
		_, err := c.PutSchedule(t.Context(), "later", api.ScheduleSettings{Cron: "@yearly", Queue: "missing", StartAt: time.Now().AddDate(1, 0, 0)})
		return err
	},
	"quota of schedules": func(t *testing.T, c *api.Client) error {
		_, err := c.UpdateSpool(t.Context(), "default", api.SpoolSettings{MaxSchedules: new(int64(1000))})
		return err
	},
	"schedule with a group of a tenant": func(t *testing.T, c *api.Client) error { // Its queue is missing, so it never sends.
		_, err := c.PutSchedule(t.Context(), "both", api.ScheduleSettings{Cron: "@yearly", Queue: "missing", Tenant: "acme", Group: "g"})
		return err
	},
}

func changes(s api.Settings) func(*testing.T, *api.Client) error {
	return func(t *testing.T, c *api.Client) error {
		_, err := c.UpdateQueue(t.Context(), "features", s)
		return err
	}
}

func sends(m api.Message) func(*testing.T, *api.Client) error {
	return func(t *testing.T, c *api.Client) error {
		_, err := c.Send(t.Context(), "features", m)
		return err
	}
}

func opens(j api.Job) func(*testing.T, *api.Client) error {
	return func(t *testing.T, c *api.Client) error {
		_, err := c.OpenJob(t.Context(), "dead", j)
		return err
	}
}

func subscribes(o api.SubscribeOptions) func(*testing.T, *api.Client) error {
	o.Replace = true // An earlier feature may have set other options.
	return func(t *testing.T, c *api.Client) error {
		_, _ = c.CreateTopic(t.Context(), "events", api.TopicSettings{})
		_, err := c.Subscribe(t.Context(), "events", "features", o)
		return err
	}
}
