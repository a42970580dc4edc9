package main

import (
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// rounds is how many times the test sends garbage to each port.
const rounds = 50

// Random bytes sent to every port of every node do not disturb the cluster.
func TestGarbage(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	members := newCluster(t)
	members[0].put(queuePath, `{"dedupWindowSeconds":3600}`)
	id := members[0].sendUntilStored("before")
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for range rounds {
		for _, m := range members {
			for _, address := range []string{m.http, m.peer, m.gossip} {
				throw(t, r, "tcp", address)
			}
			throw(t, r, "udp", m.gossip)
		}
	}
	for _, m := range members {
		if !m.proc.Running() {
			t.Fatalf("%s has ended", m.id)
		}
		m.awaitReady()
		m.remembers("before", id)
		m.sendUntilStored("after-at-" + m.id)
	}
}

// openings holds valid first bytes for each protocol that a node accepts. Garbage that follows such a
// prefix gets past the server's first check.
var openings = []string{"", "GET / HTTP/1.1\r\n", "POST " + queuePath + "/send HTTP/1.1\r\nHost: x\r\n", "SPLR\x01\x01", "SPLR\x01\x02", "\x00", "\x16\x03\x01"}

// throw sends garbage, and then either closes the connection or waits for the server to close
// it.
func throw(t *testing.T, r *rand.Rand, network, address string) {
	t.Helper()
	c, err := net.Dial(network, address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	b := []byte(openings[r.IntN(len(openings))])
	for range r.IntN(2000) {
		b = append(b, byte(r.Uint32()))
	}
	if _, err := c.Write(b); err != nil {
		return // The server closed the connection first.
	}
	if tcp, ok := c.(*net.TCPConn); ok && r.IntN(2) == 0 {
		_ = tcp.CloseWrite()
		_ = tcp.SetReadDeadline(time.Now().Add(waitLimit))
		_, _ = io.Copy(io.Discard, tcp) // The response does not matter.
	}
}
