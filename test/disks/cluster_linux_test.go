package disks

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var otherBinary = flag.String("binary", "", "test this server instead of the checkout's")

func server(t *testing.T) string {
	testtier.Need(t, testtier.All, "mounts file systems")
	testtool.Need(t, testtool.Mount)
	t.Parallel()
	if *otherBinary != "" {
		return *otherBinary
	}
	return parts.Build(t)
}

// cluster is some nodes, each on a volume, and the messages that they have acknowledged.
type cluster struct {
	t       *testing.T
	nodes   []*parts.Node
	volumes []*volume
	api     *client.Client
	sent    int
	acked   map[string]bool
}

func newCluster(t *testing.T, binary, kind string, size int, mkfsFlags ...string) *cluster {
	c := &cluster{t: t, nodes: parts.NewNodes(t, binary, t.TempDir(), size), acked: make(map[string]bool)}
	for _, n := range c.nodes {
		c.volumes = append(c.volumes, newVolume(t, kind, n.Data, mkfsFlags...))
	}
	var err error
	c.api, err = client.New(client.Config{Nodes: parts.URLs(c.nodes), Key: "test"})
	must(t, err)
	return c
}

// onEachDisk runs a test on each file system, with one node and with three.
func onEachDisk(t *testing.T, binary string, test func(*testing.T, *cluster)) {
	for kind := range fileSystems {
		for _, size := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/%d", kind, size), func(t *testing.T) {
				t.Parallel()
				test(t, newCluster(t, binary, kind, size))
			})
		}
	}
}

// begin starts the nodes with the given flags, and stores some messages.
func (c *cluster) begin(flags ...string) {
	for _, n := range c.nodes {
		n.Flags = append([]string{"--insecure-any-key", "--log-level", "warn"}, flags...)
	}
	c.start()
	_, err := c.api.CreateQueue(c.t.Context(), "orders", client.Settings{})
	must(c.t, err)
	c.store(20, 16<<10)
}

func (c *cluster) start() {
	for _, n := range c.nodes {
		n.Start(c.t)
	}
	for _, n := range c.nodes {
		n.AwaitReady(c.t)
	}
}

func (c *cluster) kill() {
	for _, n := range c.nodes {
		n.Kill()
	}
}

func (c *cluster) eachVolume(do func(*volume)) {
	for _, v := range c.volumes {
		do(v)
	}
}

func (c *cluster) allRun() bool {
	return !slices.ContainsFunc(c.nodes, func(n *parts.Node) bool { return !n.Running() })
}

// send tries to store a new message.
func (c *cluster) send(bytes int) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
	defer cancel()
	c.sent++
	payload := filler.Pad(fmt.Sprintf("<%d>", c.sent), bytes)
	_, err := c.api.Send(ctx, "orders", client.Message{Payload: []byte(payload)})
	if err == nil {
		c.acked[payload] = true
	}
	return err
}

func (c *cluster) store(messages, bytes int) {
	for range messages {
		await.UntilState(c.t, "a send succeeds", func() (bool, error) { err := c.send(bytes); return err == nil, err })
	}
}

// rebootAndAudit checks that every node starts from what its disk really holds, and that no acknowledged message is lost.
func (c *cluster) rebootAndAudit() {
	c.kill()
	c.eachVolume((*volume).remount)
	c.start()
	await.UntilState(c.t, "every acknowledged message is delivered", func() (bool, string) {
		deliveries, err := c.api.ReceiveBatch(c.t.Context(), "orders", 100, 0)
		for _, d := range deliveries {
			delete(c.acked, string(d.Payload))
		}
		return len(c.acked) == 0, fmt.Sprint(len(c.acked), " are missing: ", err)
	})
}

// metric returns the value of a series without labels, or 0.
func metric(n *parts.Node, name string) (value float64) {
	response, err := http.Get(n.URL + "/metrics")
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	_, rest, _ := strings.Cut(string(page), "\nspoolraft_"+name+" ")
	_, _ = fmt.Sscan(rest, &value)
	return value
}
