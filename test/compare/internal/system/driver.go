package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// Language selects one of the drivers that drivers/build.sh puts beside a spoolraft binary.
type Language int

const (
	Go Language = iota
	TypeScript
	Python
)

// Driven is a [Cluster] that drivers can load.
type Driven interface {
	// Command returns the command that performs a task, starting at the given node.
	Command(language Language, task load.Task, node int) []string
	// Counter returns a function that asks a node how many messages the queue holds. A message counts until its ack
	// is stored. The function works until ctx ends.
	Counter(ctx context.Context, q Queue, node int) (func() (int, error), error)
}

// Traffic counts a cluster's requests about messages, and its log entries.
type Traffic struct{ Requests, Entries float64 }

// Metered is a [Cluster] that reports its traffic since it started.
type Metered interface {
	Traffic() (Traffic, error)
}

// driverCommand returns the command of the driver that lies beside a spoolraft binary.
func driverCommand(binary string, language Language, task load.Task) []string {
	argument, _ := json.Marshal(task) // A Task has no value that JSON cannot hold.
	dir := filepath.Join(filepath.Dir(binary), "drivers")
	return map[Language][]string{
		Go:         {dir + "/go", string(argument)},
		TypeScript: {"node", dir + "/typescript/driver.mjs", string(argument)},
		Python:     {dir + "/python/bin/python", dir + "/python/driver.py", string(argument)},
	}[language]
}

// Driver is a running driver.
type Driver struct {
	output string // the file that receives its standard output
	kill   context.CancelFunc
	ended  chan struct{}
	err    error // why it ended; set before ended is closed
}

// StartDriver starts a command from [Driven.Command]. It shares this program's standard error.
func (s *Site) StartDriver(command []string) (*Driver, error) {
	output, err := os.Create(filepath.Join(s.dir, "output"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = output.Close() }()
	ctx, kill := context.WithCancel(s.running)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = output, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Env = append(os.Environ(), "SPOOLER_KEY="+apiKey, "SPOOLER_SPOOL=default")
	if s.TLS {
		cmd.Env = append(cmd.Env, "SSL_CERT_FILE="+s.authority())
	}
	if err := cmd.Start(); err != nil {
		kill()
		return nil, fmt.Errorf("cannot start a driver, which test/compare/drivers/build.sh builds: %w", err)
	}
	d := &Driver{output: output.Name(), kill: kill, ended: make(chan struct{})}
	go func() {
		d.err = errors.Join(fmt.Errorf("the driver %q ended", command), cmd.Wait())
		close(d.ended)
	}()
	return d, nil
}

// Err returns an error if the driver has ended.
func (d *Driver) Err() error {
	select {
	case <-d.ended:
		return d.err
	default:
		return nil
	}
}

// Output returns what the driver has printed so far.
func (d *Driver) Output() ([]byte, error) { return os.ReadFile(d.output) }

// Stop kills the driver, and waits for its end.
func (d *Driver) Stop() {
	d.kill()
	<-d.ended
}
