package parts

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// Node is one process of a cluster.
type Node struct {
	Name, URL string
	Data      string    // the data directory
	Gossip    string    // the gossip address
	Peer      string    // the address for other nodes
	Join      []string  // the gossip addresses of the nodes that form the cluster; nil for a single node
	Log       io.Writer // receives the output; nil for the test's output
	Binary    string    // the path of the server binary
	Flags     []string  // additional flags for the next start
	Env       []string  // variables in addition to the test's environment
	flags     []string
	process   *Process
}

// NewNodes returns the nodes n1, n2 and so on of a cluster that is yet to be started. Their data
// directories are in dir.
func NewNodes(t testing.TB, binary, dir string, size int) []*Node {
	t.Helper()
	nodes, gossip := make([]*Node, size), make([]string, size)
	for i := range nodes {
		name := fmt.Sprint("n", i+1)
		gossip[i] = FreeAddress(t)
		nodes[i] = &Node{Name: name, URL: "http://" + FreeAddress(t), Data: filepath.Join(dir, name),
			Gossip: gossip[i], Peer: FreeAddress(t), Join: gossip, Binary: binary}
	}
	return nodes
}

// Args returns the arguments with which the node starts.
func (n *Node) Args() []string {
	args := []string{"serve", "--node-id", n.Name, "--data", n.Data, "--http", strings.TrimPrefix(n.URL, "http://"), "--peer", n.Peer, "--gossip", n.Gossip}
	if n.Join != nil {
		args = append(args, "--join", strings.Join(n.Join, ","), "--expect", fmt.Sprint(len(n.Join)))
	}
	return slices.Concat(args, n.flags, n.Flags)
}

// Start starts the process, or restarts it after Kill. The process is killed when the test
// ends.
func (n *Node) Start(t testing.TB) {
	t.Helper()
	cmd, log := exec.Command(n.Binary, n.Args()...), cmp.Or(n.Log, t.Output())
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), n.Env...), log, log
	n.process = Launch(t, cmd)
}

// Kill kills the process and waits for it to exit.
func (n *Node) Kill() { n.process.Kill() }

// Running reports whether the most recently started process is yet to exit.
func (n *Node) Running() bool { return n.process.Running() }

// PID returns the id of the most recently started process.
func (n *Node) PID() int { return n.process.cmd.Process.Pid }

// Signal sends a signal to the process.
func (n *Node) Signal(t testing.TB, signal os.Signal) { t.Helper(); n.process.Signal(t, signal) }

// AwaitReady waits until the node is ready.
func (n *Node) AwaitReady(t testing.TB) { t.Helper(); n.process.AwaitReady(t, n.URL) }

// Stop shuts the node down gracefully.
func (n *Node) Stop(t testing.TB) {
	t.Helper()
	if code := n.process.Stop(t, os.Interrupt); code != 0 {
		t.Fatalf("%s stopped with code %d", n.Name, code)
	}
}

// Restart stops the node gracefully, starts it again and waits until it is ready.
func (n *Node) Restart(t testing.TB) {
	t.Helper()
	n.Stop(t)
	n.Start(t)
	n.AwaitReady(t)
}

// StartCluster builds the server and starts a cluster with the nodes n1, n2 and so on. The
// nodes accept any API key, run with the given additional flags, and are killed when the test
// ends.
func StartCluster(t testing.TB, size int, flags ...string) []*Node {
	t.Helper()
	return StartClusterOf(t, Build(t), size, flags...)
}

// StartClusterOf is like StartCluster, but uses an existing binary.
func StartClusterOf(t testing.TB, binary string, size int, flags ...string) []*Node {
	t.Helper()
	nodes := NewNodes(t, binary, t.TempDir(), size)
	for _, n := range nodes {
		n.flags, n.Flags = []string{"--insecure-any-key", "--log-level", "error"}, flags
		n.Start(t)
	}
	for _, n := range nodes {
		n.AwaitReady(t)
	}
	return nodes
}

// URLs returns the addresses of the nodes' APIs.
func URLs(nodes []*Node) []string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.URL)
	}
	return all
}

// lastPort starts at a random value, so that concurrent test processes try different ports.
var lastPort = func() *atomic.Uint32 {
	var port atomic.Uint32
	port.Store(rand.Uint32N(1 << 16))
	return &port
}()

// FreeAddress returns a loopback address that is free for both TCP and UDP. Its port is below the
// ephemeral range, so no outgoing connection can take it, and above 10080, the highest that browsers refuse.
// Until the test ends, it holds the port's lock.
func FreeAddress(t testing.TB) string {
	t.Helper()
	for range 5000 {
		port := int(10_100 + lastPort.Add(1)%19_900)
		address := fmt.Sprint("127.0.0.1:", port)
		reservation, err := lockPort(port)
		if err != nil {
			continue
		}
		t.Cleanup(func() { reservation.Close() })
		tcp, err := net.Listen("tcp", address)
		if err != nil {
			continue
		}
		udp, err := net.ListenPacket("udp", address)
		tcp.Close()
		if err != nil {
			continue
		}
		udp.Close()
		return address
	}
	t.Fatal("no port is free")
	return ""
}

// lockPort makes other tests and the fault harness skip a port. The lock is an abstract Unix socket, which only Linux
// has. Elsewhere, it is the port 20,000 above.
func lockPort(port int) (net.Listener, error) {
	if runtime.GOOS == "linux" {
		return net.Listen("unix", fmt.Sprint("@spoolraft-test-127.0.0.1:", port))
	}
	return net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+20_000))
}
