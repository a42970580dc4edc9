package recovery

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

var (
	backlogMiB = flag.Int("backlog", 0, "the size of the backlog, in MiB (0: skip the benchmark)")
	size       = flag.Int("size", 4096, "the size of a payload, in bytes")
	binary     = flag.String("binary", "", "the program to measure (default: a build of this checkout)")
)

const (
	mib   = 1 << 20
	queue = "backlog"
)

// BenchmarkFillANewNode measures how long a replacement node in an idle cluster takes to become ready, and
// its peak use of disk and memory. It stores the data in the temporary directory. To measure an earlier
// release, name its program with the -binary flag.
func BenchmarkFillANewNode(b *testing.B) {
	if *backlogMiB == 0 {
		b.Skip("run make measure-recovery")
	}
	nodes := parts.StartClusterOf(b, program(b), 3, "--memory", "128MiB")
	api, err := client.New(client.Config{Nodes: parts.URLs(nodes[:2]), Key: "dev", RetryFor: -1})
	must(b, err)
	await.Until(b, "n1 leads, so that n3 can stop without an election", func() bool {
		_, err := api.TransferLead(b.Context(), "n1")
		return err == nil
	})
	backlog := float64(fill(b, api))

	n := nodes[2]
	n.Kill()
	must(b, os.RemoveAll(n.Data))
	time.Sleep(6 * time.Second) // A member can be replaced only after it has been unreachable for five seconds.
	var peak, peakLog int64
	begun := time.Now()
	n.Start(b)
	awaitReady(b, n, begun, 10*time.Minute, func() {
		peak = max(peak, diskUsage(n.Data, "backlog")+diskUsage(n.Data, "snapshots"))
		peakLog = max(peakLog, diskUsage(n.Data, "log"))
	})
	took := time.Since(begun)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took.Seconds(), "s")
	b.ReportMetric(backlog/mib, "backlog-MiB")
	b.ReportMetric(backlog/1e6/took.Seconds(), "MB/s")
	b.ReportMetric(float64(peak)/backlog, "peak-disk/backlog")
	b.ReportMetric(float64(peakLog)/mib, "peak-log-MiB")
	b.ReportMetric(peakMemoryMiB(b, n), "peak-RSS-MiB")
}

// program returns the path of the program to measure.
func program(b *testing.B) string {
	if *binary != "" {
		return *binary
	}
	return parts.Build(b)
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// fill stores the backlog in a new queue, and returns the bytes of its payloads. It stops early once the
// cluster has rejected all sends for 3 seconds.
func fill(b *testing.B, api *client.Client) (stored int) {
	_, err := api.CreateQueue(b.Context(), queue, client.Settings{})
	must(b, err)
	for accepted := time.Now(); stored < *backlogMiB*mib && time.Since(accepted) < 3*time.Second; {
		messages := make([]client.Message, min(max(mib/2 / *size, 1), 1000))
		for i := range messages {
			messages[i].Payload = []byte(filler.Pad(fmt.Sprintf("<%d %d>", stored, i), *size))
		}
		results, err := api.SendBatch(b.Context(), queue, messages)
		for _, r := range results {
			if r.Err == nil {
				stored, accepted = stored+*size, time.Now()
			}
		}
		if errors.Is(err, client.NodeFull) {
			time.Sleep(100 * time.Millisecond)
		} else {
			must(b, err)
		}
	}
	return stored
}

var digits = regexp.MustCompile(`\d+`)

// awaitReady waits for a node to become ready, and logs the phases that the node reports.
// It calls sample after each poll.
func awaitReady(b *testing.B, n *parts.Node, begun time.Time, patience time.Duration, sample func()) {
	for phase := ""; time.Since(begun) < patience; time.Sleep(50 * time.Millisecond) {
		body, ready := request(n.URL + "/readyz")
		sample()
		if now := digits.ReplaceAllString(body, "N"); now != phase {
			phase = now
			b.Logf("%5.2f s: %s", time.Since(begun).Seconds(), body)
		}
		if ready {
			return
		}
	}
	b.Fatalf("%s did not become ready", n.Name)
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

func peakMemoryMiB(b *testing.B, n *parts.Node) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	must(b, err)
	kib, err := strconv.ParseFloat(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(string(status))[1], 64)
	must(b, err)
	return kib / 1024
}
