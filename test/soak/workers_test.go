//go:build docker

package soak

import (
	"bufio"
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// workerQueues has a queue for each of the shipped workers.
var workerQueues = []string{"go", "python", "typescript"}

func (c *cluster) installClients() {
	install := exec.Command("make", "-s", "-C", c.source("."), "python-env", "typescript")
	install.Env = testtool.Env(c.t, testtool.Python, testtool.Node, testtool.NPM)
	c.run(install)
}

// worker returns a command that prints the payloads of a queue.
func (c *cluster) worker(queue string) *exec.Cmd {
	switch queue {
	case "python":
		return c.command(c.source("out/python/venv/bin/python"), "-B", c.source("test/soak/testdata/worker.py"), queue)
	case "typescript":
		return c.command(testtool.Need(c.t, testtool.Node), c.source("test/soak/testdata/worker.mjs"), queue)
	default:
		return c.command(c.current.binary, "work", queue, "--", "awk", "{ print }")
	}
}

// deployment is one process of each worker, with an API key of their own.
type deployment struct {
	keyName, key string
	processes    []*parts.Process
	readers      sync.WaitGroup
}

func (y *cycle) deployWorkers() *deployment {
	d := &deployment{keyName: "workers-" + strings.ToLower(rand.Text()[:8])}
	d.key = y.cli("key", "create", d.keyName, "--scopes", "receive,read")
	for _, queue := range workerQueues {
		output, input, err := os.Pipe()
		must(y.t, err)
		cmd := y.worker(queue)
		cmd.Stdout = input
		cmd.Env = append(cmd.Env, "SPOOLER_API="+y.url(tcpPort), "SPOOLER_KEY="+d.key, "PYTHONPATH="+y.source("clients/python/src"))
		d.processes = append(d.processes, y.launch(queue, cmd))
		input.Close()
		d.readers.Go(func() {
			defer output.Close()
			for lines := bufio.NewScanner(output); lines.Scan(); {
				y.ledger.receive(queue, lines.Bytes())
			}
		})
	}
	return d
}

// retire stops the workers, and revokes their key.
func (y *cycle) retire(d *deployment) {
	for i, p := range d.processes {
		if !p.Running() || p.Stop(y.t, syscall.SIGTERM) != 0 {
			y.t.Errorf("the %s worker has failed; see its log in %s", workerQueues[i], y.out)
		}
	}
	d.readers.Wait()
	y.cli("key", "revoke", d.keyName)
	revoked, err := client.New(client.Config{Nodes: []string{y.url(apiPort)}, Key: d.key, Transport: y.connections})
	must(y.t, err)
	_, err = revoked.Receive(y.t.Context(), workerQueues[0], 0)
	if refusal, ok := errors.AsType[*client.Error](err); !ok || refusal.Status != http.StatusUnauthorized {
		y.t.Errorf("a receive with a revoked key got %v", err)
	}
}

func (y *cycle) rotateKey() {
	old := y.workers
	y.workers = y.deployWorkers()
	y.retire(old)
	y.awaitWorkers(time.Now().Add(patience))
}

// awaitWorkers waits until each worker has run a job that is sent from now on.
func (y *cycle) awaitWorkers(end time.Time) {
	now := time.Now()
	for _, queue := range workerQueues {
		y.expect("the "+queue+" worker runs a new job", end, func() bool {
			return y.ledger.has(queue, func(f *fate) bool { return f.received > 0 && f.sentAt.After(now) })
		})
	}
}
