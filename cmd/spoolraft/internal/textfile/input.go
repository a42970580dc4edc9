package textfile

import (
	"io"
	"os"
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

// ReadInput reads and decodes a whole input.
func ReadInput(stdin io.Reader, path string) (Text, error) {
	in, err := OpenInput(stdin, path)
	if err != nil {
		return Text{}, err
	}
	defer in.Close()
	data, err := io.ReadAll(in)
	if err != nil {
		return Text{}, err
	}
	return decode(in.Name, data)
}
