package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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
)

// tempCluster is the cluster of "faults test". Its nodes are processes, so that one can really be killed.
// It must be used from one locked thread, because Linux signals a node when the thread that started it ends.
type tempCluster struct {
	dir   string
	nodes []*tempNode
}

type tempNode struct {
	name                   string
	api, sqs, peer, gossip string // each is host:port
	cmd                    *exec.Cmd
	exited                 chan struct{}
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
	return nil
}

// choosePorts finds ports that are free now. The nodes cannot choose their own, because they must know where
// to join, and must come back at the same addresses.
func (n *tempNode) choosePorts() error {
	for _, address := range []*string{&n.api, &n.sqs, &n.peer, &n.gossip} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		defer l.Close()
		*address = l.Addr().String()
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
	cmd.Env, cmd.Stderr = environWithout("SPOOLRAFT_", "OTEL_"), log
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

func (t *tempCluster) awaitHealthy(ctx context.Context, api *client.Client) error {
	return awaitCluster(ctx, func() error {
		status, err := api.Cluster(ctx)
		if err == nil && (!status.Healthy || status.Well < len(t.nodes)) {
			return errors.New("the nodes did not become healthy")
		}
		return err
	})
}

// killAsLeader makes the node at an address the leader, and kills it.
func (t *tempCluster) killAsLeader(ctx context.Context, api *client.Client, address string) (*tempNode, error) {
	n := t.nodes[slices.Index(t.addresses(), address)]
	err := awaitCluster(ctx, func() error {
		status, err := api.Cluster(ctx)
		if err == nil && status.Leader != n.name {
			_, err = api.TransferLead(ctx, n.name)
		}
		return err
	})
	if err == nil {
		n.kill()
	}
	return n, err
}

// revive starts a killed node again after the downtime.
func (t *tempCluster) revive(ctx context.Context, n *tempNode) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(downtime):
		return t.launch(ctx, n)
	}
}

func (n *tempNode) kill() {
	if n.cmd != nil {
		_ = n.cmd.Process.Kill() // It fails only if the node has exited.
		<-n.exited
	}
}

// remove kills the nodes and deletes their data.
func (t *tempCluster) remove() error {
	for _, n := range t.nodes {
		n.kill()
	}
	return os.RemoveAll(t.dir)
}

// environWithout returns this process's environment without the variables that have one of the prefixes.
func environWithout(prefixes ...string) []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}
