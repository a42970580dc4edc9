package channel

import (
	"errors"
	"io"
)

const (
	// reservedStep is how much of a step's response one reservation covers. The first such part needs none.
	reservedStep = 16 << 10
	// responseCopies allows for the pieces in which a response is read, the whole, and the transport's copy.
	responseCopies = 3
)

var errNoMemory = errors.New("the node has no memory")

// reservingReader reserves the memory for each part of a step's response before it reads that part.
type reservingReader struct {
	body    io.Reader
	reserve func(bytes int) bool
	left    int // what may be read before the next reservation
}

// reserving returns a reader of a step's response that fails with errNoMemory if the transport refuses its memory.
func (d *Delivery) reserving(body io.Reader) io.Reader {
	if d.Reserve == nil {
		return body
	}
	return &reservingReader{body: body, reserve: d.Reserve, left: reservedStep}
}

func (r *reservingReader) Read(p []byte) (int, error) {
	if r.left == 0 {
		if !r.reserve(responseCopies * reservedStep) {
			return 0, errNoMemory
		}
		r.left = reservedStep
	}
	n, err := r.body.Read(p[:min(len(p), r.left)])
	r.left -= n
	return n, err
}
