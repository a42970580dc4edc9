package limits

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var (
	flowFor   = flag.Duration("flow", 0, "how long batches flow through each cluster, at least")
	flowNodes = flag.Int("flow-nodes", 3, "how many nodes those clusters have")
)

const (
	flowQueue    = "events"
	flowMessages = 1_000_000 // at least; one receipt for each of them would fill a node of 64 MiB
)

// TestALoadThatConsumersKeepUpWithIsServed prints its rate with -v, also for a -binary that fails.
func TestALoadThatConsumersKeepUpWithIsServed(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary")
	binary := serverBinary(t)
	for _, memoryMiB := range []int{64, 256} {
		t.Run(fmt.Sprint(memoryMiB, " MiB"), func(t *testing.T) {
			nodes := parts.StartClusterOf(t, binary, *flowNodes, "--pprof", "--memory", fmt.Sprint(memoryMiB, "MiB"))
			api, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev"})
			noError(t, err)
			_, err = api.CreateQueue(t.Context(), flowQueue, client.Settings{})
			noError(t, err)

			began := time.Now()
			acked, err := flow(t.Context(), api, began.Add(*flowFor))
			seconds := time.Since(began).Seconds()
			t.Logf("%d messages were sent, received and acked in %.0f s, which is %.0f a second", acked, seconds, float64(acked)/seconds)
			if err != nil {
				t.Error(err)
			}
			for _, n := range nodes {
				peak, err := peakMiB(n)
				noError(t, err)
				if t.Logf("%s peaked at %d MiB", n.Name, peak); peak > memoryMiB {
					t.Errorf("%s exceeded its budget", n.Name)
				}
			}
		})
	}
}

// flow passes batches through the queue until the end and [flowMessages], or the first failure. Each producer consumes a batch
// before it sends the next, so no backlog arises.
func flow(ctx context.Context, api *client.Client, end time.Time) (acked int64, err error) {
	const producers = 3
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var total atomic.Int64
	var running sync.WaitGroup
	for range producers {
		running.Go(func() {
			for ctx.Err() == nil && (time.Now().Before(end) || total.Load() < flowMessages) {
				count, err := passBatch(ctx, api)
				if err != nil {
					fail(err)
				}
				total.Add(int64(count))
			}
		})
	}
	running.Wait()
	return total.Load(), context.Cause(ctx)
}

var flowBatch = slices.Repeat([]client.Message{{Payload: []byte("x")}}, perRequest)

// passBatch sends a batch and consumes as many messages. The client names the send, and makes the rest repeatable.
func passBatch(ctx context.Context, api *client.Client) (acked int, err error) {
	if _, err := api.SendBatch(ctx, flowQueue, flowBatch); err != nil {
		return 0, fmt.Errorf("send: %w", err)
	}
	for acked < len(flowBatch) {
		deliveries, err := api.ReceiveBatch(ctx, flowQueue, len(flowBatch)-acked, time.Second)
		if err != nil {
			return acked, fmt.Errorf("receive: %w", err)
		}
		if err := ackAll(ctx, api, deliveries); err != nil {
			return acked, fmt.Errorf("ack: %w", err)
		}
		acked += len(deliveries)
	}
	return acked, nil
}

func ackAll(ctx context.Context, api *client.Client, deliveries []*client.Delivery) error {
	acks := make([]client.Settle, len(deliveries))
	for i, d := range deliveries {
		acks[i] = client.Settle{Lease: d.Lease, Op: client.OpAck}
	}
	_, err := api.SettleBatch(ctx, acks)
	return err
}
