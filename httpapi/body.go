package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/budget"
)

const (
	// maxJSONBytes is the length limit of a JSON body. Ordinary bodies are much shorter.
	maxJSONBytes = 64 << 10
	// pieceBytes is how much memory a request reserves in advance for body bytes that have not arrived yet.
	pieceBytes = 32 << 10
	// maxReusedPieces is the largest number of buffers that one request returns to bodyPieces.
	maxReusedPieces = 64
	// earlyJoinBytes is the declared length above which a body gets its final buffer once half of it has arrived. Joining
	// all of its pieces at the end would take twice its size, which a small node that is full does not have.
	earlyJoinBytes = 4 << 20
)

var bodyPieces = sync.Pool{New: func() any { return new([pieceBytes]byte) }}

var problemShortBody = badRequest("The request body is incomplete")

// bodyLimit returns the length limit of the request's body, and the noun that error messages use for that
// body.
func (c *request) bodyLimit() (limit int64, what string) {
	switch c.op.body {
	case bodyJSON:
		return maxJSONBytes, "body"
	case bodyBatch:
		return c.s.maxBatchBytes, "body"
	case bodySQS:
		return wire.MaxBodyBytes, "body"
	case bodyPayload:
		if c.maxBodyBytes > 0 {
			return c.maxBodyBytes, "payload"
		}
		return c.s.maxPayloadBytes, "payload"
	default:
		return 0, ""
	}
}

// readBody reads the whole body, with or without a Content-Length.
func (c *request) readBody() *problem {
	length := c.r.ContentLength
	if length == 0 {
		if declared := c.r.Header.Get(echo.HeaderContentLength); strings.Trim(declared, "0") != "" {
			// An HTTP/2 request can declare a length and still end after its headers.
			return problemShortBody
		}
		c.hold.BeginWork()
		return nil
	}
	limit, what := c.bodyLimit()
	if length > limit {
		return problemLongBody(limit, what)
	}
	// This deadline limits only the reading of the body. Once the body has been read, net/http clears the
	// deadline and starts to watch the connection for a disconnect.
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(c.s.bodyTimeout))
	maxBytes := length
	if length < 0 {
		maxBytes = limit + 1
	}
	buf, err := c.readUpTo(maxBytes)
	conns.EndBody(c.r)
	if err != nil || c.bytesIn > limit {
		c.bodyMemory.Set(0) // Release the memory now, because a slow client can make discarding the rest of the body take arbitrarily long.
	}
	switch {
	case c.bytesIn > limit:
		return problemLongBody(limit, what)
	case err == errNoBodyMemory:
		return problemNoBodyMemory
	case err == errNoRoomForBatch:
		return unavailable(err)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return problemSlowBody
	case err != nil, c.bytesIn < length:
		return problemShortBody
	}
	c.bodyRead = true
	if c.isAbandoned() {
		return problemAbandoned
	}
	if p := c.holdMore(conns.BytesAfterBody(c.r)); p != nil {
		return p
	}
	c.payload = input.AsString(buf)
	c.hold.BeginWork()
	return nil
}

// problemLongBody returns the response to a body that exceeds its limit.
func problemLongBody(limit int64, what string) *problem {
	if limit == 0 {
		return badRequest("This request must not have a body")
	}
	return problemTooLarge(what, limit)
}

const errNoRoomForBatch fsm.NotAppliedError = "this node has too little free memory for so large a batch (send at most 9 MiB at a time, or consume messages)"

// readUpTo reads the body until it ends or maxBytes have been read. It reserves memory piece by piece, so
// that a stalled client holds little more memory than the bytes that it has sent, or twice as much; see [earlyJoinBytes].
func (c *request) readUpTo(maxBytes int64) ([]byte, error) {
	// Most bodies are short, and need no memory beyond what is counted for their request.
	head := make([]byte, min(maxBytes, conns.ShortBytes))
	ended, err := c.fill(head)
	if ended || c.bytesIn == maxBytes {
		return head[:c.bytesIn], err
	}

	body := bodyBuffer{head: head}
	defer body.dropPieces()
	memory := uploadMemory{c: c}
	memory.begin()
	defer memory.giveBack()
	for room := c.s.assuredBodyBytes; !ended && c.bytesIn < maxBytes; {
		if c.bytesIn > room && c.op.body == bodyBatch {
			if room = c.s.roomForBody(c.bytesIn); max(c.bytesIn, c.r.ContentLength) > room {
				err = errNoRoomForBatch
				break
			}
		}
		// Each piece gets its own time. If this undoes an interruption by the pool, the next step fails.
		if c.extendWriteDeadline() {
			_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(c.s.bodyTimeout))
		}
		size := min(pieceBytes, maxBytes-c.bytesIn)
		declared := c.r.ContentLength
		joinsEarly := declared > earlyJoinBytes && declared <= room && c.bytesIn >= declared/2
		takes := c.bytesIn + size
		if joinsEarly {
			takes = declared
		}
		if err = memory.grow(takes, maxBytes); err != nil {
			break
		}
		if joinsEarly {
			body.join(c.s.memory, declared)
		}
		ended, err = c.fill(body.space(c.bytesIn, size))
	}
	conns.EndBody(c.r)
	err = memory.end(err)
	if err != nil {
		return nil, err
	}
	body.join(c.s.memory, c.bytesIn)
	return body.whole[:c.bytesIn], nil
}

// bodyBuffer holds a long body, first in pieces and then as a whole.
type bodyBuffer struct {
	head   []byte
	pieces []*[pieceBytes]byte
	whole  []byte // nil until the pieces are joined
}

// space returns the memory for the bytes that follow those that were read, at most one piece of them.
func (b *bodyBuffer) space(read, size int64) []byte {
	if b.whole != nil {
		return b.whole[read : read+size]
	}
	piece := bodyPieces.Get().(*[pieceBytes]byte)
	b.pieces = append(b.pieces, piece)
	return piece[:size]
}

// join moves the body to the start of one buffer of the given size, unless it is in one already.
func (b *bodyBuffer) join(memory *budget.Memory, size int64) {
	if b.whole != nil {
		return
	}
	memory.MakeRoom(size)
	b.whole = make([]byte, size)
	rest := b.whole[copy(b.whole, b.head):]
	for _, piece := range b.pieces {
		rest = rest[copy(rest, piece[:]):]
	}
	b.dropPieces()
}

func (b *bodyBuffer) dropPieces() {
	for _, piece := range b.pieces[:min(len(b.pieces), maxReusedPieces)] {
		bodyPieces.Put(piece)
	}
	b.pieces = nil
}

// fill reads from the body until buf is full or the body has ended. Unlike [io.ReadFull], it
// distinguishes the proper end of a body from a broken connection.
func (c *request) fill(buf []byte) (ended bool, err error) {
	defer c.excuseSince(time.Now())
	for len(buf) > 0 && err == nil {
		var n int
		n, err = c.r.Body.Read(buf)
		buf = buf[n:]
		c.bytesIn += int64(n)
	}
	if err == io.EOF {
		return true, nil
	}
	return err != nil, err
}
