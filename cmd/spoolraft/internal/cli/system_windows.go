package cli

import (
	"io"
	"os"

	"golang.org/x/sys/windows"
)

const connectionRefused = windows.WSAECONNREFUSED

func terminalWidth(f *os.File) int {
	var screen windows.ConsoleScreenBufferInfo
	if err := windows.GetConsoleScreenBufferInfo(windows.Handle(f.Fd()), &screen); err != nil {
		return 0
	}
	return int(screen.Window.Right-screen.Window.Left) + 1
}

func hasScreen(f *os.File) bool { return terminalWidth(f) > 0 }

// readerIsGone always reports false, because on Windows only a write can detect that a pipe is closed.
func readerIsGone(io.Writer) bool { return false }
