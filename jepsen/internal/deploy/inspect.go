package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
)

// Digested is a cluster that can report digests of its nodes' states.
type Digested interface {
	// Digest returns the node's latest state digest and the log index that it belongs to. It
	// returns false if the node reports no digest.
	Digest(ctx context.Context, node string) (index uint64, hash string, ok bool)
}

// Logged is a cluster that can dump the replicated logs of its nodes.
type Logged interface {
	// DumpLogs kills all nodes simultaneously. It then replays each node's log, and writes a dump of that log
	// to the path file(node).
	DumpLogs(ctx context.Context, file func(node string) string) error
}

// ErrNoLogs means that the server has no command to print its log.
var ErrNoLogs = errors.New("this server cannot print its log")

// digestLine matches the metrics that make up a state digest.
var digestLine = regexp.MustCompile(`(?m)^spoolraft_state_hash_(index|high|low) (\S+)$`)

// digestAt reads the state digest from a node's metrics.
func digestAt(ctx context.Context, url string) (index uint64, hash string, ok bool) {
	status, body, err := get(ctx, url+"/metrics")
	if err != nil || status != http.StatusOK {
		return 0, "", false
	}
	values := map[string]uint64{}
	for _, m := range digestLine.FindAllStringSubmatch(body, -1) {
		// A float64 holds the index and each 32-bit half of the hash exactly.
		v, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			return 0, "", false
		}
		values[m[1]] = uint64(v)
	}
	if len(values) != 3 {
		return 0, "", false
	}
	return values["index"], fmt.Sprintf("%08x%08x", values["high"], values["low"]), true
}

var termLine = regexp.MustCompile(`(?m)^spoolraft_raft_term (\d+)$`)

// Term returns the highest Raft term of the nodes.
func Term(ctx context.Context, c Cluster) (highest uint64, err error) {
	for _, node := range c.Nodes() {
		_, body, err := get(ctx, c.Target(node).URL+"/metrics")
		if err != nil {
			return 0, fmt.Errorf("read the metrics of %s: %w", node, err)
		}
		m := termLine.FindStringSubmatch(body)
		if m == nil {
			return 0, fmt.Errorf("%s reports no term", node)
		}
		term, _ := strconv.ParseUint(m[1], 10, 64) // The pattern admits only digits.
		highest = max(highest, term)
	}
	return highest, nil
}

// Digest implements Digested.
func (p *Process) Digest(ctx context.Context, node string) (index uint64, hash string, ok bool) {
	n := p.node(node)
	if !n.responsive() {
		return 0, "", false
	}
	return digestAt(ctx, n.directURL())
}

// Digest implements Digested.
func (c *Compose) Digest(ctx context.Context, node string) (index uint64, hash string, ok bool) {
	if !c.Running(node) {
		return 0, "", false
	}
	return digestAt(ctx, c.node(node).url)
}

// DumpLogs implements Logged. It kills the nodes instead of stopping them. A graceful shutdown could write
// entries that a node had acknowledged before storing them, and would thereby hide that bug.
func (p *Process) DumpLogs(ctx context.Context, file func(node string) string) error {
	for _, n := range p.present() {
		n.upkeep.Lock()
		defer n.upkeep.Unlock()
		n.signalKill()
	}
	var errs []error
	for _, n := range p.present() {
		err := n.kill()
		if err == nil {
			err = n.dumpLog(ctx, file(n.name))
		}
		if errors.Is(err, ErrNoLogs) {
			return err
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// dumpLog writes the node's log to a file, using the binary under test. If the log is damaged, the binary
// still prints it, but exits with code 1.
func (n *process) dumpLog(ctx context.Context, file string) error {
	dir := n.dataDir
	if n.disk != nil { // Use a copy, because the simulated disk may still fail reads.
		dir = filepath.Join(filepath.Dir(n.dataDir), "copy")
		defer os.RemoveAll(dir)
		if err := n.disk.Export(dir); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, n.cluster.opts.Binary, "debug", "log", dir, "--replay", "--json")
	cmd.Env = append(os.Environ(), n.cluster.opts.Env...)
	cmd.Stdout, cmd.Stderr = out, &stderr
	err = errors.Join(cmd.Run(), out.Close())
	info, statErr := os.Stat(file)
	printed := statErr == nil && info.Size() > 0
	exit := (*exec.ExitError)(nil)
	switch {
	case errors.As(err, &exit) && exit.ExitCode() == 1 && printed:
		return nil
	case errors.As(err, &exit) && exit.ExitCode() == 2:
		err = ErrNoLogs
	case err != nil:
		err = fmt.Errorf("print the log of %s: %w: %s", n.name, err, bytes.TrimSpace(stderr.Bytes()))
	}
	if !printed {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}
