package networks

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var binary = flag.String("binary", "", "the program to test (default: a build of this checkout)")

const (
	apiPort, peerPort, gossipPort = 8080, 7000, 7946

	queues = "/v1/spools/default/queues/"
)

// site is three hosts on a bridge. The bridge has a namespace of its own, from which the test calls the nodes.
type site struct {
	t      *testing.T
	hub    string // the bridge's namespace
	hosts  []*host
	flags  []string
	client *http.Client
}

// host is a namespace with one node.
type host struct {
	name, namespace, ip, data string
	binary                    string
	process                   *parts.Process
}

func addressOf(number int) string { return fmt.Sprint("10.77.0.", number) }

var sites atomic.Int64

// program skips the test unless it can run, and returns the server's binary.
func program(t *testing.T) string {
	testtier.Need(t, testtier.All, "starts the binary")
	testtool.Need(t, testtool.IP)
	testtool.Need(t, testtool.NFT)
	if *binary != "" {
		return *binary
	}
	return parts.Build(t)
}

// newSite starts a cluster with the queue q.
func newSite(t *testing.T, binary string, flags ...string) *site {
	s := &site{t: t, flags: flags, hub: fmt.Sprintf("spoolraft-%d-%d", os.Getpid(), sites.Add(1))}
	s.client = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: s.dial, DisableKeepAlives: true}}
	s.addNamespace(s.hub)
	s.run(s.hub, "ip link add hub type bridge && ip addr add "+addressOf(254)+"/24 dev hub && ip link set hub up")
	for number := 1; number <= 3; number++ {
		name := fmt.Sprint("n", number)
		h := &host{name: name, namespace: s.hub + "-" + name, ip: addressOf(number), data: filepath.Join(t.TempDir(), name), binary: binary}
		s.addNamespace(h.namespace)
		s.run(s.hub, fmt.Sprintf("ip link add %s type veth peer name eth0 netns %s && ip link set %[1]s master hub up", name, h.namespace))
		s.run(h.namespace, "ip addr add "+h.ip+"/24 dev eth0 && ip link set eth0 up")
		s.run(h.namespace, "nft 'add table ip faults; add chain ip faults input { type filter hook input priority 0; }'")
		s.hosts = append(s.hosts, h)
	}
	for _, h := range s.hosts {
		s.start(h)
	}
	s.awaitReady()
	s.must(s.leader(), "PUT", queues+"q", "{}")
	return s
}

func (s *site) addNamespace(name string) {
	ip := testtool.Need(s.t, testtool.IP)
	if out, err := exec.Command(ip, "netns", "add", name).CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	s.t.Cleanup(func() {
		if out, err := exec.Command(ip, "netns", "delete", name).CombinedOutput(); err != nil {
			s.t.Errorf("%v: %s", err, out)
		}
	})
	s.run(name, "ip link set lo up")
}

func (s *site) command(namespace string, args ...string) *exec.Cmd {
	cmd := exec.Command(testtool.Need(s.t, testtool.IP), append([]string{"netns", "exec", namespace}, args...)...)
	cmd.Env = testtool.Env(s.t, testtool.IP, testtool.NFT)
	return cmd
}

