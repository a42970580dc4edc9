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

// readerIsGone reports false, because Windows reveals a closed pipe only to a write.
func readerIsGone(io.Writer) bool { return false }
