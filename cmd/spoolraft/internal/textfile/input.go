package textfile

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// Input is a file or standard input.
type Input struct {
	io.Reader
	Name  string // for error messages
	Close func()
}

// OpenInput opens a file; "" and "-" mean standard input.
func OpenInput(stdin io.Reader, path string) (Input, error) {
	if path == "" || path == "-" {
		return Input{stdin, "standard input", func() {}}, nil
	}
	f, err := os.Open(path)
	return Input{f, path, func() { f.Close() }}, err
}

// MaxSettingsBytes limits a file with settings, keys or certificates.
const MaxSettingsBytes = 32 << 20

// MaxDataBytes limits a file of messages that is read whole. The messages need as much memory again.
var MaxDataBytes = sync.OnceValue(func() int64 { return int64(budget.Find(0).Size) / 2 })

// ReadInput reads and decodes a whole input of at most limit bytes.
func ReadInput(stdin io.Reader, path string, limit int64) (Text, error) {
	data, name, err := ReadBytes(stdin, path, limit)
	if err != nil {
		return Text{}, err
	}
	return decode(name, data)
}

// ReadBytes is like [ReadInput], but decodes nothing. It also returns the input's name.
func ReadBytes(stdin io.Reader, path string, limit int64) (data []byte, name string, err error) {
	in, err := OpenInput(stdin, path)
	if err != nil {
		return nil, "", err
	}
	defer in.Close()
	data, err = in.readAll(limit)
	return data, in.Name, err
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return Input{Reader: f, Name: path}.readAll(MaxSettingsBytes)
}

// readAll refuses a regular file that is too large without reading it.
func (in Input) readAll(limit int64) ([]byte, error) {
	tooLarge := &fs.PathError{Op: "read", Path: in.Name, Err: errTooLarge(limit)}
	if f, isFile := in.Reader.(*os.File); isFile {
		if info, err := f.Stat(); err == nil && info.Size() > limit {
			return nil, tooLarge
		}
	}
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	if int64(len(data)) > limit {
		return nil, tooLarge
	}
	return data, err
}

func errTooLarge(limit int64) error {
	return fmt.Errorf("it is larger than the limit of %d MiB; check that it is the right input, or split it", limit>>20)
}
