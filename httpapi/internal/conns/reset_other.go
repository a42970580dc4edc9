//go:build !windows

package conns

import (
	"net/http"
	"syscall"
	"time"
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
