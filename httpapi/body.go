package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/httpapi/plain"
)

const (
	// maxJSONBytes is the length limit of a JSON body. Ordinary bodies are much shorter.
	maxJSONBytes = 64 << 10
	// firstReadBytes limits the memory that is allocated on the basis of Content-Length alone.
	// A larger buffer grows only as data arrives.
	firstReadBytes = 64 << 10
	// bodyGrowth is the factor by which a full buffer grows. It is large, so that the discarded
	// buffers are small compared with the final one.
	bodyGrowth = 16
)

var problemShortBody = badRequest("The request body is incomplete")

// bodyLimit returns the length limit of the request's body, and the word for that body in error
// messages.
func (c *request) bodyLimit() (limit int64, what string) {
	switch c.op.body {
	case bodyJSON:
		return maxJSONBytes, "body"
	case bodyBatch:
		return maxBatchBytes, "body"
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
		return nil
	}
	limit, what := c.bodyLimit()
	if length > limit {
		return problemLongBody(limit, what)
	}
	expected := length
	if length < 0 {
		expected = limit
	}
	// A smaller body fits in the connection's own buffer and needs no reservation.
	if expected > plain.MaxBytes && !c.bodyMemory.take(expected) {
		return problemNoBodyMemory
	}
	// The deadline applies only to the body. net/http clears it at the end of the body, when it
	// starts to watch for a disconnect.
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(c.s.bodyTimeout))
	var buf []byte
	var err error
	if length > 0 {
		buf, err = readExactly(c.r.Body, int(length))
	} else {
		buf, err = io.ReadAll(io.LimitReader(c.r.Body, limit+1))
	}
	c.bytesIn = int64(len(buf))
	if length < 0 {
		c.bodyMemory.set(c.bytesIn)
	}
	switch {
	case c.bytesIn > limit:
		return problemLongBody(limit, what)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return problemSlowBody
	case err != nil:
		return problemShortBody
	}
	c.bodyRead = true
	c.payload = input.AsString(buf)
	return nil
}

// problemLongBody returns the response to a body that exceeds its limit.
func problemLongBody(limit int64, what string) *problem {
	if limit == 0 {
		return badRequest("This request must not have a body")
	}
	return problemTooLarge(what, limit)
}

// readExactly reads n bytes. Up to firstReadBytes, it makes one allocation of the exact size.
// Beyond that, the buffer grows in proportion to the data that has arrived.
func readExactly(r io.Reader, n int) ([]byte, error) {
	buf := make([]byte, min(n, firstReadBytes))
	have := 0
	for {
		m, err := io.ReadFull(r, buf[have:])
		have += m
		if err != nil {
			return buf[:have], err
		}
		if have == n {
			return buf, nil
		}
		grown := make([]byte, min(n, bodyGrowth*len(buf)))
		copy(grown, buf)
		buf = grown
	}
}
