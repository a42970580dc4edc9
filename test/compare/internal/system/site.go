package system

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"

	"github.com/spoolraft/spoolraft/test/compare/internal/slow"
)

// The nodes' ports are below the range that Linux assigns to outgoing connections.
const firstPort, lastPort = 25000, 25999

// Site owns the directory, ports and processes of one cluster of a system under comparison.
type Site struct {
	Setting
	nodes     [Nodes]addresses
	dir       string
	spoolraft string // the binary that is measured
	mounts    []string
	clientTLS *tls.Config // nil without TLS
	disk      slow.Disk
	listeners []io.Closer
	running   context.Context
	kill      context.CancelFunc
	processes sync.WaitGroup
	started   [Nodes]*os.Process
}

type addresses struct {
	client, peer, gossip string
	advertised           string // the address that other nodes dial to reach the peer port
}

// NewSite prepares a site in a new directory under parent. The spoolraft binary creates the
// certificates for all systems, and other systems use the drivers beside it.
func NewSite(setting Setting, parent, spoolraft string) (*Site, error) {
	dir, err := os.MkdirTemp(parent, "compare-")
	if err != nil {
		return nil, err
	}
	s := &Site{Setting: setting, dir: dir, spoolraft: spoolraft, disk: slow.Disk{Delay: setting.Fsync}}
	s.running, s.kill = context.WithCancel(context.Background())
	if err = s.connectNodes(); err == nil && s.TLS {
		err = s.createCertificates()
	}
	if err == nil && s.Journal {
		err = s.mountJournals()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close kills the nodes and deletes their data.
func (s *Site) Close() error {
	s.kill()
	s.processes.Wait()
	for _, l := range s.listeners {
		l.Close()
	}
	return errors.Join(s.unmountJournals(), os.RemoveAll(s.dir))
}

// Signal sends a signal to a node.
func (s *Site) Signal(node int, signal os.Signal) error { return s.started[node].Signal(signal) }

// Verify returns an error if fsyncs were to be delayed, but none of the system's fsyncs was intercepted.
func (s *Site) Verify() error {
	if s.Fsync > 0 && s.disk.Delayed.Load() == 0 {
		return errors.New("no fsync was delayed")
	}
	return nil
}

// Logs returns the end of each node's log.
func (s *Site) Logs() string {
	var all strings.Builder
	for node := range Nodes {
		log, _ := os.ReadFile(s.path(node, ".log")) // A node that never started has no log.
		fmt.Fprintf(&all, "Log of %s:\n%s\n", nodeName(node), log[max(0, len(log)-1500):])
	}
	return all.String()
}

func (s *Site) path(node int, suffix string) string {
	return filepath.Join(s.dir, nodeName(node)+suffix)
}

func (s *Site) certificates(node int) string { return filepath.Join(s.dir, "certs", nodeName(node)) }

func (s *Site) authority() string { return filepath.Join(s.certificates(0), "ca.crt") }

func (s *Site) createCertificates() error {
	if err := execute(s.spoolraft, "cert", "dev", filepath.Join(s.dir, "certs")); err != nil {
		return err
	}
	ca, err := os.ReadFile(s.authority())
	s.clientTLS = &tls.Config{RootCAs: x509.NewCertPool()}
	s.clientTLS.RootCAs.AppendCertsFromPEM(ca)
	return err
}

func (s *Site) connectNodes() (err error) {
	for node := range s.nodes {
		a := &s.nodes[node]
		for _, address := range []*string{&a.client, &a.peer, &a.gossip, &a.advertised} {
			if *address, err = s.freeAddress(); err != nil {
				return err
			}
		}
		if s.RoundTrip == 0 {
			a.advertised = a.peer
			continue
		}
		l, err := net.Listen("tcp", a.advertised)
		if err != nil {
			return err
		}
		s.listeners = append(s.listeners, l)
		go slow.Link(l, a.peer, s.RoundTrip/2)
	}
	return nil
}

// freeAddress returns an unused loopback address. It reserves the port by binding an abstract Unix socket
// that is named after the address. The project's tests use the same convention, so they avoid this port.
func (s *Site) freeAddress() (string, error) {
	for port := firstPort; port <= lastPort; port++ {
		address := fmt.Sprint("127.0.0.1:", port)
		reservation, err := net.Listen("unix", "@spoolraft-test-"+address)
		if err != nil {
			continue
		}
		s.listeners = append(s.listeners, reservation)
		if l, err := net.Listen("tcp", address); err == nil {
			return address, l.Close()
		}
	}
	return "", fmt.Errorf("no port from %d to %d is free", firstPort, lastPort)
}

func (s *Site) start(node int, binary string, args ...string) (err error) {
	s.started[node], err = s.run(s.path(node, ".log"), binary, args...)
	return err
}

// run starts a process, which runs until the site is closed or this program dies.
func (s *Site) run(logPath, binary string, args ...string) (*os.Process, error) {
	log, err := os.Create(logPath)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.CommandContext(s.running, binary, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	s.processes.Go(func() {
		runtime.LockOSThread() // The system call filter that delays fsyncs, and Pdeathsig, both apply to the thread that starts the process.
		if s.Fsync > 0 {
			if err := s.disk.Attach(); err != nil {
				started <- err
				return
			}
		}
		err := cmd.Start()
		if started <- err; err == nil {
			_ = cmd.Wait() // Ignore the error. Either this program killed the node, or the node's clients will report the failure.
		}
	})
	err = <-started
	return cmd.Process, err
}
