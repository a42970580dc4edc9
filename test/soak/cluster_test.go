//go:build docker

package soak

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const memoryMiB = 512

type node struct {
	name, container  string
	host             string // a loopback address of its own, on which it uses the default ports
	dataDir, logFile string
	exists           bool // whether it has a container
}

// version is a build of the server.
type version struct{ binary, image string }

// cluster is three containers on the host's network, and the software around them.
type cluster struct {
	t                 *testing.T
	released, current version
	out               string // the directory for results
	home              string // the operator's directory, with the certificates and the files of "cluster prepare"
	balancer          string // the host that all clients use
	roots             *x509.CertPool
	nodes             []*node
	environment       []string // for each node's next start
	key               string   // a stored API key with all scopes
	prometheus        string
	provider          provider
	kafka             topic
}

// steady returns the nodes that restart only in the first cycle.
func (c *cluster) steady() []*node { return c.nodes[:2] }

// troubled returns the node that is restarted, replaced and frozen in each cycle.
func (c *cluster) troubled() *node { return c.nodes[2] }

// startCluster sets up the last release, as an operator did a year ago.
func startCluster(t *testing.T, out string) *cluster {
	network := parts.LoopbackNetwork()
	c := &cluster{t: t, out: out, home: t.TempDir(), balancer: network + "10", roots: x509.NewCertPool()}
	c.environment = []string{"GODEBUG=memprofilerate=32768"} // The default is too coarse to explain a heap of a few MiB.
	c.build()
	prepare := []string{"cluster", "prepare", "prod", "--bootstrap", "manual", "--separate-keys"}
	for _, number := range []string{"1", "2", "3"} {
		name := "n" + number
		// The data is not in a temporary directory, which may be in memory and would count toward the limit.
		// The underscore hides it from Go's tools.
		n := &node{name: name, container: c.current.image + "-" + name, host: network + number,
			dataDir: filepath.Join(out, "_"+name), logFile: filepath.Join(out, name+".log")}
		c.nodes, prepare = append(c.nodes, n), append(prepare, name+"="+n.host)
	}
	c.createAuthorities()
	c.run(c.command(c.released.binary, prepare...))
	c.issueAPICertificate()
	c.key, c.provider.secret = strings.TrimSpace(c.read("prod/admin.key")), c.addSecret()
	for _, n := range c.nodes {
		t.Cleanup(func() {
			c.remove(n)
			must(t, os.RemoveAll(n.dataDir))
		})
		c.start(n, c.released)
	}
	c.docker("exec", c.nodes[0].container, "/spoolraft", "cluster", "bootstrap", "--data", "/data")
	for _, n := range c.nodes {
		c.awaitReady(n)
		s, err := c.sample(n)
		must(t, err)
		if s[budget] == 0 || s[budget] > memoryMiB {
			t.Fatalf("%s has a budget of %.0f MiB, so its container has no memory limit. Use a Docker engine that enforces limits.", n.name, s[budget])
		}
	}
	c.startBalancer()
	c.awaitHealthy()
	c.key = c.cli("key", "create", "load", "--scopes", "send,receive,read,admin")
	return c
}

func (c *cluster) build() {
	testtool.Need(c.t, testtool.Docker)
	parts.NeedRelease(c.t)
	released, err := parts.BuildRelease(c.t.TempDir())
	must(c.t, err)
	current := *prebuilt
	if current == "" {
		current = parts.Build(c.t)
	}
	c.released, c.current = c.buildImage(released), c.buildImage(current)
}

func (c *cluster) buildImage(binary string) version {
	dir, image := c.t.TempDir(), "spoolraft-soak-"+strings.ToLower(rand.Text()[:8])
	must(c.t, os.Mkdir(filepath.Join(dir, "data"), 0o755))
	c.run(exec.Command("cp", binary, filepath.Join(dir, "spoolraft")))
	c.docker("build", "--file", "../../tools/prebuilt.Dockerfile", "--tag", image, dir)
	c.t.Cleanup(func() { c.docker("rmi", "--force", image) })
	return version{binary, image}
}

