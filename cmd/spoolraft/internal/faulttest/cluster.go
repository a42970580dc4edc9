package faulttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/proctree"
)

const (
	// clusterPatience limits each wait for the temporary cluster.
	clusterPatience = time.Minute
	// downtime is how long a killed node stays down.
	downtime = 2 * time.Second
	// portAttempts is how often a node is started, because another program may take a port that was free.
	portAttempts = 3

	tempKey = "test"
)

// tempCluster is the temporary cluster of a test. Its nodes are processes, so that one can really be killed.
type tempCluster struct {
	dir   string
	nodes []*tempNode
	admin *client.Client
}

type tempNode struct {
	name                   string
	api, sqs, peer, gossip string    // each is host:port
	releases               []func()  // of the reserved ports
	cmd                    *exec.Cmd // nil while the node is down
	exited                 chan struct{}
}

// withTempCluster starts a cluster, calls test, and removes the cluster. The test must restart nodes in the
// goroutine in which it is called, because Linux kills a node when the thread that started it ends.
func withTempCluster(ctx context.Context, warn func(string), test func(*tempCluster) error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	t := new(tempCluster)
	defer func() {
		if err := t.remove(); err != nil {
			warn("the temporary data could not be removed: " + err.Error())
		}
	}()
	if err := t.start(ctx); err != nil {
		return fmt.Errorf("the temporary cluster did not start: %w", err)
	}
	return test(t)
}

// start starts three nodes on free ports. The caller must call remove, even after an error.
func (t *tempCluster) start(ctx context.Context) (err error) {
	if t.dir, err = os.MkdirTemp("", "spoolraft-faults-"); err != nil {
		return err
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		n := &tempNode{name: name}
		t.nodes = append(t.nodes, n)
		for range portAttempts {
			n.kill()
			if err = n.choosePorts(); err == nil {
				err = t.launch(ctx, n)
			}
			if err == nil || ctx.Err() != nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	if t.admin, err = tempClient(t.addresses()...); err != nil {
		return err
	}
	return t.awaitHealthy(ctx)
}

// tempTransport closes idle connections early. A node closes one that has never carried a request after ten seconds,
// which is also when many producers end a delay. A request that changes a rule could then be lost, and is not retried.
var tempTransport = &http.Transport{MaxIdleConnsPerHost: parallelReads, IdleConnTimeout: 5 * time.Second}

func tempClient(addresses ...string) (*client.Client, error) {
	return client.New(client.Config{Nodes: addresses, InOrder: true, Key: tempKey, StallTimeout: clusterPatience / 2, RetryFor: clusterPatience, Transport: tempTransport})
}

func (t *tempCluster) endpoints() Endpoints {
	return Endpoints{API: t.addresses(), SQS: "http://" + t.nodes[0].sqs, Key: tempKey, Spool: client.DefaultSpool}
}

// target describes the cluster as if it were the user's.
func (t *tempCluster) target() (*Target, error) {
	target := &Target{Admin: t.admin, Endpoints: t.endpoints()}
	for _, address := range target.API {
		api, err := tempClient(address)
		if err != nil {
			return nil, err
		}
		target.Nodes = append(target.Nodes, Node{api, address})
	}
	return target, nil
}

// choosePorts finds free ports. The nodes cannot choose their own, because they must know where
// to join, and must come back at the same addresses.
func (n *tempNode) choosePorts() error {
	for _, address := range []*string{&n.api, &n.sqs, &n.peer, &n.gossip} {
		reserved, release, err := reservePort()
		if err != nil {
			return err
		}
		*address, n.releases = reserved, append(n.releases, release)
	}
	return nil
}

// launch starts a node, and waits until it listens.
func (t *tempCluster) launch(ctx context.Context, n *tempNode) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(t.dir, n.name+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(self, "serve", "--node-id", n.name, "--data", filepath.Join(t.dir, n.name), "--expect", "3", "--faults", "--insecure-any-key",
		"--http", n.api, "--sqs", n.sqs, "--peer", n.peer, "--gossip", n.gossip, "--join", t.nodes[0].gossip)
	cmd.Env, cmd.Stderr = without(os.Environ(), "SPOOLRAFT_", "OTEL_"), log
	tree, err := proctree.Start(cmd, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	exited := make(chan struct{})
	n.cmd, n.exited = cmd, exited
	go func() {
		_ = cmd.Wait() // The log has the reason.
		tree.Close()
		close(exited)
	}()
	return n.awaitPorts(ctx, log.Name())
}

func (n *tempNode) awaitPorts(ctx context.Context, logFile string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, clusterPatience, fmt.Errorf("node %s did not open its ports", n.name))
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-n.exited:
			log, _ := os.ReadFile(logFile) // The node's failure matters more than this one.
			return fmt.Errorf("node %s stopped: %s", n.name, lastLine(string(log)))
		case <-time.After(watchPause):
		}
		log, err := os.ReadFile(logFile)
		if err != nil || bytes.Contains(log, []byte(`"msg":"listening"`)) {
			return err
		}
	}
}

func (t *tempCluster) addresses() (all []string) {
	for _, n := range t.nodes {
		all = append(all, "http://"+n.api)
	}
	return all
}

// awaitCluster repeats step until it returns nil.
func awaitCluster(ctx context.Context, step func() error) error {
	until := time.Now().Add(clusterPatience)
	for {
		if err := step(); err == nil || ctx.Err() != nil || time.Now().After(until) {
			return err
		}
		time.Sleep(settlePause)
	}
}

func (t *tempCluster) awaitHealthy(ctx context.Context) error {
	return awaitCluster(ctx, func() error {
		status, err := t.admin.Cluster(ctx)
		if err == nil && (!status.Healthy || status.Well < len(t.nodes)) {
			return errors.New("the nodes did not become healthy")
		}
		return err
	})
}

// killAsLeader makes the node at an address the leader, and kills it.
func (t *tempCluster) killAsLeader(ctx context.Context, address string) error {
	n := t.nodes[slices.Index(t.addresses(), address)]
	err := awaitCluster(ctx, func() error {
		status, err := t.admin.Cluster(ctx)
		if err == nil && status.Leader != n.name {
			_, err = t.admin.TransferLead(ctx, n.name)
		}
		return err
	})
	if err == nil {
		n.kill()
	}
	return err
}

// killAllBut takes the quorum away from the node at an address.
func (t *tempCluster) killAllBut(address string) {
	for i, other := range t.addresses() {
		if other != address {
			t.nodes[i].kill()
		}
	}
}

// revive starts the killed nodes again, and waits until the cluster is healthy.
func (t *tempCluster) revive(ctx context.Context) error {
	for _, n := range t.nodes {
		if n.cmd != nil {
			continue
		}
		if err := t.launch(ctx, n); err != nil {
			return err
		}
	}
	return t.awaitHealthy(ctx)
}

func (n *tempNode) kill() {
	if n.cmd != nil {
		_ = n.cmd.Process.Kill() // It fails only if the node has exited.
		<-n.exited
		n.cmd = nil
	}
}

// remove kills the nodes and deletes their data.
func (t *tempCluster) remove() error {
	for _, n := range t.nodes {
		n.kill()
	}
	for _, n := range t.nodes {
		for _, release := range n.releases {
			release()
		}
	}
	return os.RemoveAll(t.dir)
}
