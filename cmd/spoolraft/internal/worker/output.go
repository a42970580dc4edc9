package worker

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
)

// output collects a command's standard output as its result. A daemon that the command has started may keep the pipe
// open for ever, so the worker marks the end of the output by writing to the pipe itself.
type output struct {
	pipe      *os.File // the end that the command writes to
	endMark   []byte
	collected chan []byte
}

// newOutput returns an output that stops collecting soon after it has more than limit bytes. The caller must close its pipe.
func newOutput(limit int) (*output, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	o := &output{pipe: to, endMark: []byte(rand.Text()), collected: make(chan []byte, 1)}
	go func() {
		defer from.Close()
		o.collected <- o.readToMark(from, limit)
		_, _ = io.Copy(io.Discard, from) // No writer may block or get SIGPIPE.
	}()
	return o, nil
}

func (o *output) readToMark(from io.Reader, limit int) (all []byte) {
	chunk := make([]byte, 32<<10)
	for len(all) <= limit+len(o.endMark) {
		n, err := from.Read(chunk)
		searched := max(len(all)-len(o.endMark), 0)
		all = append(all, chunk[:n]...)
		if at := bytes.Index(all[searched:], o.endMark); at >= 0 {
			return all[:searched+at]
		}
		if err != nil {
			break
		}
	}
	return all
}

// end returns what has been written so far.
func (o *output) end() ([]byte, error) {
	if _, err := o.pipe.Write(o.endMark); err != nil {
		return nil, err
	}
	return <-o.collected, nil
}
