//go:build docker

package soak

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var (
	cycleTime  = flag.Duration("cycle", 640*time.Second, "the least time for which the load of a cycle lasts")
	cycles     = flag.Int("cycles", 5, "number of cycles; with one, the nodes' growth is not checked")
	rate       = flag.Float64("rate", 100, "messages per second, besides the backlogs")
	maxWait    = flag.Duration("max-wait", 10*time.Second, "the longest time from a send to its delivery during planned steps; 0 is for a busy machine")
	backlogMiB = flag.Int("backlog-mib", 768, "size of the queue's backlog in each cycle")
	prebuilt   = flag.String("binary", "", "absolute path of the server's binary (default: build it)")
)

// isTimed reports whether the machine is expected to carry the load, so that lateness means a fault.
func isTimed() bool { return *maxWait > 0 }

func TestSoak(t *testing.T) {
	testtier.Need(t, testtier.All, "starts containers, Kafka and Prometheus")
	if *cycles < 1 || *cycles == 2 || *cycleTime < 10*time.Second {
		t.Fatal("The last cycle is compared with the second. Use one cycle or at least three, of at least 10s.")
	}
	out, err := filepath.Abs("../../out/soak")
	must(t, err)
	must(t, os.RemoveAll(out))
	must(t, os.MkdirAll(out, 0o755))

	c := startCluster(t, out)
	c.startPrometheus()
	c.installClients()
	createQueues(c)
	c.acceptWebhooks(c.provider.secret)
	c.startKafka()
	c.awaitScrapes()
	t.Logf("%d cycles of %v at %.0f messages per second, with a backlog of %d MiB", *cycles, *cycleTime, *rate, *backlogMiB)
	r := record(c)
	if *cycles == 1 {
		runCycle(c, r, 1, *rate)
		return
	}
	atRest := map[*node][]sample{}
	for number := 1; number <= *cycles; number++ {
		runCycle(c, r, number, *rate)
		c.renewLogSegment()
		loadEnded := time.Now()
		for _, n := range c.steady() {
			c.awaitRest(n, number, loadEnded)
		}
		for _, n := range c.steady() {
			s := c.sampleAtRest(n, number)
			t.Logf("cycle %d: %s has %v", number, n.name, s)
			atRest[n] = append(atRest[n], s)
		}
		if compared := number == 2 || number == *cycles; compared {
			for _, n := range c.steady() {
				size := c.sizeAfterExpiry(n, loadEnded)
				t.Logf("cycle %d: %s has %s=%.4g", number, n.name, idleSize, size)
				atRest[n][number-1][idleSize] = size
			}
		}
	}
	for _, n := range c.steady() {
		for _, change := range lastingChanges(atRest[n]) {
			t.Errorf("%s: %s", n.name, change)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
