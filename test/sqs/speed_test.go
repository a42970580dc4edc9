package sqs

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	native "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

var (
	rounds    = flag.Int("rounds", 3, "the benchmark's rounds, each of which measures both clients")
	roundTime = flag.Duration("round", 10*time.Second, "how long the benchmark measures each client in a round")
)

const callers, batchSize = 64, 10

var (
	speedPayload = filler.Text(256)
	errNoMessage = errors.New("a receive returned no message")
)

// caller has both clients for one node, and the queue that is being measured.
type caller struct {
	sdk        *sqs.Client
	native     *native.Client
	queue, url string
}

type workload func(caller, context.Context) error

// BenchmarkSDK alternates between the Go client and the AWS SDK on three nodes. It reports the medians of
// their messages per second, and the ratio of the SDK's rate to the Go client's.
func BenchmarkSDK(b *testing.B) {
	transport := &http.Transport{MaxIdleConnsPerHost: callers}
	var nodes []caller
	for _, n := range ownCluster(b, 3, "--faults=false").nodes {
		c, err := native.New(native.Config{Nodes: []string{n.URL}, Key: adminKey, Transport: transport})
		check(b, err)
		pair, err := c.SQSCredentials(b.Context())
		check(b, err)
		nodes = append(nodes, caller{native: c, sdk: sqs.New(sqs.Options{
			BaseEndpoint: &n.sqs, Region: region, HTTPClient: &http.Client{Transport: transport},
			Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: pair.AccessKeyID, SecretAccessKey: pair.SecretAccessKey}, nil
			}),
		})})
	}
	compare := func(name string, messages float64, work ...workload) {
		b.Run(name, func(b *testing.B) {
			for _, w := range work {
				callsPerSecond(b, nodes, w, *roundTime/10) // This warm-up opens the connections.
			}
			var rates [2][]float64
			var ratios []float64
			for round := range *rounds {
				for _, i := range []int{round % 2, 1 - round%2} {
					rates[i] = append(rates[i], messages*callsPerSecond(b, nodes, work[i], *roundTime))
				}
				ratios = append(ratios, rates[1][round]/rates[0][round])
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(rates[0]), "native-messages/s")
			b.ReportMetric(median(rates[1]), "sdk-messages/s")
			b.ReportMetric(median(ratios), "ratio")
			b.ReportMetric(slices.Min(ratios), "min-ratio")
			b.ReportMetric(slices.Max(ratios), "max-ratio")
		})
	}
	compare("send", 1, caller.nativeSend, caller.sdkSend)
	compare("cycle", 1, caller.nativeCycle, caller.sdkCycle)
	compare("batch", batchSize, caller.nativeBatch, caller.sdkBatch)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// callsPerSecond repeats work on a new queue, with the callers spread evenly over the nodes.
func callsPerSecond(b *testing.B, nodes []caller, work workload, duration time.Duration) float64 {
	ctx, name := b.Context(), unique("speed")
	created, err := nodes[0].sdk.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name})
	check(b, err)
	var calls atomic.Int64
	var running sync.WaitGroup
	errs, start := make([]error, callers), time.Now()
	for i := range callers {
		c := nodes[i%len(nodes)]
		c.queue, c.url = name, *created.QueueUrl
		running.Go(func() {
			for errs[i] == nil && time.Since(start) < duration {
				errs[i] = work(c, ctx)
				calls.Add(1)
			}
		})
	}
	running.Wait()
	elapsed := time.Since(start)
	check(b, errors.Join(errs...))
	_, err = nodes[0].sdk.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: created.QueueUrl})
	check(b, err)
	return float64(calls.Load()) / elapsed.Seconds()
}

func keyedMessage() native.Message {
	return native.Message{Key: rand.Text(), Payload: []byte(speedPayload)}
}

func (c caller) nativeSend(ctx context.Context) error {
	_, err := c.native.Send(ctx, c.queue, keyedMessage())
	return err
}

func (c caller) sdkSend(ctx context.Context) error {
	_, err := c.sdk.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &c.url, MessageBody: &speedPayload})
	return err
}

func (c caller) nativeCycle(ctx context.Context) error {
	if err := c.nativeSend(ctx); err != nil {
		return err
	}
	delivery, err := c.native.Receive(ctx, c.queue, 5*time.Second)
	if err != nil {
		return err
	}
	if delivery == nil {
		return errNoMessage
	}
	return c.native.Ack(ctx, delivery.Lease)
}

func (c caller) sdkCycle(ctx context.Context) error {
	if err := c.sdkSend(ctx); err != nil {
		return err
	}
	got, err := c.sdk.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &c.url, WaitTimeSeconds: 5})
	if err != nil {
		return err
	}
	if len(got.Messages) == 0 {
		return errNoMessage
	}
	_, err = c.sdk.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: &c.url, ReceiptHandle: got.Messages[0].ReceiptHandle})
	return err
}

func (c caller) nativeBatch(ctx context.Context) error {
	messages := make([]native.Message, batchSize)
	for i := range messages {
		messages[i] = keyedMessage()
	}
	_, err := c.native.SendBatch(ctx, c.queue, messages)
	return err
}

func (c caller) sdkBatch(ctx context.Context) error {
	entries := make([]types.SendMessageBatchRequestEntry, batchSize)
	for i := range entries {
		entries[i] = types.SendMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), MessageBody: &speedPayload}
	}
	sent, err := c.sdk.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: &c.url, Entries: entries})
	if err == nil && len(sent.Failed) > 0 {
		return fmt.Errorf("entries of a batch failed: %v", failures(sent.Failed))
	}
	return err
}
