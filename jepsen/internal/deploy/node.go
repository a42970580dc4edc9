package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/fusefs"
	"github.com/spoolraft/spoolraft/test/support/proxy"
)

// restartDelay is how long a node stays down after an unexpected exit.
const restartDelay = time.Second

// exitTimeout is how long a killed process may take to exit.
const exitTimeout = 20 * time.Second

// clockVariable is the environment variable that gives a node the path of its clock file. The file
// contains the offset of the node's clock, in milliseconds.
const clockVariable = "SPOOLRAFT_TEST_CLOCK_OFFSET_FILE"

// process is one node.
type process struct {
	cluster          *Process
	name             string
	dataDir, logPath string
	clockFile        string
	apiURL, sqsURL   string // the URLs of the proxies in front of the node's APIs
	dropped          bool   // whether the node was removed permanently; guarded by the cluster's lock
	disk             *fusefs.Disk

	upkeep sync.Mutex // held while the node starts and while its data is modified
	mount  *fusefs.Mount

	mu      sync.Mutex // if both locks are needed, lock upkeep first
	addr    addresses
	cmd     *exec.Cmd
	done    chan struct{} // closed when the running process exits
	wanted  bool          // whether the node should be running
	ending  bool          // whether the harness has signaled the process to exit
	paused  bool
	closing bool
	older   bool // whether the node starts with the older version
}

// addresses holds a node's listen addresses, and the address of the proxy that its peers dial.
type addresses struct{ http, sqs, peer, gossip, advertise string }

func (n *process) addresses() addresses {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.addr
}

// newAddresses assigns new listen addresses to the node, and starts a new proxy for its peers
// to dial.
func (n *process) newAddresses() error {
	var a addresses
	for _, addr := range []*string{&a.http, &a.sqs, &a.peer, &a.gossip} {
		free, err := freeAddress()
		if err != nil {
			return fmt.Errorf("find a port for %s: %w", n.name, err)
		}
		*addr = free
	}
	var err error
	a.advertise, err = n.cluster.mesh.Listen(n.name+"/peer", n.name, a.peer, proxy.ByOwner(n.cluster.processes))
	if err != nil {
		return err
	}
	n.cluster.mesh.Retarget(n.name+"/http", a.http)
	n.cluster.mesh.Retarget(n.name+"/sqs", a.sqs)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addr = a
	return nil
}

func (n *process) directURL() string { return "http://" + n.addresses().http }

// arguments returns the command-line arguments of the node's process.
func (n *process) arguments() []string {
	var join []string
	for _, other := range n.cluster.present() {
		join = append(join, other.addresses().gossip)
	}
	a := n.addresses()
	args := []string{
		"serve", "--node-id", n.name, "--data", n.dataDir,
		"--http", a.http, "--peer", a.peer, "--gossip", a.gossip, "--advertise", a.advertise,
		"--join", strings.Join(join, ","), "--expect", fmt.Sprint(n.cluster.opts.Nodes),
		"--access-log=false", "--log-store", n.cluster.opts.LogStore,
	}
	if n.cluster.opts.Keys {
		args = append(args, "--keys", n.keyFile())
	} else {
		args = append(args, "--insecure-any-key")
	}
	if n.sqsURL != "" {
		args = append(args, "--sqs", a.sqs)
	}
	return append(args, n.cluster.opts.Args...)
}

// keyFile returns the path of the file that holds the harness's own API key.
func (n *process) keyFile() string { return filepath.Join(n.cluster.opts.Dir, n.name, "keys") }

// start starts the process if it is not running.
func (n *process) start() error {
	n.upkeep.Lock()
	defer n.upkeep.Unlock()
	return n.launch(func() bool {
		n.wanted = true
		return true
	})
}

