package recovery

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/parts"
)

// BenchmarkReplaceAtTheDiskLimit fills a cluster until it rejects sends. It then replaces one node while a
// client keeps consuming and sending messages.
func BenchmarkReplaceAtTheDiskLimit(b *testing.B) {
	c := start(b, true)
	c.fill(math.MaxInt)
	c.wipe(c.nodes[2])
	var cycled, rejected, failed int
	stop := repeat(10*time.Millisecond, func() {
		n, err := c.consume(b.Context(), 20)
		if cycled += n; err == nil {
			_, err = c.send(b.Context(), 20)
		}
		if errors.Is(err, client.NodeFull) {
			rejected++
		} else if err != nil {
			failed++
			b.Log(err)
		}
	})
	c.recover(c.nodes[2])
	stop()
	b.ReportMetric(float64(cycled), "consumed")
	b.ReportMetric(float64(rejected), "507s")
	b.ReportMetric(float64(failed), "other-errors")
}

// BenchmarkCatchUpAtTheDiskLimit restarts a follower whose disk is full. While the follower was down, all
// the messages on its disk were consumed, and new messages filled the disks of the other nodes.
func BenchmarkCatchUpAtTheDiskLimit(b *testing.B) {
	c := start(b, true)
	c.fill(math.MaxInt)
	c.nodes[2].Kill()
	c.drain()
	c.poll("sends are accepted again", func() bool { return metric(c.nodes[0], "node_full")+metric(c.nodes[1], "node_full") == 0 })
	c.fill(math.MaxInt)
	c.recover(c.nodes[2])
}

var digits = regexp.MustCompile(`\d+`)

// recover starts a node, waits until it is ready, and reports its peak use of disk and memory.
func (c *cluster) recover(n *parts.Node) {
	backlog := metric(c.nodes[0], "payload_bytes")
	var peak, peakLog int64
	stop := repeat(20*time.Millisecond, func() {
		peak, peakLog = max(peak, diskUsage(n.Data, "backlog")+diskUsage(n.Data, "snapshots")), max(peakLog, diskUsage(n.Data, "log"))
	})
	begun := time.Now()
	n.Start(c.b)
	phase := ""
	c.poll(n.Name+" is ready", func() bool {
		body, ok := request(n.URL + "/readyz")
		if now := digits.ReplaceAllString(body, "N"); now != phase {
			phase = now
			c.b.Logf("%5.2f s: %s", time.Since(begun).Seconds(), body)
		}
		return ok
	})
	took := time.Since(begun)
	stop()
	c.b.ReportMetric(0, "ns/op")
	c.b.ReportMetric(took.Seconds(), "s")
	c.b.ReportMetric(backlog/mib, "backlog-MiB")
	c.b.ReportMetric(backlog/1e6/took.Seconds(), "MB/s")
	c.b.ReportMetric(float64(peak)/backlog, "peak-disk/backlog")
	c.b.ReportMetric(float64(peakLog)/mib, "peak-log-MiB")
	c.b.ReportMetric(c.peakMemoryMiB(n), "peak-RSS-MiB")
}

// BenchmarkFillANewNode measures how long a replacement node in an idle cluster takes to become ready. It
// stores the data in the temporary directory. To measure an earlier release, name its program with the
// -binary flag.
func BenchmarkFillANewNode(b *testing.B) {
	c := start(b, false)
	c.fill(*diskMiB * mib)
	c.wipe(c.nodes[2])
	time.Sleep(6 * time.Second) // A member can be replaced only after it has been unreachable for five seconds.
	c.recover(c.nodes[2])
}

// BenchmarkRepair damages 100 different payloads on each node. A client immediately leases the first half
// of the damaged messages. The nodes' scrubbers, which check the payload files in the background, have to
// find the other half. The benchmark then consumes the remaining messages.
func BenchmarkRepair(b *testing.B) {
	c := start(b, true, "--scrub-rate", "64MiB")
	c.fill(*diskMiB * mib / 5) // This is small enough that no send is rejected.
	total := c.sent.Load()
	step := total * 2 / 3 / 300 // Damage only the oldest two thirds, because the newest payloads are in memory.
	for i, n := range c.nodes {
		var damaged [][]byte
		for k := range int64(100) {
			damaged = append(damaged, payload((3*k + int64(i)) * step)[:16])
		}
		c.poll("the backlog is on disk", func() bool { return diskUsage(n.Data, "backlog") >= total*int64(*size)*4/5 })
		c.damage(n, damaged)
	}
	begun, consumed := time.Now(), 0
	for int64(consumed) < 150*step {
		leased, err := c.receive(b.Context(), batch())
		c.must(err)
		consumed += len(leased)
	}
	var repaired float64
	c.poll("every payload is repaired", func() bool {
		repaired = 0
		for _, n := range c.nodes {
			repaired += metric(n, "payloads_repaired_total")
		}
		return repaired >= 300
	})
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(time.Since(begun).Seconds(), "s")
	b.ReportMetric(repaired, "repaired")
	if consumed += c.drain(); int64(consumed) != total {
		b.Errorf("%d of %d messages were delivered", consumed, total)
	}
	c.awaitReady(c.nodes...)
}

