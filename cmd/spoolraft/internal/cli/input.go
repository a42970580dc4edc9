package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/fsm"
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

// readPayload returns the payload that the only argument has, or else that of a file or of standard input.
func readPayload(stdin io.Reader, args []string, file string) ([]byte, error) {
	switch {
	case len(args) > 0 && file != "":
		return nil, exit.Usagef("give the payload as an argument or with --file, not both")
	case len(args) > 0 && args[0] != term.StandardStream:
		return []byte(args[0]), nil
	case len(args) == 0 && file == "" && term.IsDevice(stdin):
		return nil, exit.Usagef("no payload: give it as an argument, with --file, or on standard input")
	}
	payload, err := readPayloadFile(stdin, file)
	isStdin := file == "" || file == term.StandardStream
	isEmpty := err == nil && len(payload) == 0
	if isStdin && isEmpty {
		return nil, exit.Usagef("nothing was sent, because standard input was empty: its command may have failed. For an empty payload, give '' as the argument")
	}
	return payload, err
}

func readPayloadFile(stdin io.Reader, file string) ([]byte, error) {
	payload, _, err := textfile.ReadBytes(stdin, file, fsm.MaxPayloadBytes)
	if err != nil {
		return nil, exit.Failure{Err: fmt.Errorf("the payload could not be read, so nothing was sent: %w", err)}
	}
	return payload, nil
}

// optionalPayload is like [readPayload] for a command that needs none. It reads standard input unasked only if that is its own.
func optionalPayload(c *cobra.Command, args []string, file string) (payload []byte, isGiven bool, err error) {
	stdin := c.InOrStdin()
	if len(args) > 0 || file != "" {
		payload, err = readPayload(stdin, args, file)
		return payload, true, err
	}
	if isOwnInput(stdin) {
		if begun := awaitInput(stdin); begun != nil {
			payload, err = readPayloadFile(begun, "")
			return payload, len(payload) > 0, err
		}
	}
	if term.IsPipe(stdin) {
		fmt.Fprintln(c.ErrOrStderr(), "No payload was given. To read one from standard input, add --file -.")
	}
	return nil, false, nil
}

// readJSON reads one JSON value. The parameter file holds the file's name, or is empty to select standard
// input.
func readJSON(stdin io.Reader, file []string) (json.RawMessage, error) {
	text, err := textfile.ReadInput(stdin, cmp.Or(file...), textfile.MaxSettingsBytes)
	if err == nil {
		err = text.JSON(new(json.RawMessage))
	}
	if err != nil {
		return nil, exit.Usagef("nothing was changed: %v", err)
	}
	return text.Data, nil
}
