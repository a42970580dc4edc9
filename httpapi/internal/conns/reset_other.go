//go:build !windows

package conns

import (
	"net/http"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// resetTime is how long [IsReset] waits for a TCP reset to arrive after a response is sent.
const resetTime = time.Second

// IsReset reports whether the client's machine has reset the connection after the last write. The machine
// sends a reset if the client program has exited. A client that has only closed its sending side can still
// read, and causes no reset. Call it only if [MayBeHalfClosed] is true.
func IsReset(r *http.Request) bool {
	raw, err := socketOf(r).SyscallConn()
	reset := err != nil
	for end := time.Now().Add(resetTime); !reset && time.Now().Before(end); time.Sleep(resetTime / 100) {
		err := raw.Control(func(fd uintptr) {
			fault, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_ERROR)
			reset = fault != 0 || err != nil
		})
		reset = reset || err != nil
	}
	return reset
}

// isClosedByClient reports whether the end of the connection has arrived, even if bytes before it are unread.
func (s *socket) isClosedByClient() bool {
	const pollRDHUP = 0x2000 // Only Linux has this event. macOS ignores it, and reports POLLHUP instead.
	raw, err := s.SyscallConn()
	if err != nil {
		return true
	}
	closed := false
	err = raw.Control(func(fd uintptr) {
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN | pollRDHUP}}
		_, _ = unix.Poll(polled, 0) // A call that fails reports no event.
		closed = polled[0].Revents&(pollRDHUP|unix.POLLHUP|unix.POLLERR) != 0
	})
	return closed || err != nil
}
