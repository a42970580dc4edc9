//go:build !windows

package cli

import (
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// connectionRefused is the error for connecting to a port without a listener.
const connectionRefused = syscall.ECONNREFUSED

// terminalWidth returns the terminal's width in columns, or 0 if it is unknown.
func terminalWidth(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}

// hasScreen reports whether f is a terminal, as opposed to a device such as /dev/null.
func hasScreen(f *os.File) bool {
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// readerIsGone reports whether w is a pipe whose other end is closed.
func readerIsGone(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok || !isPipe(f) {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLOUT}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}
