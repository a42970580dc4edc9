package term

import (
	"io"
	"os"

	"golang.org/x/term"
)

// IsDevice reports whether r is a terminal or another character device, such as /dev/null.
func IsDevice(r io.Reader) bool { return is(r, os.ModeDevice|os.ModeCharDevice) }

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Width returns the number of columns of a terminal, or 0 if it is unknown.
func Width(f *os.File) int {
	columns, _, _ := term.GetSize(int(f.Fd()))
	return columns
}

// IsPipe reports whether a reader or writer is a pipe.
func IsPipe(stream any) bool { return is(stream, os.ModeNamedPipe) }

// IsSocket reports whether a writer is a socket, which Node.js and others give their children instead of a pipe.
func IsSocket(w io.Writer) bool { return is(w, os.ModeSocket) }

// IsFile reports whether w is a regular file.
func IsFile(w io.Writer) bool { return is(w, 0) }

func is(stream any, kind os.FileMode) bool {
	f, ok := stream.(interface{ Stat() (os.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode().Type() == kind
}

// StandardStream is the file name that stands for standard input or output.
const StandardStream = "-"