// libraries returns the options that mount the binary's shared libraries, because the image has none.
func (c *cluster) libraries(v version) (options []string) {
	listing, err := exec.Command("ldd", v.binary).Output()
	if _, isStatic := errors.AsType[*exec.ExitError](err); isStatic {
		return nil
	}
	must(c.t, err)
	for _, path := range regexp.MustCompile(`/\S+`).FindAllString(string(listing), -1) {
		options = append(options, "--volume", path+":"+path+":ro")
	}
	return options
}

func (c *cluster) start(n *node, v version) {
	must(c.t, os.MkdirAll(n.dataDir, 0o700))
	limit := fmt.Sprint(memoryMiB, "m")
	// The image's health check would probe the default address, which on the host's network is not this node's.
	c.docker(slices.Concat([]string{"run", "--detach", "--name", n.container, "--network", "host", "--no-healthcheck",
		"--memory", limit, "--memory-swap", limit, "--user", fmt.Sprint(os.Getuid(), ":", os.Getgid()),
		"--env-file", c.write("environment", strings.Join(c.environment, "\n")), "--workdir", "/etc/spoolraft",
		"--volume", n.dataDir + ":/data", "--volume", c.path("prod/nodes/"+n.name) + ":/etc/spoolraft:ro"}, c.libraries(v),
		[]string{v.image, "serve", "--config", "config.yaml", "--pprof"})...)
	n.exists = true
}

// stop shuts a node down gracefully.
func (c *cluster) stop(n *node) {
	c.docker("stop", "-t", "90", n.container)
	c.checkAlive()
	c.remove(n)
}

// remove deletes a node's container, and keeps its log.
func (c *cluster) remove(n *node) {
	if !n.exists {
		return
	}
	log, err := os.OpenFile(n.logFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	must(c.t, err)
	defer log.Close()
	logs := testtool.Command(c.t, testtool.Docker, "logs", n.container)
	logs.Stdout, logs.Stderr = log, log
	err = logs.Run()
	c.docker("rm", "--force", n.container)
	n.exists = false
	must(c.t, err)
}

// checkAlive stops the test if a node has failed.
func (c *cluster) checkAlive() {
	for _, n := range c.nodes {
		killed, code, _ := strings.Cut(c.docker("inspect", "--format", "{{.State.OOMKilled}} {{.State.ExitCode}}", n.container), " ")
		if killed == "true" {
			c.t.Fatalf("%s was killed for memory; see %s", n.name, n.logFile)
		}
		if code != "0" {
			c.t.Fatalf("%s exited with code %s; see %s", n.name, code, n.logFile)
		}
	}
}

func (c *cluster) awaitHealthy() { c.cli("cluster", "status", "--wait", "3m") }

func (c *cluster) awaitReady(n *node) {
	await.UntilState(c.t, n.name+" is ready", func() (bool, error) {
		_, err := c.get(n, "/readyz")
		if err != nil {
			c.checkAlive()
		}
		return err == nil, err
	})
}

// transport returns a transport without connections.
func (c *cluster) transport() *http.Transport {
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: c.roots}, MaxIdleConnsPerHost: 256}
}

// transportUntil returns a transport whose connections end with a context, so that none counts in a node's sample.
// CloseIdleConnections would miss those of the clone that a client makes after a timeout.
func (c *cluster) transportUntil(lifetime context.Context) *http.Transport {
	transport := c.transport()
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			context.AfterFunc(lifetime, func() { conn.Close() })
		}
		return conn, err
	}
	return transport
}

func (c *cluster) client(transport *http.Transport) (*client.Client, error) {
	return client.New(client.Config{Nodes: []string{c.url(apiPort)}, Key: c.key, Transport: transport, RetryFor: 30 * time.Second})
}

func (c *cluster) directClient(transport *http.Transport) (*client.Client, error) {
	var urls []string
	for _, n := range c.steady() {
		urls = append(urls, "https://"+n.host+apiPort)
	}
	return client.New(client.Config{Nodes: urls, Key: c.key, Transport: transport, RetryFor: 30 * time.Second})
}

// get reads a path over a connection of its own.
func (c *cluster) get(n *node, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+n.host+apiPort+path, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true
	request.Header.Set("Authorization", "Bearer "+c.key)
	return do(c.transport(), request)
}

func do(transport *http.Transport, request *http.Request) ([]byte, error) {
	response, err := (&http.Client{Transport: transport, Timeout: 30 * time.Second}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", request.URL, response.Status, body)
	}
	return body, err
}