// launch starts the process if it is not running and shouldRun returns true. It calls shouldRun
// with n.mu held. The caller must hold n.upkeep.
func (n *process) launch(shouldRun func() bool) error {
	args := n.arguments()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !shouldRun() || n.cmd != nil || n.closing {
		return nil
	}
	log, err := os.OpenFile(n.logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	defer log.Close()
	binary := n.cluster.opts.Binary
	if n.older {
		binary = n.cluster.opts.Older
	}
	cmd := exec.Command(binary, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(append(os.Environ(), clockVariable+"="+n.clockFile), n.cluster.opts.Env...)
	// The kernel kills the node if the harness dies.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := startPinned(cmd); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	n.cmd, n.done, n.paused, n.ending = cmd, make(chan struct{}), false, false
	n.cluster.mu.Lock()
	n.cluster.pids[cmd.Process.Pid] = n.name
	n.cluster.mu.Unlock()
	go n.watch(cmd, n.done)
	return nil
}

// watch waits for the process to exit, and restarts it if the node should be running. The node should be
// running if the exit was unexpected, or if [process.start] was called while the process was shutting
// down.
func (n *process) watch(cmd *exec.Cmd, done chan struct{}) {
	_ = cmd.Wait() // cmd.ProcessState has the exit status.
	n.cluster.mu.Lock()
	delete(n.cluster.pids, cmd.Process.Pid)
	n.cluster.mu.Unlock()
	n.mu.Lock()
	n.cmd = nil
	wanted, asked := n.wanted, n.ending
	n.mu.Unlock()
	close(done)
	if !wanted {
		return
	}
	if !asked {
		n.cluster.exited(n, cmd.ProcessState.String()+": "+n.lastLogLine())
		time.Sleep(restartDelay)
	}
	n.upkeep.Lock()
	defer n.upkeep.Unlock()
	if err := n.launch(func() bool { return n.wanted }); err != nil {
		n.cluster.exited(n, err.Error())
	}
}

// lastLogLine returns the last line of the node's log.
func (n *process) lastLogLine() string {
	text, err := os.ReadFile(n.logPath)
	if err != nil {
		return err.Error()
	}
	text = bytes.TrimSpace(text)
	return string(text[bytes.LastIndexByte(text, '\n')+1:])
}

// signalKill kills the process without waiting. It returns a channel that is closed when the
// process has exited, or nil if no process was running.
func (n *process) signalKill() (done chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wanted, n.ending = false, true
	if n.cmd == nil {
		return nil
	}
	_ = n.cmd.Process.Kill() // This fails only if the process has already exited.
	return n.done
}

// kill kills the process and waits for it to exit.
func (n *process) kill() error {
	done := n.signalKill()
	if done == nil {
		return nil
	}
	if n.disk != nil {
		n.disk.AbandonSyncs() // A process cannot exit while it is blocked in fsync.
	}
	select {
	case <-done:
		return nil
	case <-time.After(exitTimeout):
		return fmt.Errorf("%s does not exit", n.name)
	}
}

// stop shuts the process down gracefully. If ctx ends first, it kills the process and returns
// an error.
func (n *process) stop(ctx context.Context) error {
	n.mu.Lock()
	n.wanted, n.ending = false, true
	cmd, done, paused := n.cmd, n.done, n.paused
	n.mu.Unlock()
	if cmd == nil {
		return nil
	}
	if paused {
		if err := n.pause(false); err != nil {
			return err
		}
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s: %w", n.name, err)
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return errors.Join(fmt.Errorf("%s did not stop in time", n.name), n.kill())
	}
}

// pause sends SIGSTOP or SIGCONT.
func (n *process) pause(paused bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil || n.paused == paused {
		return nil
	}
	signal := syscall.SIGCONT
	if paused {
		signal = syscall.SIGSTOP
	}
	if err := n.cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("%v to %s: %w", signal, n.name, err)
	}
	n.paused = paused
	return nil
}

func (n *process) running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cmd != nil
}

func (n *process) responsive() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cmd != nil && !n.paused
}

func (n *process) close() error {
	n.upkeep.Lock()
	defer n.upkeep.Unlock()
	return n.closeLocked()
}

// closeLocked is like close, but the caller must hold n.upkeep.
func (n *process) closeLocked() error {
	n.mu.Lock()
	n.closing = true
	n.mu.Unlock()
	err := n.kill()
	if n.mount != nil {
		err = errors.Join(err, n.mount.Unmount())
		n.mount = nil
	}
	return err
}
