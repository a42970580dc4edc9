//go:build !windows

package cli

import (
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
