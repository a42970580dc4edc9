//go:build !windows

package plain

import (
	"syscall"
	"time"
)

// IsGone reports whether the client has closed its side of the connection, as far as the local kernel can
// tell.
func (c *Conn) IsGone() bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return true
	}
	gone := false
	err = raw.Control(func(fd uintptr) {
		var p [1]byte
		n, _, err := syscall.Recvfrom(int(fd), p[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		gone = n == 0 && err == nil || err != nil && err != syscall.EAGAIN && err != syscall.EINTR
	})
	return gone || err != nil
}

// resetTime is how long [Conn.IsReset] waits for a TCP reset to arrive after a response is sent.
const resetTime = time.Second

// IsReset reports whether the client's machine has reset the connection after the last write. The machine
// sends a reset if the client program has exited. A client that has only closed its sending side can still
// read, and causes no reset.
func (c *Conn) IsReset() bool {
	raw, err := c.SyscallConn()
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
