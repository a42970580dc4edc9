//go:build docker

package soak

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	messageBytes  = 256
	backlogBytes  = 16 << 10
	backlogBatch  = 16
	leaseSeconds  = 20
	windowSeconds = 120
)

// queueSettings returns the settings that all queues share. The window exceeds the time for which clients retry.
func queueSettings() client.Settings {
	return client.Settings{DedupWindowSeconds: new(windowSeconds), LeaseTimeoutSeconds: new(leaseSeconds)}
}

// createQueues creates the queues and the topic that last through all cycles.
func createQueues(c *cluster) {
	ctx, transport := c.t.Context(), c.transport()
	defer transport.CloseIdleConnections()
	api, err := c.client(transport)
	must(c.t, err)
	for _, queue := range append([]string{"keyed", "groups", "tenants", "dead", "poison", "coalesced", "ticks", "backlog", "records"}, timelyQueues...) {
		settings := queueSettings()
		switch queue {
		case "poison":
			settings.DeadLetterQueue = new("dead")
		case "coalesced":
			settings.DeadLetterQueue, settings.Coalesce = new("dead"), new("debounce")
		}
		_, err = api.CreateQueue(ctx, queue, settings)
		must(c.t, err)
	}
	_, err = api.CreateTopic(ctx, "events", client.TopicSettings{DedupWindowSeconds: new(windowSeconds)})
	must(c.t, err)
	for _, queue := range []string{"copy-a", "copy-b"} {
		_, err = api.Subscribe(ctx, "events", queue, client.SubscribeOptions{})
		must(c.t, err)
	}
}

// stream is an operation that runs at a fixed rate during a cycle. Each call gets a new id.
type stream struct {
	name      string
	perSecond float64
	limit     int // the highest number of operations
	operate   func(ctx context.Context, id string) error
}

// streams divides a rate of messages among six streams, and adds slow ones of short-lived queues and jobs.
func (y *cycle) streams(rate float64) []stream {
	const endless = math.MaxInt
	streams := []stream{
		{"publish", rate / 6, endless, y.publish},
		{"poison", rate / 6, endless, y.sendTo("poison", "dead")},
		{"sqs", rate / 6, endless, y.sendSQS},
		{"coalesce", rate / 6 / 2, endless, y.sendTwoVersions},
		{"webhook", rate / 6, endless, y.sendWebhook},
		{"record", rate / 6, endless, y.sendRecord},
		{"visit", 1, endless, y.visit},
		{directQueue, 2, endless, y.sendTo(directQueue, directQueue)},
	}
	for _, queue := range workerQueues {
		streams = append(streams, stream{queue, 2, endless, y.sendTo(queue, queue)})
	}
	return streams
}

// fill returns the stream that builds the backlog within half a cycle.
func (y *cycle) fill() stream {
	batches := *backlogMiB * mib / (backlogBytes * backlogBatch)
	return stream{"backlog", float64(batches) / (*cycleTime / 2).Seconds(), batches, y.sendBacklog}
}

// produce runs a stream until its limit or the end of the load, and lets the last operations finish.
func (y *cycle) produce(load context.Context, s stream) (failures []failure) {
	var started, succeeded atomic.Int64
	var workers sync.WaitGroup
	var mu sync.Mutex
	streamBegan := time.Now()
	for range 16 {
		workers.Go(func() {
			for i := started.Add(1); i <= int64(s.limit); i = started.Add(1) {
				sleep.For(load, time.Until(streamBegan.Add(time.Duration(float64(i)/s.perSecond*float64(time.Second)))))
				if load.Err() != nil {
					return
				}
				began := time.Now()
				if err := s.operate(y.t.Context(), fmt.Sprintf("%s-%d-%d", s.name, y.number, i)); err != nil {
					mu.Lock()
					failures = append(failures, failure{period{began, time.Now()}, err})
					mu.Unlock()
				} else {
					succeeded.Add(1)
				}
			}
		})
	}
	workers.Wait()
	y.checkCarried(s.name, succeeded.Load(), min(float64(s.limit), s.perSecond*time.Since(streamBegan).Seconds()))
	return failures
}

func (y *cycle) clientOf(queue string) *client.Client {
	if queue == directQueue {
		return y.direct
	}
	return y.api
}

func message(id string, size int) client.Message {
	return client.Message{Key: id, Payload: payload(id, size)}
}

// publish uses a new tenant for each message.
func (y *cycle) publish(ctx context.Context, id string) error {
	m := message(id, messageBytes)
	m.Tenant = id
	return y.ledger.send([]string{id}, []string{"copy-a", "copy-b"}, func() error {
		_, err := y.api.Publish(ctx, "events", m)
		return err
	})
}

