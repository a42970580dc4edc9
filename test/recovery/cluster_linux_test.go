package recovery

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/filler"
	"github.com/spoolraft/spoolraft/test/await"
	"github.com/spoolraft/spoolraft/test/parts"
)

var (
	diskMiB = flag.Int("disk", 0, "the size of each disk, and of the backlog where disks are not limited, in MiB (0: skip the benchmarks)")
	size    = flag.Int("size", 4096, "the size of a payload, in bytes")
	binary  = flag.String("binary", "", "the program to measure (default: a build of this checkout)")
)

const (
	mib   = 1 << 20
	queue = "backlog"
)

// cluster is three nodes with 128 MiB of memory each, and one queue.
type cluster struct {
	b     *testing.B
	nodes []*parts.Node
	// api uses the first two nodes, and does not retry a request that may have taken effect.
	api  *client.Client
	sent atomic.Int64 // the number of the last payload
}

func start(b *testing.B, smallDisks bool, flags ...string) *cluster {
	if *diskMiB == 0 {
		b.Skip("run make measure-recovery")
	}
	if *binary == "" {
		defer flag.Set("binary", "") // Clear the flag afterwards, because the binary that it names is removed when this benchmark ends.
		*binary = parts.Build(b)
	}
	c := &cluster{b: b, nodes: parts.StartClusterOf(b, *binary, 3, append(flags, "--memory", "128MiB")...)}
	if smallDisks {
		for _, n := range c.nodes {
			n.Kill()
			c.run("mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm", *diskMiB), "tmpfs", n.Data)
			b.Cleanup(func() {
				n.Kill()
				c.run("umount", n.Data)
			})
		}
		for _, n := range c.nodes {
			n.Start(b)
		}
	}
	var err error
	c.api, err = client.New(client.Config{Nodes: parts.URLs(c.nodes[:2]), Key: "dev", RetryFor: -1})
	c.must(err)
	c.awaitReady(c.nodes...)
	c.makeLeader()
	_, err = c.api.CreateQueue(b.Context(), queue, client.Settings{})
	c.must(err)
	return c
}

func (c *cluster) must(err error) {
	c.b.Helper()
	if err != nil {
		c.b.Fatal(err)
	}
}

func (c *cluster) run(command ...string) {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		c.b.Fatalf("%s: %v: %s", command[0], err, out)
	}
}

// makeLeader makes the first node the leader, so that the third can be stopped without an
// election.
func (c *cluster) makeLeader() {
	await.Until(c.b, "n1 leads", func() bool {
		_, err := c.api.TransferLead(c.b.Context(), "n1")
		return err == nil
	})
}

func (c *cluster) awaitReady(nodes ...*parts.Node) {
	for _, n := range nodes {
		c.poll(n.Name+" is ready", func() bool {
			_, ok := request(n.URL + "/readyz")
			return ok
		})
	}
}

// poll is like [await.Until], but has a longer timeout and polls less often.
func (c *cluster) poll(what string, ok func() bool) {
	c.b.Helper()
	for end := time.Now().Add(10 * time.Minute); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			c.b.Fatalf("gave up waiting until %s", what)
		}
	}
}

