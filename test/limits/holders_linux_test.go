package limits

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

var besideFor = flag.Duration("beside", 10*time.Second, "how long small queues work beside those that have filled the cluster")

const (
	smallQueues = 100
	smallKeys   = 500 // that a small queue remembers from the start
	otherSpool  = "shop"
	smallPause  = 2 * time.Second        // between the messages of a small queue
	largePause  = 500 * time.Millisecond // between the rejected batches of a large one
)

// filling describes queues that keep growing.
type filling struct {
	name, resource     string
	memoryMiB, diskMiB int
	queues             int
	items, size        int  // of a batch
	results            bool // whether the messages are consumed, and their results fill the cluster
}

func TestSmallQueuesWorkBesideLargeOnes(t *testing.T) {
	needMounts(t)
	binary := serverBinary(t)
	for _, f := range []filling{
		{"one fills the memory", "memory", 64, 2048, 1, 1000, 8, false},
		{"one fills the disk", "disk", 256, 1024, 1, 16, 64 << 10, false},
		{"one fills a small disk", "disk", 256, 384, 1, 16, 64 << 10, false},
		{"one fills a small disk beside much memory", "disk", 4096, 600, 1, 16, 64 << 10, false},
		{"one fills a small disk with small messages", "disk", 4096, 512, 1, 1000, 100, false},
		{"one fills a small disk with results", "disk", 4096, 384, 1, 1000, 8, true},
		{"ten fill the memory", "memory", 64, 2048, 10, 1000, 8, false},
		{"ten fill the disk", "disk", 256, 1024, 10, 16, 64 << 10, false},
		{"ten fill a small disk", "disk", 256, 384, 10, 16, 64 << 10, false},
	} {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			(&neighbors{cluster: start(t, binary, f.memoryMiB, f.diskMiB), filling: f}).test()
		})
	}
}

// neighbors is a cluster with large and small queues.
type neighbors struct {
	*cluster
	filling
	stored, rejected atomic.Int64 // the messages and the batches of the large queues
	passed, retried  atomic.Int64 // the messages and the requests of the small ones
	lastRetry        atomic.Pointer[client.Error]
}

func largeName(i int) string { return fmt.Sprint("forgotten", i) }

