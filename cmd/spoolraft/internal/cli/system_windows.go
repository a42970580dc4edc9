package cli

import (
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
