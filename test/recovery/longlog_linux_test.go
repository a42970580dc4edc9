package recovery

import (
	"flag"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/proxy"
)

var (
	entries    = flag.Int("entries", 0, "the number of entries in the log (0: skip the benchmark)")
	entryBytes = flag.Int("entry-size", 1, "the size of the payload of each entry, in bytes")
	roundTrip  = flag.Duration("round-trip", 30*time.Millisecond, "the round trip between the nodes that copy the log")
	memory     = flag.String("memory", "256MiB", "the --memory of the nodes that copy the log")
	newBinary  = flag.String("new-binary", "", "the program of the node that joins (default: the same as the other's)")
)

// BenchmarkCopyALongLog measures how long a distant node takes to become ready after it has joined a node with a long
// log, and the peak memory of both. A trickle of sends goes on meanwhile, because an idle node would take a snapshot.
func BenchmarkCopyALongLog(b *testing.B) {
	if *entries == 0 {
		b.Skip("run make measure-catch-up")
	}
	nodes := distantPair(b)
	old, added := nodes[0], nodes[1]
	old.Join = nil
	if *newBinary != "" {
		added.Binary = *newBinary
	}
	old.Start(b)
	old.AwaitReady(b)
	queueURL := old.URL + "/v1/spools/default/queues/" + queue
	mustCreate(b, http.MethodPut, queueURL, "")
	payload := filler.Text(*entryBytes)
	send := func() { mustCreate(b, http.MethodPost, queueURL+"/send", payload) }
	for range *entries {
		send() // Concurrent sends would share entries.
	}
	peakBefore := peakMemoryMiB(b, old)

	begun := time.Now()
	added.Start(b)
	awaitReady(b, added, begun, time.Hour, send)
	took := time.Since(begun)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took.Seconds(), "s")
	b.ReportMetric(float64(*entries)/took.Seconds(), "entries/s")
	b.ReportMetric(peakMemoryMiB(b, old)-peakBefore, "leader-RSS-growth-MiB")
	b.ReportMetric(peakMemoryMiB(b, added), "peak-RSS-MiB")
}

// distantPair returns two nodes that are yet to be started, and reach each other through a proxy that delays.
func distantPair(b *testing.B) []*parts.Node {
	links := proxy.New(1)
	b.Cleanup(links.Close)
	links.SetDelay(*roundTrip/2, "nobody")
	nodes := parts.NewNodes(b, program(b), b.TempDir(), 2)
	for _, n := range nodes {
		address, err := links.Listen(n.Name, n.Name, n.Peer, proxy.As("peer"))
		must(b, err)
		n.Flags = []string{"--insecure-any-key", "--log-level", "error", "--memory", *memory, "--advertise", address}
	}
	return nodes
}

func mustCreate(b *testing.B, method, url, body string) {
	r, err := http.NewRequestWithContext(b.Context(), method, url, strings.NewReader(body))
	must(b, err)
	r.Header.Set("Authorization", "Bearer dev")
	response, err := http.DefaultClient.Do(r)
	must(b, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(b, err)
	if response.StatusCode != http.StatusCreated {
		b.Fatalf("%s %s: %s: %s", method, url, response.Status, text)
	}
}
