package parts

import (
	"net"
	"testing"
)

// RefusingURL is like [RefusingAddress], but returns an HTTP URL.
func RefusingURL(t testing.TB) string {
	t.Helper()
	return "http://" + RefusingAddress(t)
}

// RefusingAddress returns an address that refuses connections. Its port stays bound until the test
// ends, so that no other test's server can get it. It is the port of an outgoing connection, because macOS does
// not answer at a socket that is only bound.
func RefusingAddress(t testing.TB) string {
	t.Helper()
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { other.Close() })
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	holder, err := dialer.Dial("tcp", other.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { holder.Close() })
	return holder.LocalAddr().String()
}