func (n *neighbors) test() {
	ctx, stop := context.WithCancel(n.t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	_, err := n.api.CreateSpool(ctx, otherSpool, client.SpoolSettings{})
	n.must(err)
	spools := []*client.Client{n.connect("default"), n.connect(otherSpool)}
	for i := range smallQueues {
		n.createSmall(spools[i%2], queueName(i))
		working.Go(func() { n.sendAndConsume(ctx, spools[i%2], queueName(i), smallPause*time.Duration(i)/smallQueues) })
	}
	for i := range n.queues {
		var settings client.Settings
		if n.results {
			settings.ResultRetentionSeconds = new(3600)
		}
		_, err := n.api.CreateQueue(ctx, largeName(i), settings)
		n.must(err)
	}
	for i := range n.queues {
		working.Go(func() { n.grow(ctx, largeName(i)) })
	}
	n.awaitFull()
	n.t.Logf("%d messages filled the %s; free MiB: %v", n.stored.Load(), n.resource, n.freeMiB())

	before := n.passed.Load()
	n.checkRetries(*besideFor / 2)
	if n.resource == "disk" {
		n.passLargeMessage(spools[1])
	}
	n.checkPeaks()
	lost := n.killLeader()
	time.Sleep(*besideFor / 4)
	lost.Start(n.t)
	time.Sleep(*besideFor / 4)
	n.awaitReady()
	n.awaitFull()
	stop()
	working.Wait()
	n.t.Logf("the small queues passed %d messages with %d retries, while the large ones grew to %d; free MiB: %v",
		n.passed.Load()-before, n.retried.Load(), n.stored.Load(), n.freeMiB())
	if n.passed.Load() == before {
		n.t.Error("the small queues passed no message")
	}
	n.drainUntilAccepted()
	n.checkPeaks()
}

// checkRetries judges a time in which the cluster is full but has no fault. A fast fill overshoots until a snapshot has
// freed the log, so the first seconds have a limit of their own.
func (n *neighbors) checkRetries(d time.Duration) {
	overshoot := min(d, 20*time.Second)
	_, atFirst := n.watch(overshoot)
	passed, retried := n.watch(d - overshoot)
	n.t.Logf("before the failover, the small queues needed %d retries at first, and then %d for %d messages", atFirst, retried, passed)
	if atFirst > 20*smallQueues || retried > passed/20 {
		n.t.Errorf("the small queues needed too many retries, the last one for: %v", n.lastRetry.Load())
	}
}

// passLargeMessage sends a megabyte to an empty queue, and removes it again.
func (n *neighbors) passLargeMessage(api *client.Client) {
	_, err := api.CreateQueue(n.t.Context(), "documents", client.Settings{})
	n.must(err)
	_, err = api.Send(n.t.Context(), "documents", client.Message{Payload: []byte(filler.Text(1_000_000))})
	n.must(err)
	deliveries, err := api.ReceiveBatch(n.t.Context(), "documents", 1, 0)
	n.must(err)
	n.must(ackAll(n.t.Context(), api, deliveries))
}

// watch counts what the small queues do in the given time.
func (n *neighbors) watch(d time.Duration) (passed, retried int64) {
	passedBefore, retriedBefore := n.passed.Load(), n.retried.Load()
	time.Sleep(d)
	return n.passed.Load() - passedBefore, n.retried.Load() - retriedBefore
}

// createSmall makes a queue that holds only the deduplication keys of its earlier messages.
func (n *neighbors) createSmall(api *client.Client, queue string) {
	_, err := api.CreateQueue(n.t.Context(), queue, client.Settings{DedupWindowSeconds: new(3600)})
	n.must(err)
	messages := make([]client.Message, smallKeys)
	for i := range messages {
		messages[i].Key = fmt.Sprint("earlier-", i)
	}
	_, err = api.SendBatch(n.t.Context(), queue, messages)
	n.must(err)
	deliveries, err := api.ReceiveBatch(n.t.Context(), queue, smallKeys, 0)
	n.must(err)
	n.must(ackAll(n.t.Context(), api, deliveries))
}

func (n *neighbors) connect(spool string) *client.Client {
	api, err := client.New(client.Config{
		Nodes: parts.URLs(n.nodes), Key: "dev", Spool: spool, Repeatable: true, RetryFor: 2 * time.Minute,
		OnRetry: func(cause *client.Error) {
			n.retried.Add(1)
			n.lastRetry.Store(cause)
		},
	})
	n.must(err)
	return api
}

func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// sendAndConsume passes messages through a small queue. The client retries a 503, but not a 507.
func (n *neighbors) sendAndConsume(ctx context.Context, api *client.Client, queue string, first time.Duration) {
	for wait := first; pause(ctx, wait); wait = smallPause {
		if _, err := api.Send(n.t.Context(), queue, client.Message{Payload: []byte("a payment"), Key: rand.Text()}); err != nil {
			n.t.Errorf("a send to the small queue %s: %v", queue, err)
			return
		}
		// A receive or an ack that the failover interrupts leaves its message for a later round.
		deliveries, _ := api.ReceiveBatch(ctx, queue, 10, 0)
		for _, d := range deliveries {
			if api.Ack(ctx, d.Lease) == nil {
				n.passed.Add(1)
			}
		}
	}
}

// grow keeps sending to a large queue, and checks what each 507 names.
func (n *neighbors) grow(ctx context.Context, queue string) {
	message := client.Message{Payload: []byte(filler.Text(n.size))}
	if n.results {
		message.Tenant = strings.Repeat("t", 36)
	}
	messages := slices.Repeat([]client.Message{message}, n.items)
	for ctx.Err() == nil {
		results, _ := n.api.SendBatch(ctx, queue, messages)
		if n.results {
			n.consume(ctx, queue, new([]byte("done")))
		}
		stored := 0
		for _, r := range results {
			if r.Err == nil {
				stored++
			}
		}
		n.stored.Add(int64(stored))
		if stored == len(messages) {
			continue
		}
		if len(results) > 0 && strings.Contains(fmt.Sprint(results[len(results)-1].Err), "The queue "+queue+" holds ") {
			n.rejected.Add(1)
		}
		pause(ctx, largePause*time.Duration(n.queues))
	}
}

// awaitFull waits until a 507, the status and the metrics name a large queue.
func (n *neighbors) awaitFull() {
	before := n.rejected.Load()
	for grew := true; grew; { // A busy machine may need longer to fill the cluster than one wait allows.
		was := n.stored.Load()
		await.Until(n.t, "a large queue grows or is rejected", func() bool { return n.stored.Load() > was || n.rejected.Load() > before })
		grew = n.rejected.Load() == before
	}
	await.UntilState(n.t, "the status and the metrics name a large queue", func() (bool, string) {
		status, err := n.api.Cluster(n.t.Context())
		names := func(w client.Warning) bool {
			return strings.Contains(w.Text, n.resource) && strings.Contains(w.Text, "The queue forgotten") && strings.Contains(w.Text, " in spool default holds ")
		}
		reports := func(node *parts.Node) bool {
			return strings.Contains(metricsOf(node), `spoolraft_full_holder_bytes{channel="",queue="forgotten`)
		}
		return slices.ContainsFunc(status.WarningDetails, names) && slices.ContainsFunc(n.nodes, reports), fmt.Sprint(status.WarningDetails, err)
	})
}

func metricsOf(n *parts.Node) string {
	response, err := http.Get(n.URL + "/metrics")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func (n *neighbors) killLeader() (leader *parts.Node) {
	await.Until(n.t, "a node leads", func() bool {
		status, _ := n.api.Cluster(n.t.Context())
		i := slices.IndexFunc(n.nodes, func(node *parts.Node) bool { return node.Name == status.Leader })
		if i >= 0 {
			leader = n.nodes[i]
		}
		return i >= 0
	})
	leader.Kill()
	return leader
}

// consume acks a batch of a large queue. A message that is not acked comes again.
func (n *neighbors) consume(ctx context.Context, queue string, result *[]byte) {
	deliveries, _ := n.api.ReceiveBatch(ctx, queue, n.items, 0)
	var acks []client.Settle
	for _, d := range deliveries {
		acks = append(acks, client.Settle{Lease: d.Lease, Op: client.OpAck, Result: result})
	}
	_, _ = n.api.SettleBatch(ctx, acks)
}

// drainUntilAccepted empties the first large queue until it gets messages again.
func (n *neighbors) drainUntilAccepted() {
	if n.results {
		_, err := n.api.UpdateQueue(n.t.Context(), largeName(0), client.Settings{ResultRetentionSeconds: new(1), Force: true})
		n.must(err)
	}
	await.UntilState(n.t, "a drained queue accepts sends", func() (bool, string) {
		for range 10 {
			n.consume(n.t.Context(), largeName(0), nil)
		}
		_, err := n.api.Send(n.t.Context(), largeName(0), client.Message{Payload: []byte("again")})
		return err == nil, fmt.Sprint(err)
	})
}

func (n *neighbors) checkPeaks() {
	for _, node := range n.nodes {
		peak, err := peakMiB(node)
		n.must(err)
		if peak > n.memoryMiB {
			n.t.Errorf("%s peaked at %d MiB, above its budget of %d MiB", node.Name, peak, n.memoryMiB)
		}
	}
}
