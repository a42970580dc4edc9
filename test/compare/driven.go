package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

const (
	driverTimeout     = 30 * time.Second // for a driver's first message
	subscribers       = 3                // of a topic
	backlogFillers    = 4
	backlogBatchBytes = 256_000
)

var errBacklogRanOut = errors.New("the backlog ran out")

// runDriven measures a driver. If a worker nearly empties its queue, it starts over with twice the backlog.
func (m *measurement) runDriven(ctx context.Context) (sample, error) {
	for backlog := max(m.backlog, m.lastBacklog); ; backlog *= 2 {
		result, err := m.drive(ctx, backlog)
		if !errors.Is(err, errBacklogRanOut) {
			return result, err
		}
	}
}

// drive starts the driver on a new queue with a backlog, which may be 0, and measures it.
func (m *measurement) drive(ctx context.Context, backlog int) (result sample, err error) {
	q := system.Queue{Name: fmt.Sprint(m.name, "-", len(m.queues)), Operation: system.Consume, Ordered: m.ordered, Tenants: m.tenants, Results: m.task.Results}
	if m.task.Role == load.Send || m.task.Role == load.Publish {
		q.Operation = system.Send
	}
	if m.task.Role == load.Publish {
		q.Subscribers = subscribers
	}
	m.queues = append(m.queues, q)
	leader, err := m.cluster.Create(ctx, q)
	if err != nil {
		return result, err
	}
	follower := (leader + 1) % system.Nodes
	if err := m.storeBacklog(ctx, q, backlog, follower); err != nil {
		return result, err
	}
	cluster := m.cluster.(system.Driven)
	count, err := cluster.Counter(ctx, q, leader)
	if err != nil {
		return result, err
	}
	task := m.task
	task.Queue = q.Name
	task.Concurrency = m.clients
	task.Size = m.size
	task.Ordered = m.ordered
	if task.Role == load.Pass {
		next := system.Queue{Name: q.Name + "-next", Operation: system.Send}
		m.queues = append(m.queues, next)
		task.Next = next.Name
		if _, err := m.cluster.Create(ctx, next); err != nil {
			return result, err
		}
	}
	if task.Role == load.Post {
		service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
		defer service.Close()
		task.URL = service.URL
	}
	before, err := m.traffic()
	if err != nil {
		return result, err
	}
	driver, err := m.site.StartDriver(cluster.Command(m.language, task, follower))
	if err != nil {
		return result, err
	}
	defer driver.Stop()
	if task.Role == load.Time {
		result.Result, err = m.readLatencies(ctx, driver)
		return result, err
	}
	return m.countMessages(ctx, driver, count, backlog, before)
}

// traffic returns zero for a system that does not report it.
func (m *measurement) traffic() (system.Traffic, error) {
	if metered, ok := m.cluster.(system.Metered); ok {
		return metered.Traffic()
	}
	return system.Traffic{}, nil
}

// storeBacklog sends messages through a node. Even without any, it waits until that node can reach the queue.
func (m *measurement) storeBacklog(ctx context.Context, q system.Queue, messages, node int) error {
	q.Operation = system.Fill
	q.Batch = backlogBatchBytes / m.size
	fillers, err := m.connect(ctx, q, backlogFillers, func(int) int { return node })
	if err != nil || messages == 0 {
		return err
	}
	plan := load.Plan{Size: q.Batch * m.size, JSON: true, Duration: backlogTimeout, Limit: (messages + q.Batch - 1) / q.Batch}
	return load.Run(ctx, plan, fillers).Failure
}

// countMessages measures how fast the number of messages in the driver's queue changes. It also divides the traffic
// since the driver's start by all of its messages.
func (m *measurement) countMessages(ctx context.Context, driver *system.Driver, count func() (int, error), backlog int, before system.Traffic) (sample, error) {
	first, last, err := m.watch(ctx, driver, count)
	if err != nil {
		return sample{}, err
	}
	if last.value < backlog/10 {
		return sample{}, errBacklogRanOut
	}
	driver.Stop()
	after, err := m.traffic()
	all := math.Abs(float64(last.value - backlog))
	elapsed := last.at.Sub(first.at)
	return sample{
		Result:  load.Result{Duration: elapsed, PerSecond: math.Abs(float64(last.value-first.value)) / elapsed.Seconds()},
		backlog: backlog,
		traffic: system.Traffic{Requests: (after.Requests - before.Requests) / all, Entries: (after.Entries - before.Entries) / all},
	}, err
}

// readLatencies summarizes the latencies that the driver prints.
func (m *measurement) readLatencies(ctx context.Context, driver *system.Driver) (load.Result, error) {
	var output []byte
	first, last, err := m.watch(ctx, driver, func() (length int, err error) {
		output, err = driver.Output()
		return bytes.LastIndexByte(output, '\n') + 1, err
	})
	if err != nil {
		return load.Result{}, err
	}
	var latencies []time.Duration
	for line := range strings.FieldsSeq(string(output[first.value:last.value])) {
		latency, err := time.ParseDuration(line + "ms")
		if err != nil {
			return load.Result{}, err
		}
		latencies = append(latencies, latency)
	}
	return load.Summary(latencies, last.at.Sub(first.at)), nil
}

// reading is the value of a driver's progress at one time.
type reading struct {
	value int
	at    time.Time
}

// watch waits until a driver's progress changes. It then reads it after the warm-up, and again after the plan's duration.
func (m *measurement) watch(ctx context.Context, driver *system.Driver, progress func() (int, error)) (first, last reading, err error) {
	readAfter := func(pause time.Duration) (reading, error) {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return reading{}, ctx.Err()
		}
		asked := time.Now()
		value, err := progress()
		return reading{value, asked.Add(time.Since(asked) / 2)}, errors.Join(err, driver.Err())
	}
	idle, err := readAfter(0)
	for now := idle; err == nil && now.value == idle.value; now, err = readAfter(20 * time.Millisecond) {
		if now.at.Sub(idle.at) > driverTimeout {
			return first, last, errors.New("the driver has made no progress")
		}
	}
	if err != nil {
		return first, last, err
	}
	warmup := m.plan.Warmup
	if m.language == system.TypeScript {
		warmup *= 2 // Node compiles while it runs.
	}
	first, err = readAfter(warmup)
	if err != nil {
		return first, last, err
	}
	last, err = readAfter(m.plan.Duration)
	return first, last, err
}