// request returns the body of a response, and whether its status was 200.
func request(url string) (body string, ok bool) {
	r, err := http.Get(url)
	if err != nil {
		return "", false
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	return strings.TrimSpace(string(text)), err == nil && r.StatusCode == http.StatusOK
}

// metric sums the series of a metric.
func metric(n *parts.Node, name string) (sum float64) {
	page, _ := request(n.URL + "/metrics")
	for _, m := range regexp.MustCompile(`(?m)^spoolraft_`+name+`(?:\{.*\})? (.+)$`).FindAllStringSubmatch(page, -1) {
		value, _ := strconv.ParseFloat(m[1], 64)
		sum += value
	}
	return sum
}

// payload returns a payload that begins with the given number, so that a benchmark can find the payload in a
// file and verify its content.
func payload(number int64) []byte {
	return []byte(filler.Pad(fmt.Sprintf("<%014d>", number), *size/16*16))
}

// send sends a batch and returns how many of its messages were stored.
func (c *cluster) send(ctx context.Context, count int) (stored int, err error) {
	messages := make([]client.Message, count)
	for i := range messages {
		messages[i].Payload = payload(c.sent.Add(1) - 1)
	}
	results, err := c.api.SendBatch(ctx, queue, messages)
	for _, r := range results {
		if r.Err == nil {
			stored++
		}
	}
	return stored, err
}

func batch() int { return min(max(mib/2 / *size, 1), 1000) }

// fill stores about the given number of payload bytes. It stops early once the cluster has rejected all
// sends for 3 seconds.
func (c *cluster) fill(bytes int) {
	for accepted := time.Now(); bytes > 0 && time.Since(accepted) < 3*time.Second; {
		stored, err := c.send(c.b.Context(), batch())
		if bytes -= stored * *size; stored > 0 {
			accepted = time.Now()
		} else if errors.Is(err, client.NodeFull) {
			time.Sleep(100 * time.Millisecond)
		} else {
			c.must(err)
		}
	}
}

// receive leases a batch and checks its payloads.
func (c *cluster) receive(ctx context.Context, count int) ([]*client.Delivery, error) {
	deliveries, err := c.api.ReceiveBatch(ctx, queue, count, 0)
	for _, d := range deliveries {
		if number, _ := strconv.ParseInt(string(d.Payload[1:15]), 10, 64); !bytes.Equal(d.Payload, payload(number)) {
			c.b.Errorf("message %s has a damaged payload", d.ID)
		}
	}
	return deliveries, err
}

// consume receives and acknowledges a batch.
func (c *cluster) consume(ctx context.Context, count int) (int, error) {
	deliveries, err := c.receive(ctx, count)
	if len(deliveries) == 0 {
		return 0, err
	}
	acks := make([]client.Settle, len(deliveries))
	for i, d := range deliveries {
		acks[i] = client.Settle{Lease: d.Lease, Op: client.OpAck}
	}
	_, err = c.api.SettleBatch(ctx, acks)
	return len(deliveries), err
}

func (c *cluster) drain() (total int) {
	for {
		n, err := c.consume(c.b.Context(), batch())
		c.must(err)
		if total += n; n == 0 {
			return total
		}
	}
}

// repeat calls f again and again in the background, until the returned function is called.
func repeat(pause time.Duration, f func()) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for ; !stopped.Load(); time.Sleep(pause) {
			f()
		}
	})
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}

// diskUsage returns the total size of the files under a path.
func diskUsage(path ...string) (bytes int64) {
	_ = filepath.WalkDir(filepath.Join(path...), func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil { // Files may be deleted during the walk.
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}

func (c *cluster) wipe(n *parts.Node) {
	n.Kill()
	entries, err := os.ReadDir(n.Data)
	c.must(err)
	for _, e := range entries {
		c.must(os.RemoveAll(filepath.Join(n.Data, e.Name())))
	}
}

// proc returns the text of a file in a node's /proc directory.
func (c *cluster) proc(n *parts.Node, file string) string {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", n.PID(), file))
	c.must(err)
	return string(text)
}

func (c *cluster) peakMemoryMiB(n *parts.Node) float64 {
	kib, err := strconv.ParseFloat(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(c.proc(n, "status"))[1], 64)
	c.must(err)
	return kib / 1024
}

// cpu returns the processor time that the nodes have used.
func (c *cluster) cpu() (total time.Duration) {
	for _, n := range c.nodes {
		for _, field := range strings.Fields(c.proc(n, "stat"))[13:15] { // user and system time, in hundredths of a second
			ticks, err := strconv.Atoi(field)
			c.must(err)
			total += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return total
}
