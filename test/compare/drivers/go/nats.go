package main

import (
	"context"
	"crypto/rand"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

type jetStream struct {
	load.Task
	client jetstream.JetStream
}

func newNATS(task load.Task) library {
	return jetStream{task, must(jetstream.New(must(nats.Connect(task.Nodes))))}
}

func (j jetStream) send(key string, payload []byte) {
	must(j.client.Publish(context.Background(), j.Queue, payload, jetstream.WithMsgID(key))) // An empty id adds no header.
}

func (j jetStream) work(handle func([]byte)) {
	jobs := make(chan jetstream.Msg, j.Concurrency)
	for range j.Concurrency {
		go func() {
			for message := range jobs {
				handle(message.Data())
				if j.Role == load.Pass {
					must(j.client.Publish(context.Background(), j.Next, message.Data(), jetstream.WithMsgID(rand.Text())))
				}
				check(message.Ack())
			}
		}()
	}
	consumer := must(j.client.Consumer(context.Background(), j.Queue, "workers"))
	<-must(consumer.Consume(func(message jetstream.Msg) { jobs <- message })).Closed()
}
