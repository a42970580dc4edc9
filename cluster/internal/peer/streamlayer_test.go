package peer

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// TestDialOfADisplacedProcess dials a paused process. Before that process admits the connection, this node
// accepts a clone of the process as the same member. The dial must then fail, or Raft would treat the
// responses of both processes as coming from one member.
func TestDialOfADisplacedProcess(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	var displaced atomic.Bool
	layer := &streamLayer{
		open: make(map[*raftConn]struct{}),
		dialer: &Dialer{
			Self: "a/1", Network: TCP{}, Cluster: func() string { return "cluster" }, Version: func(Kind) uint8 { return ProtocolVersion },
			Advertised: func() string { return "" }, Lookup: func(string, string) (string, bool) { return "", false },
		},
		locate: func(member.ID) (string, error) {
			if displaced.Load() {
				return "the clone", nil
			}
			return ln.Addr().String(), nil
		},
	}
	closed := make(chan error, 1)
	go func() {
		conn, err := ln.Accept()
		if err == nil {
			defer conn.Close()
			ReadPreamble(conn)
			displaced.Store(true)
			conn.Write([]byte{byte(Admitted)})
			_, err = io.Copy(io.Discard, conn)
		}
		closed <- err
	}()
	conn, err := layer.Dial("b/1", time.Minute)
	if err == nil {
		conn.Close()
	}
	if !errors.Is(err, errDisplaced) {
		t.Fatalf("Dial: %v, want %v", err, errDisplaced)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

func TestAcceptDropsAProcessThatWasDisplacedAfterItsCheck(t *testing.T) {
	const displaced, successor = 1, 2
	acceptor := &Acceptor{raft: make(chan incoming, 2), AcceptsRaft: func(_ member.ID, started int64) bool { return started == successor }}
	layer := &streamLayer{acceptor: acceptor, open: make(map[*raftConn]struct{})}
	stale, staleRemote := net.Pipe()
	fresh, _ := net.Pipe()
	acceptor.raft <- incoming{"b/1", displaced, stale}
	acceptor.raft <- incoming{"b/1", successor, fresh}

	conn, err := layer.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if conn.(*raftConn).Conn != fresh {
		t.Fatal("Raft was given the connection of the displaced process")
	}
	if _, err := staleRemote.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the displaced process reads %v, want a closed connection", err)
	}
}
