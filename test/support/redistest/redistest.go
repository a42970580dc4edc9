// Package redistest runs a real Redis server for a test.
package redistest

import (
	"bytes"
	"io"
	"net"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// Server is a Redis server that belongs to one test and stops when the test ends.
type Server struct {
	t       *testing.T
	binary  string
	address string
	args    []string
	process *exec.Cmd
	ended   chan struct{} // closed when the process has exited
}

// Start starts a server with the given extra arguments, and waits until it responds.
func Start(t *testing.T, args ...string) *Server {
	t.Helper()
	binary := testtool.Need(t, testtool.Redis)
	s := &Server{t: t, binary: binary, address: parts.FreeAddress(t), args: args}
	s.Restart()
	t.Cleanup(s.Kill)
	return s
}

// URL returns the server's redis:// URL.
func (s *Server) URL() string { return "redis://" + s.address }

// Address returns the server's host and port.
func (s *Server) Address() string { return s.address }

// Kill kills the server, which loses all its data. It does nothing if the server is not
// running.
func (s *Server) Kill() {
	if s.process == nil {
		return
	}
	_ = s.process.Process.Kill()
	<-s.ended
	s.process = nil
}

// Restart starts an empty server at the same address.
func (s *Server) Restart() {
	s.t.Helper()
	log := s.start()
	for deadline := time.Now().Add(30 * time.Second); !s.responds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.Kill()
			s.t.Fatalf("redis-server does not respond on %s:\n%s", s.address, log)
		}
		select {
		case <-s.ended: // The server exits if its port is briefly in use, so start it again.
			log = s.start()
		default:
		}
	}
}

func (s *Server) start() (log *bytes.Buffer) {
	s.t.Helper()
	host, port, _ := net.SplitHostPort(s.address)
	log = new(bytes.Buffer)
	args := append([]string{"--bind", host, "--port", port, "--save", "", "--dir", s.t.TempDir()}, s.args...)
	process, ended := exec.Command(s.binary, args...), make(chan struct{})
	process.Stdout, process.Stderr = log, log
	if err := process.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func() {
		defer close(ended)
		_ = process.Wait()
	}()
	s.process, s.ended = process, ended
	return log
}

// responds reports whether a Redis server, rather than any other listener, is at the address.
func (s *Server) responds() bool {
	c, err := net.Dial("tcp", s.address)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Second))
	reply := make([]byte, len("+PONG"))
	_, err = c.Write([]byte("PING\r\n"))
	if err == nil {
		_, err = io.ReadFull(c, reply)
	}
	return err == nil && string(reply) == "+PONG"
}

// Pause suspends the server's process. Its connections stay open.
func (s *Server) Pause() { s.signal(syscall.SIGSTOP) }

// Resume continues a paused server.
func (s *Server) Resume() { s.signal(syscall.SIGCONT) }

func (s *Server) signal(signal syscall.Signal) {
	s.t.Helper()
	if err := s.process.Process.Signal(signal); err != nil {
		s.t.Fatal(err)
	}
}
