package parts

import (
	"fmt"
	"syscall"
	"testing"
)

// RefusingURL is like [RefusingAddress], but returns an HTTP URL.
func RefusingURL(t testing.TB) string {
	t.Helper()
	return "http://" + RefusingAddress(t)
}

// RefusingAddress returns an address that refuses connections. Its port stays bound until the test
// ends, so that no other test's server can get it.
func RefusingAddress(t testing.TB) string {
	t.Helper()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(socket) })
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(socket)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
}
