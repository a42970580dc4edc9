package limits

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const mib = 1 << 20

// cluster is three nodes, each with a small disk of its own.
type cluster struct {
	t     *testing.T
	nodes []*parts.Node
	api   *client.Client
}

func needMounts(t *testing.T) {
	testtier.Need(t, testtier.All, "starts the binary")
	testtool.Need(t, testtool.Mount)
}

func start(t *testing.T, binary string, memoryMiB, diskMiB int) *cluster {
	c := &cluster{t: t, nodes: parts.NewNodes(t, binary, t.TempDir(), 3)}
	for _, n := range c.nodes {
		c.must(os.Mkdir(n.Data, 0o700))
		c.must(testtool.Command(t, testtool.Mount, "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm", diskMiB), "tmpfs", n.Data).Run())
		t.Cleanup(func() { c.must(exec.Command("umount", n.Data).Run()) })
		n.Flags = []string{"--insecure-any-key", "--log-level", "error", "--memory", fmt.Sprint(memoryMiB, "MiB")}
		n.Start(t)
	}
	c.awaitReady()
	var err error
	c.api, err = client.New(client.Config{Nodes: parts.URLs(c.nodes), Key: "dev"})
	c.must(err)
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// eventually repeats a request until it succeeds.
func (c *cluster) eventually(what string, request func() error) {
	c.t.Helper()
	await.UntilState(c.t, what, func() (bool, string) {
		err := request()
		return err == nil, fmt.Sprint(err, "; free MiB: ", c.freeMiB())
	})
}

func (c *cluster) awaitReady() {
	for _, n := range c.nodes {
		n.AwaitReady(c.t)
	}
}

func queueName(i int) string { return fmt.Sprint("q", i) }

// createQueues creates the queues q0, q1 and so on.
func (c *cluster) createQueues(count int) {
	for i := range count {
		_, err := c.api.CreateQueue(c.t.Context(), queueName(i), client.Settings{DedupWindowSeconds: new(3600), LeaseTimeoutSeconds: new(5)})
		c.must(err)
	}
}

// createTopic creates a topic to which the first queues subscribe, and returns its path.
func (c *cluster) createTopic(subscribers int) string {
	name := fmt.Sprint("t", subscribers)
	_, err := c.api.CreateTopic(c.t.Context(), name, client.TopicSettings{DedupWindowSeconds: new(3600)})
	c.must(err)
	for i := range subscribers {
		_, err = c.api.Subscribe(c.t.Context(), name, queueName(i), client.SubscribeOptions{})
		c.must(err)
	}
	return "/topics/" + name + "/publish-batch"
}

// deleteQueues deletes the queues after q0.
func (c *cluster) deleteQueues(count int) {
	for i := 1; i < count; i++ {
		c.eventually("a queue is deleted", func() error {
			if err := c.api.DeleteQueue(c.t.Context(), queueName(i), ""); !errors.Is(err, client.QueueNotFound) {
				return err
			}
			return nil
		})
	}
}

// awaitRoom waits until the cluster accepts a large message again, and every node is ready.
func (c *cluster) awaitRoom() {
	c.eventually("sends are accepted again", func() error {
		_, err := c.api.Send(c.t.Context(), queueName(0), client.Message{Payload: []byte(filler.Text(mib))})
		return err
	})
	c.awaitReady()
}

func (c *cluster) freeMiB() (free []int) {
	for _, n := range c.nodes {
		var disk syscall.Statfs_t
		c.must(syscall.Statfs(n.Data, &disk))
		free = append(free, int(disk.Bavail)*int(disk.Bsize)/mib)
	}
	return free
}

// peakMiB returns the peak resident memory of a node, without mapped files such as the program.
func peakMiB(n *parts.Node) (int, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	kib := func(field string) (value int) {
		_, rest, _ := strings.Cut(string(status), field+":")
		_, errField := fmt.Sscan(rest, &value)
		err = errors.Join(err, errField)
		return value
	}
	peak := kib("VmHWM") - kib("RssFile") - kib("RssShmem")
	return peak >> 10, err
}

func resetPeak(n *parts.Node) error {
	const onlyThePeak = "5"
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.PID()), []byte(onlyThePeak), 0)
}
