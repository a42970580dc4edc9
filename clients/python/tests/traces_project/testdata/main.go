// This program sends a message with the guide's middleware, fails it, and prints the spans.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/spoolraft/spoolraft/client"
)

func main() {
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(trace.NewTracerProvider(trace.WithSpanProcessor(spans)))
	c, err := client.New(client.Config{Spool: os.Args[1], Nodes: os.Args[2:], Key: "test", Middleware: []client.Middleware{tracing}})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	if _, err := c.Send(ctx, "q", client.Message{}); err != nil {
		log.Fatal(err)
	}
	consumer := client.Consumer{Client: c, Queue: "q", Handle: func(context.Context, *client.Delivery) error {
		stop()
		return errors.New("failed")
	}}
	if err := consumer.Run(ctx); err != nil {
		log.Fatal(err)
	}
	send, process := spans.Ended()[0], spans.Ended()[1]
	fmt.Println(send.Name(), process.Name(), process.Status().Code, process.Parent().SpanID() == send.SpanContext().SpanID())
}