// sendTo returns an operation that sends a message to a queue, and expects it at a destination.
func (y *cycle) sendTo(queue, destination string) func(context.Context, string) error {
	return func(ctx context.Context, id string) error {
		return y.ledger.send([]string{id}, []string{destination}, func() error {
			_, err := y.clientOf(queue).Send(ctx, queue, message(id, messageBytes))
			return err
		})
	}
}

// sendTwoVersions sends two messages to a new group. The second usually replaces the first, so only it is due.
func (y *cycle) sendTwoVersions(ctx context.Context, id string) error {
	send := func(version string) error {
		m := message(version, messageBytes)
		m.Group, m.Delay = id, time.Second
		_, err := y.api.Send(ctx, "coalesced", m)
		return err
	}
	y.ledger.note([]string{id + "-old"}, []string{"coalesced"}, false)
	if err := send(id + "-old"); err != nil {
		return err
	}
	return y.ledger.send([]string{id}, []string{"coalesced"}, func() error { return send(id) })
}

func (y *cycle) sendBacklog(ctx context.Context, id string) error {
	ids, messages := make([]string, backlogBatch), make([]client.Message, backlogBatch)
	for i := range ids {
		ids[i] = fmt.Sprint(id, "-", i)
		messages[i] = message(ids[i], backlogBytes)
	}
	return y.ledger.send(ids, []string{"backlog"}, func() error {
		_, err := y.api.SendBatch(ctx, "backlog", messages)
		return err
	})
}

// visit opens a connection, creates a queue, passes a message of a new tenant through it, and deletes it.
func (y *cycle) visit(ctx context.Context, id string) (err error) {
	transport := y.transport()
	defer transport.CloseIdleConnections()
	api, err := y.client(transport)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, api.DeleteQueue(ctx, id, "")) }()
	if _, err := api.CreateQueue(ctx, id, queueSettings()); err != nil {
		return err
	}
	m := message(id, messageBytes)
	m.Tenant = id
	if _, err := api.Send(ctx, id, m); err != nil {
		return err
	}
	d, err := api.Receive(ctx, id, time.Second)
	if err != nil {
		return err
	}
	if d == nil {
		return errors.New("the queue is empty")
	}
	y.ledger.note([]string{id}, []string{id}, true)
	y.ledger.receive(id, d.Payload)
	return api.Ack(ctx, d.Lease)
}

// deleteVisited deletes the queues that failed visits have left.
func (y *cycle) deleteVisited() {
	for queue := range y.stats() {
		if strings.HasPrefix(queue, "visit-") {
			must(y.t, y.api.DeleteQueue(y.t.Context(), queue, ""))
		}
	}
}

func (y *cycle) consume(ctx context.Context, queue string, handle func(*client.Delivery) error) {
	workers := 4 // Each can need its own connection, and handshakes cost the balancer more than anything else.
	if queue == "backlog" || queue == "records" {
		workers = 32
	}
	consumer := client.Consumer{Client: y.clientOf(queue), Queue: queue, Workers: workers,
		Handle:  func(_ context.Context, d *client.Delivery) error { return handle(d) },
		OnError: func(error) {}, // The accounts show whether an error had consequences.
	}
	if err := consumer.Run(ctx); err != nil && ctx.Err() == nil {
		y.t.Errorf("cycle %d: the consumer of %s stopped: %v", y.number, queue, err)
	}
}

// enter returns a handler that enters a queue's messages in the ledger.
func (y *cycle) enter(queue string) func(*client.Delivery) error {
	return func(d *client.Delivery) error {
		y.ledger.receive(queue, d.Payload)
		return nil
	}
}

func (y *cycle) enterTick(d *client.Delivery) error {
	tick, err := time.Parse(time.RFC3339, d.Attributes["spoolraft.tick"])
	if err == nil {
		y.ticks.Store(tick.Unix(), true)
	}
	return err
}

// checkTicks checks that the schedule's ticks cover the cycle without a gap.
func (y *cycle) checkTicks() error {
	var count, first, last int64 = 0, math.MaxInt64, 0
	for tick := range y.ticks.Range {
		count, first, last = count+1, min(first, tick.(int64)), max(last, tick.(int64))
	}
	if float64(count) < minCarried*y.lasted.Seconds() || count != last-first+1 {
		return fmt.Errorf("the schedule delivered %d ticks for the seconds from %d to %d", count, first, last)
	}
	return nil
}
