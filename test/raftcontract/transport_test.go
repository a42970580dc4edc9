package raftcontract

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// pipes is a stream layer in memory. It records the first byte of each connection that it dials, and then closes it.
type pipes struct {
	incoming   chan net.Conn
	firstBytes record[byte]
}

func (p *pipes) Accept() (net.Conn, error) {
	if conn, ok := <-p.incoming; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) Close() error {
	close(p.incoming)
	return nil
}

func (p *pipes) Addr() net.Addr { return new(net.TCPAddr) }

func (p *pipes) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		var first [1]byte
		if _, err := far.Read(first[:]); err == nil {
			p.firstBytes.add(first[0])
		}
	}()
	return near, nil
}

func TestTheTransportLeavesRoomForAppendStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipes{incoming: make(chan net.Conn, 2)}
		transport := raft.NewNetworkTransport(p, 0, timeout, io.Discard)
		defer transport.Close()

		// Each request fails after its first byte.
		_ = transport.AppendEntries("", "", new(raft.AppendEntriesRequest), nil)
		_ = transport.RequestVote("", "", new(raft.RequestVoteRequest), nil)
		_ = transport.InstallSnapshot("", "", new(raft.InstallSnapshotRequest), nil, strings.NewReader(""))
		_ = transport.TimeoutNow("", "", new(raft.TimeoutNowRequest), nil)
		_ = transport.RequestPreVote("", "", new(raft.RequestPreVoteRequest), nil)
		if got := p.firstBytes.all(); string(got) != "\x00\x01\x02\x03\x04" {
			t.Errorf("the connections start with %v", got)
		}

		var silent [2]net.Conn
		for i := range silent {
			near, far := net.Pipe()
			defer near.Close()
			silent[i] = near
			p.incoming <- far
		}
		if pass(3 * timeout); len(p.incoming) > 0 {
			t.Fatal("the first read of one connection holds up the next")
		}
		if _, err := silent[0].Write([]byte{0}); err != nil {
			t.Errorf("the first read has a deadline: %v", err)
		}
	})
}
