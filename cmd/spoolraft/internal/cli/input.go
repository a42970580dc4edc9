package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

// optionalInputWait is how long a command waits for input that it can do without.
const optionalInputWait = 3 * time.Second

// input is a file or standard input.
type input struct {
	io.Reader
	name  string // for error messages
	close func()
}

// openInput opens a file; "" and "-" mean standard input.
func openInput(stdin io.Reader, path string) (input, error) {
	if path == "" || path == "-" {
		return input{stdin, "standard input", func() {}}, nil
	}
	f, err := os.Open(path)
	return input{f, path, func() { f.Close() }}, err
}

// isPipe reports whether a reader or writer is a pipe.
func isPipe(stream any) bool {
	f, ok := stream.(interface{ Stat() (os.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// isOwnInput reports whether a pipe or a file was redirected to this very command. Input that it shares with
// its parent may belong to a loop around it, or never end. Only Linux can tell, so elsewhere it returns false.
func isOwnInput(stdin io.Reader) bool {
	f, ok := stdin.(*os.File)
	if !ok {
		return false
	}
	own, err := f.Stat()
	if err != nil || !isPipe(f) && !own.Mode().IsRegular() {
		return false
	}
	parents, err := os.Stat(fmt.Sprintf("/proc/%d/fd/0", os.Getppid()))
	return err == nil && !os.SameFile(own, parents)
}

// awaitInput returns the input once it begins or ends, or nil if it stays silent. Programs such as sshd give
// their commands a pipe that they never close.
func awaitInput(in io.Reader) io.Reader {
	buffered, ready := bufio.NewReader(in), make(chan struct{})
	go func() {
		_, _ = buffered.Peek(1) // The next read reports a failure.
		close(ready)
	}()
	select {
	case <-ready:
		return buffered
	case <-time.After(optionalInputWait):
		return nil
	}
}

// readText reads and decodes a whole input.
func readText(stdin io.Reader, path string) (textfile.Text, error) {
	in, err := openInput(stdin, path)
	if err != nil {
		return textfile.Text{}, err
	}
	defer in.close()
	data, err := io.ReadAll(in)
	if err != nil {
		return textfile.Text{}, err
	}
	return textfile.Decode(in.name, data)
}

// readJSON reads one JSON value. The parameter file holds the file's name, or is empty to select standard
// input.
func readJSON(stdin io.Reader, file []string) (json.RawMessage, error) {
	text, err := readText(stdin, cmp.Or(file...))
	if err == nil {
		err = text.JSON(new(json.RawMessage))
	}
	if err != nil {
		return nil, usagef("nothing was changed: %v", err)
	}
	return text.Data, nil
}

// inputError wraps an error that occurred before any message was sent. Invalid input becomes a usage
// error, and an unreadable file becomes a [Failure].
func inputError(err error) error {
	if _, invalid := errors.AsType[*textfile.Error](err); invalid {
		return usagef("nothing was sent: %v", err)
	}
	if _, request := errors.AsType[*client.Error](err); request {
		return fmt.Errorf("nothing was sent: %w", err)
	}
	return Failure{fmt.Errorf("nothing was sent: %w", err)}
}
