//go:build !windows

package worker

import (
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// readerIsGone reports whether w is a pipe whose other end is closed.
func readerIsGone(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok || !term.IsPipe(f) {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLOUT}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}
