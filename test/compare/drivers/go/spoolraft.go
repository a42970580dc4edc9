package main

import (
	"context"
	"os"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

type spoolraft struct {
	load.Task
	client *client.Client
}

func newSpoolraft(task load.Task) library {
	config := client.Config{Nodes: strings.Split(task.Nodes, ","), Key: os.Getenv("SPOOLER_KEY"), InOrder: true}
	return spoolraft{task, must(client.New(config))}
}

func (s spoolraft) send(key string, payload []byte) {
	store := s.client.Send
	if s.Role == load.Publish {
		store = s.client.Publish
	}
	must(store(context.Background(), s.Queue, client.Message{Key: key, Payload: payload}))
}

func (s spoolraft) work(handle func([]byte)) {
	consumer := client.Consumer{Client: s.client, Queue: s.Queue, Workers: s.Concurrency}
	consumer.Handle = func(ctx context.Context, d *client.Delivery) error {
		handle(d.Payload)
		if s.Role == load.Pass {
			must(s.client.AckAndSend(ctx, d.Lease, s.Next, client.Message{Payload: d.Payload}))
		}
		return nil
	}
	if s.Results {
		consumer.Handle = withSmallResult(consumer.Handle)
	}
	check(consumer.Run(context.Background()))
}
