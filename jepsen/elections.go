package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/jepsen/internal/runner"
)

// electionsCommand saturates a healthy cluster and all processors, and fails if the term changes. It
// records no history, so it can run for any length of time.
func electionsCommand(ctx context.Context, args []string, out, errOut io.Writer) (err error) {
	o := &options{deploy: "process", logStore: "wal", seed: 1}
	f := flag.NewFlagSet("jepsen elections", flag.ContinueOnError)
	f.SetOutput(errOut)
	f.DurationVar(&o.duration, "time", 30*time.Minute, "how long to keep up the load")
	f.DurationVar(&o.linkDelay, "link-delay", 10*time.Millisecond, "one-way latency between nodes")
	f.DurationVar(&o.fsyncDelay, "fsync-delay", 50*time.Millisecond, "each fsync takes a random time of up to this; needs /dev/fuse and root unless it is 0")
	f.IntVar(&o.nodes, "nodes", 3, "number of nodes")
	f.IntVar(&o.concurrency, "concurrency", 1024, "number of clients")
	f.StringVar(&o.binary, "binary", "", "server binary (default: build ./cmd/spoolraft)")
	f.StringVar(&o.out, "out", "out/elections", "directory for the nodes' logs")
	if err := f.Parse(args); err != nil {
		return usageError{err}
	}
	if f.NArg() > 0 || o.duration <= 0 || o.nodes < 1 || o.concurrency < 1 || min(o.linkDelay, o.fsyncDelay) < 0 {
		return usageError{errors.New("elections takes no arguments, and its flags must be positive")}
	}
	if err := o.refuseUsedOut(); err != nil {
		return err
	}
	c, err := o.start(ctx)
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, c.Collect(filepath.Join(o.out, runner.NodesDir), false), c.Close(), os.RemoveAll(o.workDir()))
	}()
	before, err := settledTerm(ctx, c)
	if err != nil {
		return err
	}
	failure := o.saturate(ctx, c, out)
	after, err := settledTerm(ctx, c)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d elections; the nodes' logs are in %s\n", after-before, o.out)
	if after != before {
		return errViolation
	}
	return failure
}

// settledTerm waits until all nodes are ready, and returns their highest term.
func settledTerm(ctx context.Context, c deploy.Cluster) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := deploy.AwaitReady(ctx, c); err != nil {
		return 0, fmt.Errorf("the cluster is not ready: %w", err)
	}
	return deploy.Term(ctx, c)
}

// saturate runs the server's load generator, and a busy loop for each processor. The generated messages
// have no deduplication keys and are all acked, so the cluster's state does not grow.
func (o *options) saturate(ctx context.Context, c deploy.Cluster, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, o.duration+time.Minute)
	defer cancel()
	for range runtime.NumCPU() {
		loop := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")
		if err := loop.Start(); err != nil {
			return fmt.Errorf("start a busy loop: %w", err)
		}
		defer func() {
			cancel()
			_ = loop.Wait() // The error is expected, because cancel has killed the process.
		}()
	}
	var urls []string
	for _, node := range c.Nodes() {
		urls = append(urls, c.Target(node).URL)
	}
	load := exec.CommandContext(ctx, o.binary, "bench", "cycle", "--key", "jepsen", "--keyed=false", "--nodes", strings.Join(urls, ","),
		"--clients", strconv.Itoa(o.concurrency), "--duration", o.duration.String())
	load.Stdout, load.Stderr = out, out
	if err := load.Run(); err != nil {
		return fmt.Errorf("the load generator failed: %w", err)
	}
	return nil
}