// damage flips a bit in the first byte of each payload that starts with one of the prefixes.
func (c *cluster) damage(n *parts.Node, prefixes [][]byte) {
	paths, err := filepath.Glob(filepath.Join(n.Data, "backlog", "*"))
	c.must(err)
	flipped := make(map[string]bool)
	for _, path := range paths {
		data, _ := os.ReadFile(path) // An unused file may be removed at any time.
		for at := 0; at+16 <= len(data); at += len(payload(0)) {
			if slices.ContainsFunc(prefixes, func(p []byte) bool { return bytes.HasPrefix(data[at:], p) }) {
				f, err := os.OpenFile(path, os.O_WRONLY, 0)
				c.must(err)
				_, err = f.WriteAt([]byte{'<' ^ 1}, int64(at))
				c.must(errors.Join(err, f.Close()))
				flipped[string(data[at:at+16])] = true
			}
		}
	}
	if len(flipped) != len(prefixes) {
		c.b.Fatalf("only %d of the payloads are in the files of %s", len(flipped), n.Name)
	}
}

// BenchmarkScrubbing compares two clusters with the same backlog. One cluster scrubs at the default rate,
// and the other does not scrub. The benchmark reports the share of the machine's CPU time that scrubbing
// takes, and the median ratio of the send rates. Each cluster is suspended while the other is measured.
func BenchmarkScrubbing(b *testing.B) {
	clusters := []*cluster{start(b, false), start(b, false, "--scrub-rate", "0")}
	for _, c := range clusters {
		c.fill(*diskMiB * mib)
		_, err := c.api.CreateQueue(b.Context(), "load", client.Settings{})
		c.must(err)
	}
	on, off := clusters[0], clusters[1]
	scrubbed := func() (bytes float64) {
		for _, n := range on.nodes {
			bytes += metric(n, "payload_scrubbed_bytes_total")
		}
		return bytes
	}
	on.poll("every node scrubs", func() bool {
		return !slices.ContainsFunc(on.nodes, func(n *parts.Node) bool { return metric(n, "payload_scrubbed_bytes_total") < 8*mib })
	})
	const idle = 8 * time.Second
	bytes, cpu := scrubbed(), on.cpu()-off.cpu()
	time.Sleep(idle)
	cpu = on.cpu() - off.cpu() - cpu
	b.ReportMetric(0, "ns/op")
	b.ReportMetric((scrubbed()-bytes)/mib/idle.Seconds()/3, "scrubbed-MiB/s/node")
	b.ReportMetric(100*cpu.Seconds()/idle.Seconds()/float64(runtime.NumCPU()), "%CPU")

	var ratios []float64
	for range 5 {
		ratios = append(ratios, on.sendRate(off)/off.sendRate(on))
	}
	slices.Sort(ratios)
	b.Logf("ratios of the send rates: %.2f", ratios)
	b.ReportMetric(ratios[len(ratios)/2], "sends-on/off")
}

// sendRate suspends the nodes of the other cluster and resumes those of c. It then returns how many sends
// per second 64 concurrent clients complete on c.
func (c *cluster) sendRate(other *cluster) float64 {
	for i := range c.nodes {
		other.nodes[i].Signal(c.b, syscall.SIGSTOP)
		c.nodes[i].Signal(c.b, syscall.SIGCONT)
	}
	c.makeLeader()
	c.awaitReady(c.nodes...)
	var sends atomic.Int64
	for range 64 {
		defer repeat(0, func() {
			if _, err := c.api.Send(c.b.Context(), "load", client.Message{Payload: make([]byte, 256)}); err == nil {
				sends.Add(1)
			}
		})()
	}
	time.Sleep(300 * time.Millisecond)
	begun, before := time.Now(), sends.Load()
	time.Sleep(1500 * time.Millisecond)
	return float64(sends.Load()-before) / time.Since(begun).Seconds()
}
