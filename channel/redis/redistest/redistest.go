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

	"github.com/spoolraft/spoolraft/internal/testtool"
	"github.com/spoolraft/spoolraft/test/parts"
)

// Server is a Redis server of the test's own, which ends with it.
type Server struct {
	t       *testing.T
	binary  string
	address string
	args    []string
	process *exec.Cmd
	ended   chan struct{} // closed when the process has
}

// Start returns a running server, with further arguments.
func Start(t *testing.T, args ...string) *Server {
	t.Helper()
	binary := testtool.Need(t, testtool.Redis)
	s := &Server{t: t, binary: binary, address: parts.FreeAddress(t), args: args}
	s.Restart()
	t.Cleanup(s.Kill)
	return s
}

// URL is the server's.
func (s *Server) URL() string { return "redis://" + s.address }

// Address is where the server is.
func (s *Server) Address() string { return s.address }

// Kill ends the server, and with it all that it knew. There may be none.
func (s *Server) Kill() {
	if s.process == nil {
		return
	}
	_ = s.process.Process.Kill()
	<-s.ended
	s.process = nil
}

// Restart starts the server, empty, where it was.
func (s *Server) Restart() {
	s.t.Helper()
	log := s.start()
	for deadline := time.Now().Add(30 * time.Second); !s.answers(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.Kill()
			s.t.Fatalf("redis-server does not respond on %s:\n%s", s.address, log)
		}
		select {
		case <-s.ended: // another test was trying whether the port is free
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

// answers reports whether a Redis server is there, and not only somebody who listens.
func (s *Server) answers() bool {
	c, err := net.Dial("tcp", s.address)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Second))
	answer := make([]byte, len("+PONG"))
	_, err = c.Write([]byte("PING\r\n"))
	if err == nil {
		_, err = io.ReadFull(c, answer)
	}
	return err == nil && string(answer) == "+PONG"
}

// Pause stops the server where it is. Its connections stay, and wait.
func (s *Server) Pause() { s.signal(syscall.SIGSTOP) }

// Resume lets it go on.
func (s *Server) Resume() { s.signal(syscall.SIGCONT) }

func (s *Server) signal(signal syscall.Signal) {
	s.t.Helper()
	if err := s.process.Process.Signal(signal); err != nil {
		s.t.Fatal(err)
	}
}
