package client_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

var benchNodes = flag.String("nodes", "", "comma-separated API addresses of a cluster that accepts any key, for BenchmarkConsumer (default: a node in this process)")

// BenchmarkConsumer measures how fast a consumer with an empty handler drains a backlog of 256-byte
// messages. It uses only the client's released API, so this file can be copied into an earlier version to
// measure that version.
func BenchmarkConsumer(b *testing.B) {
	for _, slots := range []int{1, 4, 16, 256} {
		b.Run(fmt.Sprint("slots=", slots), func(b *testing.B) {
			c := newClient(b, func(c *client.Config) { c.Nodes = strings.Split(cmp.Or(*benchNodes, address), ",") })
			queue := "bench-" + rand.Text()
			_, err := c.CreateQueue(b.Context(), queue, client.Settings{})
			if err == nil {
				// Send more messages than the benchmark needs. Otherwise a receive could be waiting on the empty queue at
				// the end, which would delay the consumer's shutdown.
				_, err = c.SendBatch(b.Context(), queue, slices.Repeat([]client.Message{{Payload: make([]byte, 256)}}, b.N+2*slots))
			}
			if err != nil {
				b.Fatal(err)
			}
			ctx, stop := context.WithCancel(b.Context())
			defer stop()
			var handled atomic.Int64
			consumer := client.Consumer{
				Client: c, Queue: queue, Workers: slots, OnError: func(err error) { b.Error(err) },
				Handle: func(context.Context, *client.Delivery) error {
					if handled.Add(1) == int64(b.N) {
						stop()
					}
					return nil
				},
			}
			b.ResetTimer()
			if err := consumer.Run(ctx); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
		})
	}
}
