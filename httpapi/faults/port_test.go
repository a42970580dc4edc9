package faults

import (
	"errors"
	"io"
	"net"
	"runtime"
	"syscall"
	"testing"
)

// TestRefuse checks that the "refuse" fault closes the port for all clients, and that the port reopens by
// itself.
func TestRefuse(t *testing.T) {
	s := newServer(t)
	other, err := net.Dial("tcp", s.port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	s.mustCall("GET", "/healthz", "", 200) // Once this request succeeds, the server has also accepted the idle connection above.
	s.add(`{"fault":"refuse","forMs":60000,"operation":"send"}`)
	if got, err := s.call("POST", sendPath, "x"); err == nil {
		t.Fatalf("answered %+v", got)
	}
	if got, err := s.call("GET", "/healthz", ""); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after the call that was struck: %+v (%v), want a refused connection", got, err)
	}
	if _, err := other.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, io.EOF) {
		t.Errorf("a connection that was open ended with %v", err)
	}
	s.port.open()
	if r := s.rules()[0]; r.Injected != 1 || r.Count != 1 || s.broker.calls.Load() != 0 {
		t.Errorf("the rule did %+v, and %d calls were carried out", r, s.broker.calls.Load())
	}
	s.mustCall("POST", sendPath, "x", 201) // The rule fires only once.

	s.add(`{"fault":"refuse","forMs":1}`)
	if got, err := s.call("POST", sendPath, "x"); err == nil {
		t.Fatalf("answered %+v", got)
	}
	for {
		if _, err := s.call("POST", sendPath, "x"); err == nil {
			break
		}
		runtime.Gosched()
	}
}

// TestRefuseOverHTTP2 checks that the "refuse" fault also closes an open HTTP/2 connection, which could
// otherwise carry further requests.
func TestRefuseOverHTTP2(t *testing.T) {
	s := unstarted(t)
	s.EnableHTTP2 = true
	s.StartTLS()
	s.add(`{"fault":"refuse","forMs":60000}`)
	if got, err := s.call("POST", sendPath, "x"); err == nil {
		t.Fatalf("answered %+v", got)
	}
	if got, err := s.call("POST", sendPath, "x"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after the call that was struck: %+v (%v), want a refused connection", got, err)
	}
}

// A port that a rule has closed does not reopen after its server has stopped.
func TestAClosedPortEnds(t *testing.T) {
	s := newServer(t)
	s.add(`{"fault":"refuse","forMs":60000}`)
	if got, err := s.call("POST", sendPath, "x"); err == nil {
		t.Fatalf("answered %+v", got)
	}
	s.Close()
	s.port.open() // This simulates the timer that reopens the port.
	if conn, err := net.Dial("tcp", s.port.Addr().String()); err == nil {
		conn.Close()
		t.Error("the port is open after its server ended")
	}
}
