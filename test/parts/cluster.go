package parts

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Node is one process of a cluster.
type Node struct {
	Name, URL string
	Data      string   // the data directory
	Gossip    string   // the gossip address
	Binary    string   // the path of the server binary
	Flags     []string // additional flags for the next start
	Env       []string // variables in addition to the test's environment
	flags     []string
	process   *exec.Cmd
}

// Start starts the process, or restarts it after Kill. The process is killed when the test
// ends.
func (n *Node) Start(t testing.TB) {
	t.Helper()
	n.process = exec.Command(n.Binary, append(slices.Clone(n.flags), n.Flags...)...)
	n.process.Env, n.process.Stderr = append(os.Environ(), n.Env...), t.Output()
	if err := n.process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
}

// Kill kills the process and waits for it to exit.
func (n *Node) Kill() {
	_ = n.process.Process.Kill() // The process may have exited already.
	_ = n.process.Wait()
}

// PID returns the id of the most recently started process.
func (n *Node) PID() int { return n.process.Process.Pid }

// Signal sends a signal to the process.
func (n *Node) Signal(t testing.TB, signal os.Signal) {
	t.Helper()
	if err := n.process.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
}

// Restart stops the node gracefully, starts it again and waits until it is ready.
func (n *Node) Restart(t testing.TB) {
	t.Helper()
	n.Signal(t, os.Interrupt)
	if err := n.process.Wait(); err != nil {
		t.Fatalf("%s did not stop cleanly: %v", n.Name, err)
	}
	n.Start(t)
	n.awaitReady(t)
}

// readyTimeout is how long a node may take to become ready.
const readyTimeout = time.Minute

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
	dir := t.TempDir()
	gossip := make([]string, size)
	for i := range gossip {
		gossip[i] = FreeAddress(t)
	}
	var nodes []*Node
	for i := range size {
		n := &Node{Name: fmt.Sprint("n", i+1), Binary: binary, Gossip: gossip[i], Flags: flags}
		api := FreeAddress(t)
		n.URL, n.Data = "http://"+api, filepath.Join(dir, n.Name)
		n.flags = []string{"serve", "--node-id", n.Name, "--data", n.Data, "--http", api, "--peer", FreeAddress(t),
			"--gossip", gossip[i], "--join", strings.Join(gossip, ","), "--expect", fmt.Sprint(size), "--insecure-any-key", "--log-level", "error"}
		n.Start(t)
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		n.awaitReady(t)
	}
	return nodes
}

func (n *Node) awaitReady(t testing.TB) {
	t.Helper()
	for end := time.Now().Add(readyTimeout); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		response, err := http.Get(n.URL + "/readyz")
		if err != nil {
			continue
		}
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return
		}
	}
	t.Fatalf("%s is not ready after %v", n.Name, readyTimeout)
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
// ephemeral range, so no outgoing connection can take it. Until the test ends, it holds an abstract Unix
// socket that is named after the address. Other tests and the fault harness use that name as a lock, so
// they skip the port.
func FreeAddress(t testing.TB) string {
	t.Helper()
	for range 5000 {
		address := fmt.Sprint("127.0.0.1:", 10_000+lastPort.Add(1)%20_000)
		reservation, err := net.Listen("unix", "@spoolraft-test-"+address)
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
