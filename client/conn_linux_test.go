package client

import (
	"net"
	"net/http/httptest"
	"syscall"
	"testing"
)

func TestKernelProbesTheHost(t *testing.T) {
	server := httptest.NewServer(nil)
	defer server.Close()
	c, err := watchingDialer(nil)(t.Context(), "tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	watched := c.(*watchedConn)
	socket, err := watched.Conn.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	option := func(name int) int {
		value, err := syscall.GetsockoptInt(int(socket.Fd()), syscall.IPPROTO_TCP, name)
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	want := func(seconds int) {
		t.Helper()
		if limit := option(syscall.TCP_KEEPIDLE) + option(syscall.TCP_KEEPCNT)*option(syscall.TCP_KEEPINTVL); limit != seconds {
			t.Errorf("the kernel waits %d seconds for a vanished host, want %d", limit, seconds)
		}
	}
	want(10)
	watched.protect()
	watched.protect()
	watched.unprotect()
	want(150)
	watched.unprotect()
	want(10)
}