// run runs a shell script in a namespace, and returns its output.
func (s *site) run(namespace, script string) string {
	s.t.Helper()
	out, err := s.command(namespace, "sh", "-c", "PATH=$PATH:/usr/sbin; "+script).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

// drop makes a host silently drop the arriving packets that match an nft expression.
func (s *site) drop(h *host, match string) {
	s.run(h.namespace, "nft 'add rule ip faults input "+match+" drop'")
}

// start starts a node that chooses its own address, and whose log is small enough for early snapshots.
func (s *site) start(h *host) {
	var join []string
	for _, other := range s.hosts {
		join = append(join, fmt.Sprint(other.ip, ":", gossipPort))
	}
	cmd := s.command(h.namespace, h.binary, "serve", "--node-id", h.name, "--data", h.data, "--insecure-any-key", "--log-level", "warn",
		"--http", fmt.Sprint(":", apiPort), "--peer", fmt.Sprint(":", peerPort), "--gossip", fmt.Sprint(":", gossipPort),
		"--expect", "3", "--join", strings.Join(join, ","))
	cmd.Args = append(cmd.Args, s.flags...)
	cmd.Env = append(cmd.Env, "SPOOLRAFT_TRUSTED_NETWORK=true") // The latest release would reject the flag.
	cmd.Env = append(cmd.Env, "SPOOLRAFT_TEST_SNAPSHOT_BYTES=2000000", "SPOOLRAFT_TEST_SEGMENT_BYTES=1000000")
	cmd.Stdout, cmd.Stderr = s.t.Output(), s.t.Output()
	h.process = parts.Launch(s.t, cmd)
}

// dial opens a connection from the bridge's namespace.
func (s *site) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // The thread stays locked, so it ends with this goroutine.
		var namespace *os.File
		if namespace, err = os.Open("/run/netns/" + s.hub); err != nil {
			return
		}
		defer namespace.Close()
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
		}
	}()
	<-done
	return conn, err
}

// call returns the status and the body of a response, or 0 and the error.
func (s *site) call(h *host, method, path, body string) (status int, text string) {
	request, err := http.NewRequestWithContext(s.t.Context(), method, fmt.Sprintf("http://%s:%d%s", h.ip, apiPort, path), strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	request.Header.Set("Authorization", "Bearer test")
	response, err := s.client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(data)
}

// must repeats a request until it succeeds, and returns the body of the response.
func (s *site) must(h *host, method, path, body string) (text string) {
	s.t.Helper()
	await.UntilState(s.t, method+" "+path+" at "+h.name, func() (bool, string) {
		var status int
		status, text = s.call(h, method, path, body)
		return status/100 == 2, text
	})
	return text
}

func (s *site) awaitReady() {
	for _, h := range s.hosts {
		s.must(h, "GET", "/readyz", "")
	}
}

// leader returns the host that leads, as the first running node sees it.
func (s *site) leader() (leader *host) {
	asked := s.hosts[0]
	if !asked.process.Running() {
		asked = s.hosts[1]
	}
	await.Until(s.t, "a leader is known", func() bool {
		var status struct{ Leader string }
		if err := json.Unmarshal([]byte(s.must(asked, "GET", "/v1/cluster", "")), &status); err != nil {
			s.t.Fatal(err)
		}
		for _, h := range s.hosts {
			if h.name == status.Leader {
				leader = h
			}
		}
		return leader != nil
	})
	return leader
}

// appliedIndex returns the index of the last log entry that a node has applied.
func (s *site) appliedIndex(h *host) int {
	var status struct {
		Nodes []struct {
			Name         string
			AppliedIndex int
		}
	}
	if err := json.Unmarshal([]byte(s.must(h, "GET", "/v1/cluster", "")), &status); err != nil {
		s.t.Fatal(err)
	}
	for _, node := range status.Nodes {
		if node.Name == h.name {
			return node.AppliedIndex
		}
	}
	s.t.Fatalf("%s does not list itself", h.name)
	return 0
}

// snapshotIndex returns the index of the last log entry in a node's snapshots, or 0 if it has none.
func (h *host) snapshotIndex(t *testing.T) (newest int) {
	// A snapshot's name is term-index-time, and ends in .tmp until the snapshot is complete.
	paths, _ := filepath.Glob(filepath.Join(h.data, "snapshots", "*-*-*[0-9]")) // The pattern is valid.
	for _, path := range paths {
		index, err := strconv.Atoi(strings.Split(filepath.Base(path), "-")[1])
		if err != nil {
			t.Fatal(err)
		}
		newest = max(newest, index)
	}
	return newest
}
