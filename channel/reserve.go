package channel

import (
	"context"
	"errors"
	"io"
	"time"
)

// reservedStep is how much of a step's response one reservation covers. The first such part needs none.
const reservedStep = 32 << 10

var errNoMemory = errors.New("the node has no memory")

// reservingReader reserves the memory for each part of a step's response before it reads that part. The server has
// acted by then, so the reader waits for memory for as long as the delivery may last.
type reservingReader struct {
	body     io.Reader
	reserve  func(bytes int, timeout time.Duration) bool
	deadline time.Time
	left     int // what may be read before the next reservation
}

// reserving returns a reader of a step's response, which fails with errNoMemory if its wait for memory times out.
func (d *Delivery) reserving(ctx context.Context, body io.Reader) io.Reader {
	if d.Reserve == nil {
		return body
	}
	deadline, _ := ctx.Deadline() // Every delivery has a timeout.
	return &reservingReader{body: body, reserve: d.Reserve, deadline: deadline, left: reservedStep}
}

func (r *reservingReader) Read(p []byte) (int, error) {
	if r.left == 0 {
		granted := r.reserve(reservedStep, time.Until(r.deadline))
		if !granted {
			return 0, errNoMemory
		}
		r.left = reservedStep
	}
	n, err := r.body.Read(p[:min(len(p), r.left)])
	r.left -= n
	return n, err
}
