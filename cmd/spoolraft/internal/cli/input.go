package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

// optionalInputWait is how long a command waits for input that it can do without.
const optionalInputWait = 3 * time.Second

// isOwnInput reports whether a pipe or a file was redirected to this very command. Input that it shares with
// its parent may belong to a loop around it, or never end. Only Linux can tell, so elsewhere it returns false.
func isOwnInput(stdin io.Reader) bool {
	f, ok := stdin.(*os.File)
	if !ok {
		return false
	}
	own, err := f.Stat()
	if err != nil || !term.IsPipe(f) && !own.Mode().IsRegular() {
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

// readJSON reads one JSON value. The parameter file holds the file's name, or is empty to select standard
// input.
func readJSON(stdin io.Reader, file []string) (json.RawMessage, error) {
	text, err := textfile.ReadInput(stdin, cmp.Or(file...))
	if err == nil {
		err = text.JSON(new(json.RawMessage))
	}
	if err != nil {
		return nil, exit.Usagef("nothing was changed: %v", err)
	}
	return text.Data, nil
}
